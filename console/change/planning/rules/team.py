"""The warnings of a plan about other operators: their cluster files, their unfinished runs, what is unknown."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.text import clean, inflect, join_names, sanitize
from console.change.planning.draft import Draft
from console.change.values.plan import Check, Plan
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.watch.team.board import TeamBoard

CLUSTER_FILES_CHECK_NAME = "cluster files of other operators"
HOLDS_CHECK_NAME = "holds of other operators"
RUNS_CHECK_NAME = "runs of other operators"


def check_team(draft: Draft) -> Iterator[Check]:
    """The warnings about other operators. The run that the plan continues is no reason for one."""
    if draft.records is None:
        return
    plan = draft.plan
    board = draft.records.team
    changes_balancers = any(step.op.changed_balancers for step in plan.steps)
    yield from _check_team_is_known(plan, draft.snapshot, board)
    yield from check_cluster_files_match(board, draft.records.saved_layout, changes_balancers=changes_balancers)
    yield from _check_unfinished_work(board, plan.target, draft.records.own_run)
    yield from _check_waiting_runs(board, plan.target, draft.records.own_run)


def _check_team_is_known(plan: Plan, snapshot: Snapshot, board: TeamBoard) -> Iterator[Check]:
    """Warn if the holds or runs of other operators are unknown.

    Holds and runs that were not read may be anything. Without a store there are none, so no name is asked for.
    """
    if not board.has_lease_store:
        if plan.steps and plan.effect.returns_to_service:
            value = "not checked: this cluster stores none, because it has no replica set or no lease"
            fix = f"make sure that no other operator is working on {plan.target}"
            yield _make_warning(HOLDS_CHECK_NAME, value, fix)
    elif plan.steps or plan.hold or plan.effect.returns_to_service:
        if snapshot.holds_problem:
            yield Check.from_failed_read(HOLDS_CHECK_NAME, snapshot.holds_problem)
        if reason := board.unread_reason:
            yield Check.from_failed_read(RUNS_CHECK_NAME, sanitize(reason))


def check_cluster_files_match(board: TeamBoard, layout: Layout, *, changes_balancers: bool = False) -> Iterator[Check]:
    """A warning for each operator whose file names other load balancers or members.

    Spares of this file do not count: during a replacement, no other file can have them yet.
    """
    spares = {node.name for node in layout.nodes if node.spare}
    for file in board.list_other_cluster_files():
        balancers = {b.name for b in layout.balancers}
        members = {node.name for node in layout.role("member")}
        differences = [
            *_describe_difference("load balancer", balancers, set(file.balancers), spares, file.owner),
            *_describe_difference("member", members, set(file.members), spares, file.owner),
        ]
        if missing := sorted(set(file.balancers) - balancers):
            differences.append(f"your changes leave out {join_names(missing)}")
        if differences:
            fix = "correct the file, or share one in /etc/watchkeeper/clusters"
            warning = _make_warning(
                CLUSTER_FILES_CHECK_NAME, clean("; ".join(differences), 1000), fix, "the same names"
            )
            yield replace(warning, is_harm=changes_balancers and bool(missing))


def _describe_difference(noun: str, ours: set[str], theirs: set[str], spares: set[str], owner: str) -> Iterator[str]:
    places = (
        (theirs - ours, f"the file of {owner}, but not in yours"),
        (ours - theirs - spares, f"your file, but not in that of {owner}"),
    )
    for names, place in places:
        if count := len(names):
            label = inflect(count, noun, f"{noun}s")
            yield f"{label} {join_names(sorted(names))} {inflect(count, 'is', 'are')} in {place}"


def _check_unfinished_work(board: TeamBoard, target: str, own_run: str) -> Iterator[Check]:
    for work in (work for work in board.list_unfinished_runs() if work.id != own_run):
        # A single run that is running has its own warning, with or without the lease.
        if work.all_changes[-1].target == target and (work.is_runbook or not work.is_running):
            fix = "" if work.is_running else f"`{work.resume_command}` continues it"
            yield _make_warning(f"unfinished runs on {target}", clean(work.summary, 1000), fix)


def _check_waiting_runs(board: TeamBoard, target: str, own_run: str) -> Iterator[Check]:
    for work in board.list_waiting_runs():
        change = work.all_changes[-1]
        if change.target == target and change.run != own_run:
            fix = "that run can fail after this change: if this can wait, run it afterwards"
            yield replace(_make_warning(f"running changes of {target}", clean(work.summary, 1000), fix), is_harm=True)


def _make_warning(name: str, actual: str, fix: str, expected: str = "none") -> Check:
    return Check(name=name, ok=False, actual=actual, expected=expected, fix=fix, is_warning_only=True)
