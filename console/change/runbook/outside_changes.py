"""Notices what others change while a runbook waits for an answer."""

import math
from collections.abc import Collection, Iterator
from contextlib import suppress

from console.base.system.tasks import TaskOwner
from console.base.values.text import clean
from console.change.journal import JournalError, events
from console.change.runbook.cluster_state import list_outside_changes
from console.change.runbook.context import RunbookContext
from console.change.runbook.held_servers import restore_servers
from console.change.runbook.operator import Answer, NoticeDisplay, RunbookEvent, StageQuestion, StageTask
from console.change.runbook.progress import read_change_records
from console.change.runbook.rollback import explain_reverted_change, list_newest_changes
from console.change.sharing.sharing import RunTakenOver
from console.cluster.snapshot import Admin
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_nodes

CHECK_INTERVAL_S = 2.0


class OutsideChangeWatcher:
    """Compares the cluster with its state when a question was asked."""

    def __init__(self, context: RunbookContext, task: StageTask, own_nodes: Collection[str] = ()) -> None:
        """Note the present state. `own_nodes` are those on which the operator works. Raises JournalError."""
        self._context = context
        self._task = task
        self._own_nodes = own_nodes
        self._state = context.cluster_state
        self._known_runs = {line.run for work in context.session.team.list_runs() for line in work.all_changes}
        self._reported: set[str] = set()
        self._regressions: set[str] = set()
        progress = context.progress
        snapshot = context.session.snapshot
        records = [] if task.stage.planned_action else read_change_records(context.journal, progress)
        self._holding_plans = [
            plan
            for _, _, plan in list_newest_changes(progress, records)
            if plan.effect.takes_out_of_service and not explain_reverted_change(plan, progress, snapshot, math.inf)
        ]
        """The changes of this run that keep nodes out of service."""

    async def ask_and_report_changes(self, question: StageQuestion) -> Answer:
        """Ask the operator, show changes until the answer, and record both. Raises JournalError or RunTakenOver."""
        async with TaskOwner() as tasks:
            tasks.repeat("watching for changes by others", self._try_to_report, CHECK_INTERVAL_S)
            answer = await self._context.operator.answer(question)
        answered = events.QuestionAnswered(stage=self._task.key, message=question.message, choice=answer.choice)
        await self._context.record(answered)
        return answer

    async def read_conflicts(self) -> tuple[str, ...]:
        """The changes to the nodes that this run keeps out of service, on fresh data."""
        # The load balancers prove a maintenance, so its service and files are read only after work on that server.
        plans = (p for p in self._holding_plans if p.effect is not Effect.MAINT or p.target in self._own_nodes)
        await self._context.session.refresh(*(plan.target for plan in plans))
        await restore_servers(self._context)
        await self._report()
        nodes = {plan.target for plan in self._holding_plans}
        runs = [text for target, text in self._list_other_runs() if target in nodes]
        return *runs, *self._list_lost_effects(() if runs else set(filter(self._may_be_started, nodes)))

    def _may_be_started(self, name: str) -> bool:
        """Whether the operator's work may start this node without a conflict.

        A package that the operator installs may start the service; a server must still be out of its backends.
        """
        snapshot = self._context.session.snapshot
        if not self._task.stage.manual or name not in self._own_nodes or snapshot.find_balancer(name):
            return False
        server = snapshot.find_app_server(name)
        return server is None or all(entry.admin is Admin.MAINT for entry in server.entries)

    async def _try_to_report(self) -> None:
        with suppress(JournalError, RunTakenOver):  # the record of the answer raises it again
            await self._report()

    async def _report(self) -> None:
        context = self._context
        regressions = await self._read_lasting_regressions()
        changes = [*(text for _, text in self._list_other_runs()), *self._list_lost_effects(), *regressions]
        if work := context.session.team.find_run_of_others(context.progress.id):
            changes = [str(RunTakenOver(work))]
        for text in changes:
            if text not in self._reported:
                self._reported.add(text)
                if isinstance(context.operator, NoticeDisplay):
                    context.operator.show_notice(RunbookEvent(kind="changed", task=self._task, message=text))
                await context.record(events.OutsideChangeNoticed(stage=self._task.key, message=text))

    async def _read_lasting_regressions(self) -> list[str]:
        """What is worse in two checks in a row, on fresh data: an idle console has old data, which looks worse."""
        context = self._context
        previous = self._regressions
        nodes = context.session.snapshot.nodes
        held = (name for plan in self._holding_plans for name in list_service_nodes(nodes, plan.target))
        expected = {*self._own_nodes, *held}
        if set(list_outside_changes(self._state, context.cluster_state, expected)) - self._reported:
            await context.read_cluster()
        self._regressions = set(list_outside_changes(self._state, context.cluster_state, expected))
        return sorted(self._regressions & previous)

    def _list_other_runs(self) -> Iterator[tuple[str, str]]:
        """Target and description of each new run."""
        others = (work for work in self._context.session.team.list_runs() if work.id != self._context.progress.id)
        for line in (line for work in others for line in work.all_changes if line.run not in self._known_runs):
            yield line.target, clean(f"{line.operator} ran `{line.action_and_target}` (reason: {line.reason})", 400)

    def _list_lost_effects(self, ignored_nodes: Collection[str] = ()) -> Iterator[str]:
        snapshot = self._context.session.snapshot
        for plan in (plan for plan in self._holding_plans if plan.target not in ignored_nodes):
            if reason := explain_reverted_change(plan, self._context.progress, snapshot, math.inf, needs_data=True):
                yield f"{plan.title} is no longer in effect: {reason}"
