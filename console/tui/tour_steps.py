"""The goals of the tour: the four main actions, two faults and a runbook. Each change and fault is reversed again."""

from collections.abc import Callable, Mapping

from console.base.values.immutable import Immutable
from console.cluster.readiness.results import START_CODE
from console.cluster.snapshot import Admin, Snapshot
lazy from console.change.values.action import ReverseAction
lazy from console.change.values.plan import Plan

LAST_INSTRUCTION = "The end. Try the other actions and runbooks, or :fail app2"
ROLLBACK_KEY_ID = "dashboard.wayback"
RUNBOOK = "server-drill"


class TourStep(Immutable, kw_only=True):
    """One goal, and how it is reached. With its instruction, it fits on a line of 80 columns."""

    goal: str
    command: str = ""
    """The command as it would be typed in the finder."""
    key_id: str = ""
    """The command whose key does the same on the dashboard."""
    row: str = ""
    """The node that must be selected for that key."""
    value_by_field: Mapping[str, str] = {}
    is_done: Callable[[Snapshot], bool] = lambda _: True
    screen: str = "dashboard"
    """The screen that the user must have seen."""
    result: str = ""
    """What that screen shows."""

    def is_reached_by(self, change: Plan | ReverseAction) -> bool:
        return self.command.split()[:2] == [change.action, change.target]


def list_tour_steps(before: Snapshot) -> tuple[TourStep, ...]:
    """Return all steps, with the targets of this snapshot.

    They are made again at the beginning of each step, because the Primary changes on the way.
    """
    primary = _name_primary(before)
    stopped = next((member.name for member in before.replica_set.members if not member.up), primary)

    def has_other_primary(now: Snapshot) -> bool:
        return _name_primary(now) not in ("", primary)

    def has_other_memory(now: Snapshot) -> bool:
        return _get_memory_bytes(now) not in (None, _get_memory_bytes(before))

    return (
        TourStep(
            goal="Drain a server",
            command="drain app2",
            key_id="dashboard.drain",
            row="app2",
            is_done=lambda now: _has_state(now, Admin.DRAIN) or _has_state(now, Admin.MAINT),
        ),
        TourStep(
            goal="Return the server",
            command="ready app2",
            key_id="dashboard.drain",
            row="app2",
            is_done=lambda now: _has_state(now, Admin.READY),
        ),
        TourStep(
            goal="Give a member more memory",
            command="resize db3",
            key_id="dashboard.resize",
            row="db3",
            value_by_field={"memory": "3GiB"},
            is_done=has_other_memory,
        ),
        TourStep(
            goal="Roll that back", command="resize db3 --memory 2GiB", key_id=ROLLBACK_KEY_ID, is_done=has_other_memory
        ),
        TourStep(
            goal="Add a secondary", command="add-secondary db4", key_id="dashboard.add-secondary", is_done=_has_db4
        ),
        TourStep(
            goal="Remove db4 again",
            command="remove-member db4",
            key_id=ROLLBACK_KEY_ID,
            is_done=lambda now: not _has_db4(now),
        ),
        TourStep(
            goal="Step down the Primary",
            command=f"step-down {primary}",
            key_id="dashboard.step-down",
            is_done=has_other_primary,
        ),
        TourStep(goal="Cause a failover", command=f"kill {primary}", is_done=has_other_primary),
        TourStep(
            goal=f"Repair {stopped}, as the card proposes",
            command=f"start {stopped}",
            key_id="dashboard.step",
            is_done=lambda now: all(member.up for member in now.replica_set.members),
        ),
        TourStep(
            goal="See what happened",
            key_id="view.timeline",
            screen="timeline",
            result="The failover, and who changed what.",
        ),
        TourStep(goal="Put a mistake into a file", command="fail lb2", is_done=_has_bad_file),
        TourStep(
            goal="See what a reboot would do",
            key_id="view.topology",
            screen="topology",
            result="lb2 serves, but would not start again.",
        ),
        TourStep(goal="Correct the file", command="heal lb2", is_done=lambda now: not _has_bad_file(now)),
        TourStep(
            goal="Follow a runbook", command=f"runbook {RUNBOOK}", value_by_field={"server": "app3"}, screen="guided"
        ),
    )


def _has_state(snapshot: Snapshot, admin: Admin) -> bool:
    return (server := snapshot.find_app_server("app2")) is not None and set(server.admin_states) == {admin}


def _get_memory_bytes(snapshot: Snapshot) -> int | None:
    return node.size.memory_bytes if (node := snapshot.find_node("db3")) and node.size else None


def _has_db4(snapshot: Snapshot) -> bool:
    return (member := snapshot.find_member("db4")) is not None and member.configured


def _has_bad_file(snapshot: Snapshot) -> bool:
    return any(finding.key == (START_CODE, "lb2") for finding in snapshot.findings)


def _name_primary(snapshot: Snapshot) -> str:
    return primary.name if (primary := snapshot.replica_set.primary) else ""
