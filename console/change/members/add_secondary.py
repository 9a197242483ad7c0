"""add-secondary: add a spare member without a vote, wait for its initial sync, then give it its vote."""

from collections.abc import Mapping

from console.change.members import configuration as members
from console.change.members.candidate import candidate_checks, sync_s
from console.change.members.configuration_proofs import ConfigurationIs, Synced
from console.change.model.action import Action, Parameter, Value, make_deadline_parameters, reverse_with
from console.change.model.plan import Check, Plan, PlanError, Step, make_wait_step
from console.cluster.analysis.whatif import Impact, impact, with_member_added
from console.cluster.base.duration import span
from console.cluster.configuration import Lines
from console.cluster.snapshot import Snapshot, SpareMember
from console.cluster.snapshot.activity import Effect
from console.cluster.views import MemberConfig
from console.ports.protocols import Reconfigures

CHOICES = ("wait", "extend", "undo")
"""The possible actions if the initial sync is not finished at the deadline."""

PARAMETERS = (
    Parameter(
        name="votes",
        kind=int,
        default=1,
        says="Votes; 0: the member never votes and never becomes Primary",
        least=0,
        most=1,
    ),
    *make_deadline_parameters(
        3600.0, "How long to wait for the initial sync", "the sync is not finished", CHOICES, max_s=604800
    ),
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Add it without a vote, wait until it is SECONDARY and has caught up, then give it its vote."""
    spare, votes = _find(snapshot, target), int(parameters["votes"])
    replica_set = snapshot.replica_set
    checks: tuple[Check, ...] = (
        *members.changing_checks(replica_set, _with_vote(_without_vote(snapshot, spare), spare.address, votes)),
        *(members.answers_check(m, members.SERVING) for m in replica_set.members if m.configured),
        *candidate_checks(replica_set, spare, votes),
        *((members.voters_check(replica_set.votes, replica_set.votes + votes),) if votes else ()),
    )
    return Plan(
        title=f"Add {spare.name} to the replica set" + ("" if votes else " without a vote"),
        checks=checks,
        steps=_steps(snapshot, spare, votes, float(parameters["deadline"])),
        impact=_impact(snapshot, spare, votes),
        fingerprint=(*members.fingerprint(snapshot), (f"{spare.name} process", spare.process_id)),
        notes=_notes(snapshot, spare),
    )


def _find(snapshot: Snapshot, name: str) -> SpareMember:
    """The spare member with this name. Raises PlanError with how to add one."""
    spare = next((s for s in snapshot.spare_members if name in (s.name, s.address)), None)
    if spare is None:
        spares = [s.name for s in snapshot.spare_members]
        member = snapshot.member(name)
        if member and member.configured:
            raise PlanError(
                f"{name} is already a member of the replica set; spare members: {', '.join(spares) or 'none'}"
            )
        table = '[[nodes]] with name, address, roles = ["member"] and spare = true'
        advice = f". Add a new member to the cluster file first: {table}"
        raise PlanError.for_unknown("spare member", name, spares, advice)
    return spare


def _steps(snapshot: Snapshot, spare: SpareMember, votes: int, deadline_s: float) -> tuple[Step, ...]:
    before, without_vote = members.lines(snapshot), _without_vote(snapshot, spare)
    added = members.reconfigured(
        f"add {spare.name} ({spare.address}) without a vote",
        f"{spare.name} is in the configuration, without a vote",
        before,
        without_vote,
        term=snapshot.replica_set.term,
    )
    copied = make_wait_step(
        f"wait until {spare.name} has finished its initial sync and caught up",
        Synced(spare.name, spare.address),
        deadline_s,
        steady_s=1.0,
        asks=CHOICES,
    )
    if not votes:
        return added, copied
    return added, copied, *_given_its_vote(spare, without_vote)


def _without_vote(snapshot: Snapshot, spare: SpareMember) -> Lines:
    """The configuration with the member in it, without a vote."""
    return (*members.lines(snapshot), MemberConfig(address=spare.address, votes=0, priority=0.0))


def _with_vote(without_vote: Lines, address: str, votes: int) -> Lines:
    return members.with_values(without_vote, address, votes=votes, priority=float(votes))


def _given_its_vote(spare: SpareMember, without_vote: Lines) -> tuple[Step, ...]:
    """The steps that give it its vote, at the current Primary, which refuses if the configuration has changed."""
    voting = _with_vote(without_vote, spare.address, 1)
    says = f"{spare.name} has an active vote and priority 1"
    counted = ConfigurationIs(says, voting, counted=spare.address)
    voters = [line for line in without_vote if line.votes]
    if sum(not line.arbiter for line in voters) > len(voters) // 2:
        does = f"give {spare.name} its vote and priority 1"
        return (members.reconfigured(does, says, without_vote, voting, proof=counted),)
    # With arbiters it could be elected without the newest writes: MongoDB requires the vote before the priority.
    vote_only = members.with_values(without_vote, spare.address, votes=1)
    first = f"{spare.name} has an active vote"
    return (
        members.reconfigured(
            f"give {spare.name} its vote",
            first,
            without_vote,
            vote_only,
            proof=ConfigurationIs(first, vote_only, counted=spare.address),
        ),
        members.reconfigured(f"give {spare.name} priority 1", says, vote_only, voting, proof=counted),
    )


def _impact(snapshot: Snapshot, spare: SpareMember, votes: int) -> Impact:
    then = with_member_added(snapshot, spare.name, votes)
    weighed = impact(snapshot, then, tier="replica_set")
    return members.with_even_warning(weighed, then.replica_set.votes) if votes else weighed


def _notes(snapshot: Snapshot, spare: SpareMember) -> tuple[str, ...]:
    estimate_s = sync_s(snapshot.replica_set)
    about = (
        ""
        if estimate_s is None
        else f" Estimated time: {span(estimate_s)}. It puts load on the member from which it copies."
    )
    keeps = (
        f"{spare.name} was a member of this set: it continues from its data if the oplog still reaches back far enough."
        if spare.former
        else f"The initial sync deletes everything in the data directory of {spare.name}. It has never been in a "
        f"replica set; check on its host that the directory is empty.{about}"
    )
    return (
        keeps,
        f"The initial sync is finished when {spare.name} is SECONDARY. Until then it adds no fault tolerance.",
    )


def _resume_checks(snapshot: Snapshot, left: Plan) -> tuple[Check, ...]:
    """After it was added, only the checks of the replica set; before, those of a new plan."""
    member = snapshot.member(left.target)
    if member and member.configured:
        votes = int(left.parameters["votes"])
        return members.changing_checks(snapshot.replica_set, _with_vote(members.lines(snapshot), member.address, votes))
    return plan(snapshot, left.target, left.parameters).checks


def _targets(snapshot: Snapshot) -> tuple[str, ...]:
    return tuple(spare.name for spare in snapshot.spare_members)


ACTION = Action(
    name="add-secondary",
    does="Add a spare member to the replica set, wait for its initial sync, then give it a vote",
    tier="replica_set",
    effect=Effect.ADD,
    draft=plan,
    reverse=reverse_with("remove-member"),
    capabilities=(Reconfigures,),
    parameters=PARAMETERS,
    targets=_targets,
    resume_checks=_resume_checks,
)
