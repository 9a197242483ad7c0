"""The settings of the old member, which its successor gets.

A lost member leaves before its successor joins. Its settings are then only in the stored plan that has removed it.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from msgspec.structs import replace

from console.change.actions.members.add_secondary import format_tags, parse_tags
from console.change.journal.record import Record
from console.change.journal.run_state import list_past_changes
from console.change.operations.members.operations import ForceReconfigure, Reconfigure
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.values.plan import PlanError
from console.cluster.configuration import drop_member_id, to_member_config
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.cluster.views import MemberConfig


def find_present_settings(snapshot: Snapshot, name: str) -> MemberConfig | None:
    member = snapshot.find_member(name)
    return _restore_priority(snapshot, to_member_config(member)) if member and member.configured else None


def find_past_settings(records: Iterable[Record], snapshot: Snapshot, layout: Layout, name: str) -> MemberConfig | None:
    """None if it was removed with another journal, or without the console."""
    members = NodeIndex(layout.role("member"))
    own = (record for record in records if record.may_belong_to(snapshot.cluster) and not record.corruption_reason)
    for run in (run for run in list_past_changes(own) if run.has_sent_changes):
        for config in _list_removed_members(run.stored_plan):
            node = members.find_by_address(config.address)
            if (node and node.name == name) or (run.action, run.target) == ("remove-member", name):
                return _restore_priority(snapshot, config)
    return None


def describe_special_settings(config: MemberConfig) -> str:
    """What a successor cannot get, such as horizons, which name the old host; empty if there is nothing."""
    if config.arbiter or config.hidden or config.delay_s or not config.votes:
        return "an arbiter, hidden, delayed or without a vote"
    options = set(drop_member_id(config.options))
    with suppress(PlanError):
        options -= set(parse_tags(format_tags(config)))
    return f"configured with {' '.join(sorted(options))}" if options else ""


def _list_removed_members(stored_plan: object) -> Iterator[MemberConfig]:
    with suppress(PlanDecodeError):
        for step in decode_plan(stored_plan).steps:
            if isinstance(step.op, Reconfigure | ForceReconfigure):
                kept = {config.address for config in step.op.after}
                yield from (config for config in step.op.before if config.address not in kept)


def _restore_priority(snapshot: Snapshot, config: MemberConfig) -> MemberConfig:
    """A priority that was only lowered for maintenance does not count."""
    for hold in snapshot.priority_holds:
        if hold.address == config.address and hold.explains(config.priority):
            return replace(config, priority=hold.original_priority)
    return config
