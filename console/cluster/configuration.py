"""The replica set's configuration, and how two differ. The unknown options of a member to be added are ignored."""

from collections.abc import Sequence

from msgspec.structs import replace

from console.cluster.snapshot import Member, ReplicaSet
from console.cluster.views import MemberConfig

MemberConfigs = tuple[MemberConfig, ...]


def list_member_configs(replica_set: ReplicaSet) -> MemberConfigs:
    """Return the settings of each member, in the order of the replica set's configuration."""
    return tuple(to_member_config(member) for member in replica_set.members if member.configured)


def to_member_config(member: Member) -> MemberConfig:
    """A member as an operator configured it, without the server's own mark `newlyAdded`."""
    return MemberConfig(
        address=member.address,
        votes=member.votes,
        priority=member.priority,
        hidden=member.hidden,
        arbiter=member.arbiter,
        delay_s=member.delay_s,
        options=member.options,
    )


def drop_member_id(options: Sequence[str]) -> tuple[str, ...]:
    return tuple(option for option in options if not option.startswith("_id="))


def difference(expected: Sequence[MemberConfig], found: Sequence[MemberConfig]) -> str:
    """How the found members differ from the expected ones; empty if they do not. The order is ignored."""
    wanted = _index_by_address(expected)
    actual = _index_by_address(found)
    differences = []
    for address in dict.fromkeys((*wanted, *actual)):
        if address not in wanted:
            differences.append(f"{address} is not expected")
        elif address not in actual:
            differences.append(f"{address} is missing")
        elif mismatch := _describe_mismatch(wanted[address], actual[address]):
            differences.append(f"{address} has {mismatch}")
    return "; ".join(differences)


def list_changed_addresses(before: Sequence[MemberConfig], after: Sequence[MemberConfig]) -> tuple[str, ...]:
    old = _index_by_address(before)
    new = _index_by_address(after)
    return tuple(a for a in dict.fromkeys((*old, *new)) if not _is_equal(old.get(a), new.get(a)))


def reapply_config_change(
    before: Sequence[MemberConfig], after: Sequence[MemberConfig], found: Sequence[MemberConfig]
) -> MemberConfigs:
    """Apply the change from `before` to `after` to `found`, except to members that another operator has changed."""
    old = _index_by_address(before)
    new = _index_by_address(after)
    actual = _index_by_address(found)
    for address in list_changed_addresses(before, after):
        if _is_equal(old.get(address), actual.get(address)):
            actual.pop(address, None)
            actual |= {address: new[address]} if address in new else {}
    order = [*new, *(address for address in actual if address not in new)]
    return tuple(actual[address] for address in order if address in actual)


def _is_equal(first: MemberConfig | None, second: MemberConfig | None) -> bool:
    if first is None or second is None:
        return first is second
    return not _describe_mismatch(first, second)


def _index_by_address(members: Sequence[MemberConfig]) -> dict[str, MemberConfig]:
    return {member.address: replace(member, newly_added=False) for member in members}


def _describe_mismatch(wanted: MemberConfig, found: MemberConfig) -> str:
    expected = _format_values(wanted)
    actual = _format_values(found)
    if not found.options or not (wanted.options or found.tags) or _differs_only_by_new_id(wanted, found):
        del expected["options"]
    return ", ".join(
        f"{name} {actual[name]} instead of {value}" for name, value in expected.items() if actual[name] != value
    )


def _differs_only_by_new_id(first: MemberConfig, second: MemberConfig) -> bool:
    """Whether the options differ only in that one side has an `_id`. A member gets its ID only when it is added."""
    return drop_member_id(first.options) == second.options or drop_member_id(second.options) == first.options


def _format_values(member: MemberConfig) -> dict[str, str]:
    return {
        "votes": str(member.votes),
        "priority": f"{member.priority:g}",
        "hidden": str(member.hidden).lower(),
        "arbiter": str(member.arbiter).lower(),
        "delay": f"{member.delay_s} s",
        "options": " ".join(member.options),
    }
