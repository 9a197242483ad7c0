"""The file that keepalived writes on SIGUSR1: its state, and the configuration that it runs with."""

import re
from contextlib import suppress
from ipaddress import ip_interface

from console import api

NON_SECRET_LINE_PATTERN = (
    "^((-+<| VRRP (Instance|Sync Group|Script|Track)"
    "| {3}(State|Sync group|Priority|Advert interval|Preempt|Virtual|Tracked|Effective|Total|Accept|Status|Have)"
    "| {5}.+ (dev|weight)) .)"
)
"""The only lines that leave the host. Others contain the VRRP password, and the arguments of scripts.

sudo compares arguments joined by spaces; because of the outer parentheses, no part of this is a valid pattern.
"""
LAST_SECTION_HEADER = "< Interfaces >"
MAX_WEIGHT = 253
ELIGIBLE_VRRP_STATES = ("MASTER", "BACKUP")
OWNER_PRIORITY = 255
"""The priority of the owner of an address, which accepts packets whatever `Accept` is."""
FAILURE_PATTERN = re.compile(
    r"^ VRRP (Script|Track process) = (.+)\n(?:  .*\n)*?   (?:Status = BAD|Have quorum = false)", re.MULTILINE
)


class _Check(api.Immutable):
    name: str
    weight: int
    is_reversed: bool


def parse_routers(text: str) -> tuple[api.VirtualRouter, ...]:
    """The VRRP instances in the filtered file. Raises ValueError."""
    if LAST_SECTION_HEADER not in text:
        raise ValueError("it is incomplete")
    groups = dict(re.findall(r"^ VRRP Sync Group = (.+), .*\n((?:  .*\n)*)", text, re.MULTILINE))
    instances = re.findall(r"^ VRRP Instance = (.+)\n((?:  .*\n)*)", text, re.MULTILINE)
    failures = set(FAILURE_PATTERN.findall(text))
    return tuple(_parse_router(name, lines, groups, failures) for name, lines in instances)


def parse_addresses(words: list[str]) -> tuple[str, ...]:
    """The IP addresses among these words, without their prefix lengths."""
    addresses = []
    for word in words:
        with suppress(ValueError):
            addresses.append(str(ip_interface(word).ip))
    return tuple(addresses)


def _parse_router(name: str, lines: str, groups: dict[str, str], failures: set[tuple[str, str]]) -> api.VirtualRouter:
    values = dict(re.findall(r"^   (\S.*?) = (.+)", lines, re.MULTILINE))
    with_group = lines + groups.get(values.get("Sync group", ""), "")
    scripts = _list_checks(with_group, "scripts")
    processes = _list_checks(with_group, "process")
    checks = [*scripts, *processes]
    weights = [check.weight for check in checks if not check.is_reversed]
    failing = [
        *(check for check in scripts if ("Script", check.name) in failures and not check.is_reversed),
        *(check for check in processes if ("Track process", check.name) in failures and not check.is_reversed),
    ]
    weight_of_checks = sum(weight for weight in weights if weight > 0) - sum(abs(check.weight) for check in failing)
    # The weight of a file is multiplied by its content, which can be any number.
    file_weights = [check.weight and -MAX_WEIGHT for check in _list_checks(with_group, "files")]
    try:
        interval, _, unit = values["Advert interval"].partition(" ")
        priority = int(values["Priority"])
        total_priority = int(values.get("Total priority", priority + weight_of_checks))
        return api.VirtualRouter(
            name=name,
            addresses=parse_addresses(re.findall(r"^ +(\S+)", _join_items(lines, "Virtual IP"), re.MULTILINE)),
            router_id=int(values["Virtual Router ID"]),
            priority=priority,
            can_become_master=values["State"] in ELIGIBLE_VRRP_STATES,
            preempts=values.get("Preempt") != "disabled",
            check_weights=tuple(weights or file_weights),
            has_reversed_check=len(weights) < len(checks),
            advertisement_interval_s=int(interval[:6]) / (1000 if unit == "milli-sec" else 1),
            effective_priority=api.parse_digits(values.get("Effective priority", "")),
            other_weight=total_priority - priority - weight_of_checks,
            failing_checks=tuple(check.name for check in failing),
            drops_packets=values.get("Accept") == "disabled" and priority != OWNER_PRIORITY,
        )
    except KeyError as missing:
        raise ValueError(f"the instance {name} has no line {missing}") from None


def _join_items(lines: str, heading: str) -> str:
    return "".join(re.findall(rf"^   {heading}.*\n((?:     .*\n)*)", lines, re.MULTILINE))


def _list_checks(lines: str, kind: str) -> list[_Check]:
    """Return the tracked scripts, processes or files. The line of a sync group replaces that of its instance."""
    items = re.findall(
        r"^ +(.+?),? weight (-?\d{1,10})( reverse)?$", _join_items(lines, f"Tracked {kind}"), re.MULTILINE
    )
    return list({name: _Check(name, int(weight), bool(reverse)) for name, weight, reverse in items}.values())
