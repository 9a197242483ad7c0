"""The versions that members run, and the upgrades that MongoDB supports."""

import re
from collections.abc import Iterator

from console.base.values.text import join_names
from console.change.operations.members.fixes import UNREAD_FIX, suggest_member_fix, suggest_set_fix
from console.change.operations.members.member_state import HEALTHY_STATES, check_member_state, check_primary
from console.change.values.plan import Check
from console.cluster.replication.successors import is_caught_up
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import KernelsQuestion

VERSION_PATTERN = re.compile(r"[0-9]{1,3}\.[0-9]{1,3}(\.[0-9]{1,4})?")
UPGRADE_TARGETS_BY_VERSION = {
    "4.4": ("5.0",),
    "5.0": ("6.0",),
    "6.0": ("7.0",),
    "7.0": ("8.0",),
    "8.0": ("8.2", "8.3", "9.0"),
    "8.2": ("8.3",),
    "8.3": ("9.0",),
}
"""The newer series that start on data of each feature compatibility version."""


def parse_version(version: str) -> tuple[int, ...]:
    """The numbers of `8.0` or `8.0.23-7`; empty for any other text."""
    match = VERSION_PATTERN.match(version)
    return tuple(map(int, match[0].split("."))) if match else ()


def to_release_series(version: str) -> str:
    """Return the series of a version: `8.0` for `8.0.23`."""
    return ".".join(map(str, parse_version(version)[:2]))


def list_configured_members(snapshot: Snapshot) -> list[Member]:
    return [member for member in snapshot.replica_set.members if member.configured]


def check_member_version(snapshot: Snapshot, name: str, version: str) -> Check:
    """Check that a member runs this series or release, and replicates."""
    member = snapshot.find_member(name) or Member(name=name, address=name)
    fault = describe_member_fault(member)
    fix = f"install that version on {name}, and restart it" if member.version else UNREAD_FIX
    return Check(
        name=f"version of {name}",
        ok=_runs_version(member, version) and not fault,
        actual=", ".join(filter(None, (member.version or "unknown", fault))),
        expected=f"{version or 'known'}, up and caught up",
        fix=suggest_member_fix(member) if fault else fix,
    )


def check_all_versions(snapshot: Snapshot, version: str) -> Check:
    """Return the failed check of the first member that does not run this version, or else one for all."""
    results = [check_member_version(snapshot, member.name, version) for member in list_configured_members(snapshot)]
    found = join_names(result.actual for result in results)
    summary = Check(name="version of every member", ok=bool(results), actual=found, expected=version, fix=UNREAD_FIX)
    return next((result for result in results if not result.ok), summary)


def check_upgrade_path(snapshot: Snapshot, version: str) -> Check:
    """Check that every member is healthy, and can start this version on its data and its kernel.

    Some may run it already.
    """
    name = f"upgrade to {version}"
    if problem := next(_list_obstacles(snapshot, version), ""):
        fix = suggest_set_fix(snapshot.replica_set, otherwise="upgrade one series at a time")
        return Check(name=name, ok=False, actual=problem, expected="supported", fix=fix)
    inspection = snapshot.get_inspection(KernelsQuestion(version=version))
    kernels = Verification(None, inspection.problem) if inspection.problem else inspection.answer
    if kernels and kernels.is_passed is False:
        return Check(name=name, ok=False, actual=kernels.detail, expected="supported", fix=kernels.fix)
    actual = f"from {join_names(member.version for member in list_configured_members(snapshot))}"
    if kernels and kernels.is_passed is None:
        actual += f"; kernels not checked: {kernels.detail}"
        return Check(name=name, ok=False, actual=actual, expected="supported", fix=kernels.fix, is_warning_only=True)
    return Check(name=name, ok=True, actual=actual, expected="supported")


def _list_obstacles(snapshot: Snapshot, version: str) -> Iterator[str]:
    if not VERSION_PATTERN.fullmatch(version):
        yield "that is not a version: give a series such as 8.0, or a release such as 8.0.23"
    if not check_primary(snapshot.replica_set).ok:
        yield "there is no single Primary"
    for member in list_configured_members(snapshot):
        yield from _list_member_obstacles(member, version)


def _list_member_obstacles(member: Member, version: str) -> Iterator[str]:
    series = to_release_series(version)
    wanted = parse_version(version)
    name = member.name
    running = to_release_series(member.version)
    compatibility = member.compatibility
    if fault := describe_member_fault(member):
        yield f"{name} is {fault}: repair it first"
    elif not running or not (compatibility or member.arbiter):
        yield f"the version or the compatibility version of {name} is unknown"
    elif parse_version(member.version)[: len(wanted)] > wanted:
        yield f"{name} runs {member.version}: that would be a downgrade"
    elif running != series and series not in UPGRADE_TARGETS_BY_VERSION.get(running, ()):
        known = join_names(UPGRADE_TARGETS_BY_VERSION.get(running, ("unknown to this console",)), "or")
        yield f"{name} runs {running}, and the next series is {known}"
    elif running not in (series, compatibility) and not member.arbiter:
        yield f"{name} runs {running} with compatibility version {compatibility}: run `raise-compatibility` first"


def _runs_version(member: Member, version: str) -> bool:
    wanted = parse_version(version)
    return bool(wanted) and parse_version(member.version)[: len(wanted)] == wanted


def describe_member_fault(member: Member) -> str | None:
    """Why it does not work as configured, also as an arbiter or with a delay; None if it does."""
    state = check_member_state(member, HEALTHY_STATES)
    if not state.ok:
        return state.actual or None
    return None if member.arbiter or is_caught_up(member) else "behind the Primary"
