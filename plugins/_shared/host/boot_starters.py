"""Whether the boot starts a unit, by following the units that start it.

1. It does if a chain of dependencies leads to it from a target that every boot reaches.
2. A unit that is masked, or that lasts only until the next boot, ends a chain.
3. So does a socket or a timer that starts another unit: that may happen days later.
4. With a timer that counts from the boot, or a unit that watches a path, the result is unknown.

Example: a daily backup has `Requires=mongod.service`, and mongod is not enabled. By rule 3, the boot does not start it.
"""

import re
import shlex
from collections.abc import Collection

from console import api
from plugins._shared.host.facts import FactReader
from plugins._shared.host.units import MatchingUnits, Properties

DEPENDENCY_PROPERTIES = ("WantedBy", "RequiredBy", "BoundBy", "UpheldBy")
STARTED_BY_PROPERTIES = (*DEPENDENCY_PROPERTIES, "TriggeredBy")
BOOT_TARGETS = frozenset(
    f"{name}.target" for name in ("default", "multi-user", "basic", "sysinit", "local-fs", "remote-fs", "sockets")
)
ENDING_STATES = ("masked", "transient", "enabled-runtime", "linked-runtime")
BOOT_TIMER_PATTERN = re.compile(r"On(Boot|Startup|Active)USec")


def list_starters(unit: Properties, properties: Collection[str] = STARTED_BY_PROPERTIES) -> set[str]:
    return {name for each in properties for name in unit.get(each, "").split()}


async def verify_unit_start(host: FactReader, name: str, unit: Properties) -> api.Verification:
    """Check that the boot starts this unit.

    `unit` has `UnitFileState`, and those of STARTED_BY_PROPERTIES that count for it. Raises ReadError.
    """
    starters = list_starters(unit)
    is_started = await is_started_at_boot(host, starters)
    if is_started:
        return api.Verification(True, f"{name} starts at boot")
    fix = f"run `sudo systemctl add-wants multi-user.target {shlex.quote(name)}`"
    if unit.get("UnitFileState") == "disabled":
        fix = f"run `sudo systemctl enable {shlex.quote(name)}`"
    if starters:
        claim = "may not start" if is_started is None else "does not start"
        detail = f"{name} is started only by {api.join_names(starters)}, which the boot {claim}"
        return api.Verification(is_started, detail, fix)
    if unit.get("UnitFileState") == "disabled":
        return api.Verification(False, f"{name} is not enabled", fix)
    return api.Verification(None, f"no loaded unit starts {name}", fix)


async def is_started_at_boot(host: FactReader, starters: Collection[str]) -> bool | None:
    """Whether the boot starts one of these units; None if that is unknown. Raises ReadError."""
    names = ("Id", "Names", "UnitFileState", "TimersMonotonic", *STARTED_BY_PROPERTIES)
    seen = set[str]()
    is_unknown = False
    while unread := set(starters) - seen:
        if unread & BOOT_TARGETS:
            return True
        seen |= unread
        units = await host.read_fact(MatchingUnits(sorted(unread), names))
        is_unknown = is_unknown or not units
        starters = set()
        for unit in units:
            if "default.target" in unit.get("Names", "").split():
                return True
            if unit.get("UnitFileState") in ENDING_STATES:
                continue
            if unit.get("Id", "").endswith((".timer", ".path")):
                is_unknown = is_unknown or _may_fire_at_boot(unit)
            else:
                triggers = (name for name in unit.get("TriggeredBy", "").split() if not name.endswith(".socket"))
                starters |= {*list_starters(unit, DEPENDENCY_PROPERTIES), *triggers}
    return None if is_unknown else False


def _may_fire_at_boot(trigger: Properties) -> bool:
    return trigger["Id"].endswith(".path") or BOOT_TIMER_PATTERN.search(trigger.get("TimersMonotonic", "")) is not None
