"""The session, the operator and the journal of a runbook run."""

from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.journal import Journal, events
from console.change.runbook.certificates import TLS_SELECTORS, check_tls_end, get_served_fingerprint
from console.change.runbook.cluster_state import capture_state, list_stale_nodes
from console.change.runbook.downtime import has_consent
from console.change.runbook.error import RunStopped, StageError
from console.change.runbook.operator import Answer, Operator, RunbookEvent, RunbookSession, StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import list_nodes_by_machine, select_nodes
from console.change.runbook.stage_keys import find_stage_position
from console.change.runbook.tier_state import read_until_known
from console.change.runbook.tiers import find_selection_problem, list_missed_members
from console.change.values.plan import PlanError
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import (
    CertificateFilesQuestion,
    Question,
    ServedCertificateQuestion,
    TlsEndQuestion,
)
from console.cluster.snapshot.services import list_service_peers

MAX_REPEATED_READS = 3


class RunbookContext(Immutable):
    """What all parts of one runbook run share. It writes each event to the journal before that takes effect."""

    session: RunbookSession
    operator: Operator
    progress: RunbookProgress

    @property
    def journal(self) -> Journal:
        """The journal of the session. Raises PlanError if the session is read-only."""
        return require_journal(self.session)

    @property
    def cluster_state(self) -> dict[str, Any]:
        return capture_state(self.session.snapshot)

    async def read_cluster(self, *questions: Question) -> Snapshot:
        """Read the cluster, and again while answers are old: on a busy machine, a read can take that long."""
        await self.session.poller.inspect(*questions)
        return await self._replace_old_answers(await self.session.refresh())

    async def read_states(self) -> Snapshot:
        """Read the cluster for a caller that needs only the states of servers, members and load balancers.

        In a planned downtime, clients wait for each read. So hosts, files and probes are then left out.
        """
        if has_consent(self.progress) and not self.progress.runbook.expects_reboots:
            return await self._replace_old_answers(await self.session.refresh_nodes())
        return await self.read_cluster()

    async def _replace_old_answers(self, snapshot: Snapshot) -> Snapshot:
        for _ in range(MAX_REPEATED_READS):
            if not list_stale_nodes(snapshot):
                break
            snapshot = await self.session.refresh_nodes()
        return snapshot

    async def record(self, event: events.RunbookJournalEvent) -> None:
        """Append a record to the journal, update the progress, and share it. Raises JournalError or RunTakenOver."""
        record = await self.journal.write(replace(event, runbook_id=self.progress.id))
        self.progress.apply(event, record.at)  # not `record.event`, in which texts may be masked or cut
        if self.session.sharing:
            await self.session.sharing.share_run(self.progress.id)

    async def select_targets(self, key: str, selector: str, only: str = "", also: str = "") -> tuple[str, ...]:
        """The targets of a selector, chosen when the stage is first reached; a resumed run keeps them.

        Raises StageError if they are unknown or missing (tiers.py).
        """
        if key not in self.progress.targets and selector in TLS_SELECTORS:
            await self._select_tls_targets(key, selector, only)
        elif key not in self.progress.targets:
            snapshot = await read_until_known(
                self.read_states if selector == "each app server" else self.session.refresh
            )
            if problem := find_selection_problem(snapshot, selector, only, also):
                raise StageError(problem)
            targets = select_nodes(snapshot, selector, only, also)
            nodes = list_nodes_by_machine(snapshot, selector, targets)
            missed = (member.name for member in list_missed_members(snapshot, selector, only))
            others = tuple(name for name in missed if name not in self.progress.changed_at_by_target)
            chosen = events.TargetsChosen(stage=key, targets=targets, nodes=nodes or None)
            await self.record(replace(chosen, missed_members=others or None))
        return self.progress.targets[key]

    async def _select_tls_targets(self, key: str, selector: str, only: str) -> None:
        """Choose and record the nodes on which TLS ends, with their present certificates.

        Raises RunStopped if they are unknown, because the run would otherwise be done without a renewal.
        """
        snapshot = await self.read_cluster(TlsEndQuestion())
        if not (check := check_tls_end(snapshot)).ok:
            raise RunStopped(check.describe())
        if problem := find_selection_problem(snapshot, selector, only):
            raise RunStopped(problem)
        targets = select_nodes(snapshot, selector, only)
        snapshot = await self.read_cluster(
            *map(ServedCertificateQuestion, targets), *map(CertificateFilesQuestion, targets)
        )
        served = {name: get_served_fingerprint(snapshot, name) for name in targets}
        usual = next(filter(None, served.values()), "")  # a standby may listen only on the virtual address
        fingerprints = {name: fingerprint or usual for name, fingerprint in served.items()}
        tests = {name: snapshot.get_inspection(CertificateFilesQuestion(name)).answer for name in targets}
        paths = {name: test.paths if test else () for name, test in tests.items()}
        chosen = events.TargetsChosen(stage=key, targets=targets, fingerprints=fingerprints, certificate_paths=paths)
        await self.record(chosen)

    async def record_stage_end(
        self,
        task: StageTask,
        outcome: str,
        message: str = "",
        changed: Iterable[str] = (),
        *,
        has_warning: bool = False,
        further_stages: Iterable[str] = (),
    ) -> None:
        """Record the end of a stage and the state of the cluster; `changed` are the nodes changed by hand."""
        nodes = self.session.snapshot.nodes
        peers = {peer.name for name in self.progress.changed_nodes for peer in list_service_peers(nodes, name)}
        end = events.StageEnded(stage=task.key, outcome=outcome, message=message, cluster_state=self.cluster_state)
        changed_nodes = tuple(sorted(filter(None, peers.union(changed))))
        position = find_stage_position(self.progress.runbook, task.key)
        is_manual_copy = bool(outcome == "done" and task.stage.manual and position and position.stage.copy)
        end = replace(end, further_stages=tuple(further_stages) or None, is_manual_copy=is_manual_copy or None)
        await self.record(replace(end, changed_nodes=changed_nodes, has_warning=has_warning or None))

    async def record_skip(self, task: StageTask, answer: Answer) -> RunbookEvent:
        """Record that the operator skipped a stage, and why."""
        await self.record_stage_end(task, "skipped", answer.reason)
        return RunbookEvent(kind="skipped", task=task, message=answer.reason)


def describe_running_runbook(session: RunbookSession) -> str | None:
    """Why no other runbook can start: a console shows and answers only one. None if none is running."""
    running = session.running_runbook
    return f"{running.runbook.table.title} is running in this console. Finish or stop it first" if running else None


def check_no_runbook_is_running(session: RunbookSession) -> None:
    """Raise PlanError if this console already runs a runbook."""
    if refusal := describe_running_runbook(session):
        raise PlanError(refusal)


def require_journal(session: RunbookSession) -> Journal:
    """The journal of a session. Raises PlanError in a read-only session."""
    if session.journal is None:
        raise PlanError("Cannot run a runbook in a read-only session: its changes must be journaled")
    return session.journal
