"""The settings of the old member, which its successor gets.

A lost member leaves before its successor joins. Its settings are then only in the stored plan that has removed it.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from console.change.actions.members.member_settings import restore_held_priority
from console.change.journal.record import Record
from console.change.journal.run_state import list_past_changes
from console.change.operations.members.operations import ForceReconfigure, Reconfigure
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.cluster.views import MemberConfig


def find_past_settings(records: Iterable[Record], snapshot: Snapshot, layout: Layout, name: str) -> MemberConfig | None:
    """Return the settings that a member had at its removal; None if this journal does not have that removal."""
    members = NodeIndex(layout.role("member"))
    own = (record for record in records if record.may_belong_to(snapshot.cluster) and not record.corruption_reason)
    for run in (run for run in list_past_changes(own) if run.has_sent_changes):
        for config in _list_removed_members(run.stored_plan):
            node = members.find_by_address(config.address)
            if (node and node.name == name) or (run.action, run.target) == ("remove-member", name):
                return restore_held_priority(snapshot, config)
    return None


def _list_removed_members(stored_plan: object) -> Iterator[MemberConfig]:
    with suppress(PlanDecodeError):
        for step in decode_plan(stored_plan).steps:
            if isinstance(step.op, Reconfigure | ForceReconfigure):
                kept = {config.address for config in step.op.after}
                yield from (config for config in step.op.before if config.address not in kept)
