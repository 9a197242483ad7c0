"""The preconditions and proofs of a resync."""

from collections.abc import Iterator

from msgspec import field

from console.base.values.immutable import Immutable
from console.change.operations.maintenance.data_copies import check_other_data_copies, list_other_data_copies
from console.change.operations.members.fixes import NETWORK_FIX
from console.change.operations.members.member_state import check_primary
from console.change.operations.members.stop_checks import check_stop_is_safe_for_data
from console.change.operations.members.sync_checks import check_oplog_covers_sync
from console.change.operations.members.sync_wait import evaluate_sync
from console.change.operations.nodes.proofs import HasServiceState, MemberCaughtUp
from console.change.values.evaluation import evaluate_checks, make_failed_inspection_result
from console.change.values.plan import Check
from console.change.values.proof import Proof, ProofResult, is_outdated
from console.cluster.prediction import simulate_member_down
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.snapshot import ServiceState, Snapshot
from console.cluster.snapshot.inspection import DataDirectory, OldDataState
from console.cluster.snapshot.questions import DataQuestion, Question


def check_data_is_redundant(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Check that the replica set needs neither the data nor the vote of this member, and can give it a new copy."""
    primary = snapshot.replica_set.primary
    is_primary = primary is not None and primary.name == name
    copies = check_other_data_copies(snapshot, name)
    yield copies
    if copies.ok and not is_primary:
        after = simulate_member_down(snapshot, name)
        if after.replica_set.term != snapshot.replica_set.term or not check_other_data_copies(after, name).ok:
            value = f"the Primary needs {name} to reach a majority"
            limit = "no broken links"
            yield Check(name="network between the members", ok=False, actual=value, expected=limit, fix=NETWORK_FIX)
    yield check_primary(snapshot.replica_set)
    if is_primary:
        fix = "run `step-down` first"
        yield Check(name=f"role of {name}", ok=False, actual="Primary", expected="not Primary", fix=fix)
    yield from check_stop_is_safe_for_data(snapshot, name)
    if sources := list_other_data_copies(snapshot, name):
        yield check_oplog_covers_sync(snapshot.replica_set, sources)


class DataIsRedundant(Immutable, Proof, tag="DataDispensable"):
    """A majority of other members has the data."""

    member: str
    must_be_stopped: bool = field(name="stopped", default=False)
    """Whether the member must also no longer answer.

    That shows that the stopped service and its host are the right ones.
    """

    @property
    def description(self) -> str:
        state = "no longer answers" if self.must_be_stopped else "is not Primary"
        return f"{self.member} {state}, and a majority of other members has current data"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.find_member(self.member)
        if member is None or not member.configured:
            return ProofResult(False, f"{self.member} is not in the configuration")
        if self.must_be_stopped and member.may_vote and not is_unreachable_by_all(member):
            fix = "check `ssh` and `service` of its node"
            return ProofResult(False, f"{self.member} may still run, although its service was stopped: {fix}")
        return evaluate_checks(check_data_is_redundant(snapshot, self.member), self.description)


class PreResyncDataInState(Immutable, Proof, tag="HasOldData"):
    """The old data in a directory is in this state."""

    member: str
    directory: DataDirectory
    state: OldDataState
    must_be_running: bool = field(name="running", default=False)
    """Whether the service must also run, and have started on the directory that was emptied."""

    @property
    def question(self) -> Question:
        return DataQuestion(self.member, self.directory.path)

    @property
    def description(self) -> str:
        if self.must_be_running:
            return f"the service of {self.member} is running without its old data"
        return self._describe(self.state)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.question)
        if (data := inspection.answer) is None or is_outdated(inspection.age_s, since_s):
            return make_failed_inspection_result(inspection)
        if data.directory != self.directory:
            problem = f"{self.directory.path} of {self.member} is on another host or file system than in the plan"
            return ProofResult(False, problem, is_data_missing=True, is_permanent_failure=True)
        if self.must_be_running and data.old_data_state is self.state:
            running = HasServiceState(self.member, ServiceState.RUNNING).evaluate(snapshot, since_s)
            if running.is_satisfied and data.is_in_use is False:
                problem = f"the service of {self.member} is running, but has no new data in {self.directory.path}"
                return ProofResult(False, f"{problem}: check the data directory in its configuration")
            return running
        return ProofResult(data.old_data_state is self.state, self._describe(data.old_data_state))

    def _describe(self, state: OldDataState) -> str:
        content = "no data that was moved aside" if state is OldDataState.NONE else f"its old data {state}"
        return f"{self.member} has {content} in {self.directory.path}"


class MemberResynced(Immutable, Proof, tag="MemberResynced"):
    """A member has copied all data and caught up; until then the result shows the progress."""

    waits_for_copy = True
    quotes_findings = True
    member: str

    @property
    def description(self) -> str:
        return MemberCaughtUp(self.member).description

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        name = self.member
        # It has fallen behind after a complete copy, so the next one needs a larger oplog.
        commands = f"`resize-oplog` for the other members, `delete-old-data {name}`, and `resync {name}`"
        stale_fix = f"close this run, then run {commands}"
        return evaluate_sync(snapshot, name, snapshot.find_member(name), since_s, stale_fix)
