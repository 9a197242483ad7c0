"""The goals of the tour: the four main actions and a failover, in an order that leaves the lab as it was."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from console.cluster.snapshot import Admin, Snapshot
from console.values.immutable import Immutable

if TYPE_CHECKING:
    from console.change.values.action import ReverseAction
    from console.change.values.plan import Plan

LAST_INSTRUCTION = "The end: the lab is restored. Try a, r, o, or :fail app2, then l"
REPORT_INSTRUCTIONS = {
    "timeline": "The incident is selected. For its report, press Enter.",
    "report": "The report has cause, impact and sequence. To continue, press Esc.",
}


class TourStep(Immutable):
    """One goal, and the command that reaches it. With its instruction, it fits on a line of 80 columns."""

    goal: str
    command: str
    is_done: Callable[[Snapshot], bool]
    screen: str = "dashboard"
    """The user must have seen this screen."""
    instruction_by_screen: Mapping[str, str] = {}

    def is_reached_by(self, change: "Plan | ReverseAction") -> bool:
        action, _, arguments = self.command.partition(" ")
        return change.action == action and (arguments.startswith("--") or arguments.split()[0] == change.target)

    def describe(self, snapshot: Snapshot, rollback: "ReverseAction | None") -> str:
        if snapshot.replica_set.primary is None:
            return "Watch the election, and what clients get meanwhile."
        if rollback and self.is_reached_by(rollback):
            return f"{self.goal}: to roll back, press b."
        return f"{self.goal}: type :{self.command} and press Enter." if self.command else f"{self.goal}: press e."


def list_tour_steps(primary: str) -> tuple[TourStep, ...]:
    return (
        TourStep("Drain a server", "drain app2", lambda now: _has_state(now, Admin.DRAIN)),
        TourStep("Return app2", "ready app2", lambda now: _has_state(now, Admin.READY)),
        TourStep("Scale up", "resize app3 --workers 16", lambda now: _count_workers(now) == 16),
        TourStep("Scale down", "resize app3 --workers 8", lambda now: _count_workers(now) == 8),
        TourStep("Add a member", "add-secondary db4", lambda now: _is_member(now, "db4")),
        TourStep("Remove db4 again", "remove-member db4", lambda now: not _is_member(now, "db4")),
        TourStep(
            "Cause a failover", f"kill {primary}", lambda now: not _is_up(now, primary) and bool(_name_primary(now))
        ),
        TourStep("Repair the old Primary", f"start {primary}", lambda now: _is_up(now, primary)),
        TourStep("See what happened", "", lambda _: True, "report", REPORT_INSTRUCTIONS),
        TourStep("Hand back", f"step-down --to {primary}", lambda now: _name_primary(now) == primary),
    )


def _has_state(snapshot: Snapshot, admin: Admin) -> bool:
    return (server := snapshot.find_app_server("app2")) is not None and set(server.admin_states) == {admin}


def _count_workers(snapshot: Snapshot) -> int | None:
    return node.size.workers if (node := snapshot.find_node("app3")) and node.size else None


def _is_member(snapshot: Snapshot, name: str) -> bool:
    return (member := snapshot.find_member(name)) is not None and member.configured


def _is_up(snapshot: Snapshot, name: str) -> bool:
    return (member := snapshot.find_member(name)) is not None and member.up


def _name_primary(snapshot: Snapshot) -> str:
    return primary.name if (primary := snapshot.replica_set.primary) else ""
