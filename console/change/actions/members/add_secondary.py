"""add-secondary: add a spare member without a vote, wait for its initial sync, then give it its vote, if any."""

from collections.abc import Iterator, Mapping
from math import inf

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.duration import Duration
from console.change.actions.members import configuration as members
from console.change.actions.members.candidate import check_kernel, check_set_can_grow, check_spare_can_join
from console.change.actions.members.elections import add_hand_back
from console.change.actions.members.member_settings import make_member_config
from console.change.actions.members.remove_member import keep_other_votes
from console.change.actions.members.tag_checks import check_tags, list_client_notes
from console.change.actions.members.votes import make_vote_steps
from console.change.actions.preparation import begin_with_preparation, make_preparation_steps
from console.change.operations.members.configuration_proofs import MemberSynced
from console.change.operations.members.member_state import HEALTHY_STATES, check_member_state
from console.change.operations.members.sync_checks import describe_sync_duration
from console.change.operations.nodes.preparation import restarts_new_node
from console.change.operations.nodes.prepare_option import PREPARE_PARAMETER, select_resume_parameters
from console.change.values.action import (
    Action,
    Parameter,
    ParameterValue,
    ReverseAction,
    make_deadline_parameters,
)
from console.change.values.listing import format_sizes
from console.change.values.plan import Check, Plan, PlanError, Step, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.prediction import simulate_member_added
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.snapshot import Member, Snapshot, SpareMember
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import NewMemberQuestion
from console.cluster.views import MemberConfig
from console.ports.protocols import Reconfigures

CHOICES_ON_TIMEOUT = ("wait", "extend", "undo")
"""The possible actions if the initial sync is not finished at the deadline."""


def _propose_votes(snapshot: Snapshot, target: str) -> int:
    """Return the votes of a new member unless they are given: 0 beside 3, 5 or 7 voters, and otherwise 1.

    A further vote would then raise the majority, but not the number of members that may fail.
    """
    votes = snapshot.replica_set.votes
    return 0 if votes > 1 and votes % 2 else 1


PARAMETERS = (
    Parameter(
        name="votes",
        value_type=int,
        default=1,
        description="Votes after the initial sync; 0: never Primary. By default, the number of voters stays odd",
        hint="0 or 1; keep the number of voters odd",
        propose_value=_propose_votes,
        minimum=0,
        maximum=1,
        is_rare=True,
    ),
    *make_deadline_parameters(
        3600.0, "How long to wait for the initial sync", "the sync is unfinished", CHOICES_ON_TIMEOUT, max_s=604800
    ),
    Parameter(
        name="priority",
        value_type=float,
        default=1.0,
        description="Election priority, if the member gets a vote; 0: never Primary",
        hint="0 to 1000; 0: never Primary",
        minimum=0,
        maximum=1000,
        is_rare=True,
        omit_default_from_plan=True,
    ),
    Parameter(
        name="tags",
        value_type=str,
        default="",
        description="Tags of the member, such as site=b,rack=2",
        is_rare=True,
        omit_default_from_plan=True,
    ),
    Parameter(
        name="hidden",
        value_type=str,
        default="no",
        description="Hide the member from clients; it never becomes Primary",
        choices=("no", "yes"),
        is_rare=True,
        omit_default_from_plan=True,
    ),
    Parameter(
        name="delay",
        value_type=Duration,
        default=0,
        description="How far the member stays behind on purpose; it never becomes Primary",
        minimum=0,
        maximum=366 * 86400,
        is_rare=True,
        omit_default_from_plan=True,
    ),
    PREPARE_PARAMETER,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Prepare its host, add it without a vote, wait until it is SECONDARY and has caught up, then give it its vote."""
    spare = _find_spare(snapshot, target)
    wanted = make_member_config(spare.address, parameters)
    votes = wanted.votes
    replica_set = snapshot.replica_set
    # With a higher priority than the Primary's, it would call an election. It gets that by a hand-back.
    joining = replace(
        wanted, priority=min(wanted.priority, replica_set.primary.priority if replica_set.primary else inf)
    )
    preparation = make_preparation_steps(snapshot, spare.name, "member", parameters)
    check_joining = check_set_can_grow if restarts_new_node(preparation) else check_spare_can_join
    checks: tuple[Check, ...] = (
        *members.check_reconfig(replica_set, (*members.get_member_configs(snapshot), wanted)),
        *(_check_member(m) for m in replica_set.members if m.configured),
        *check_kernel(snapshot, spare),
        *check_joining(snapshot, spare, votes),
        *check_tags(replica_set, spare.name, wanted),
        *((_check_voter_count(replica_set.votes),) if votes else ()),
    )
    plan = Plan(
        title=f"Add {spare.name} to the replica set" + ("" if votes else " without a vote"),
        checks=checks,
        steps=_make_steps(snapshot, spare, joining, float(parameters["deadline"])),
        risks=tuple(_list_risks(snapshot, spare, votes)),
        state_fingerprint=(*members.make_state_fingerprint(snapshot), (f"{spare.name} process", spare.process_id)),
        notes=(*_list_notes(snapshot, spare, votes), *list_client_notes(replica_set, wanted)),
    )
    plan = begin_with_preparation(plan, spare.name, preparation)
    return plan if joining == wanted else add_hand_back(plan, snapshot, spare.name, wanted.priority)


def _check_member(member: Member) -> Check:
    check = check_member_state(member, HEALTHY_STATES)
    if not is_unreachable_by_all(member):
        return check
    return replace(check, fix=f"run `start {member.name}`, or `remove-member {member.name}` if it is lost for good")


def _check_voter_count(voters: int) -> Check:
    check = members.check_voter_count_is_odd(voters, voters + 1)
    return replace(check, fix="leave out --votes, unless you will add or remove another voter")


def _find_spare(snapshot: Snapshot, name: str) -> SpareMember:
    """The spare member with this name. Raises PlanError with how to add one."""
    spare = next((s for s in snapshot.spare_members if name in (s.name, s.address)), None)
    if spare is None:
        spares = [s.name for s in snapshot.spare_members]
        member = snapshot.find_member(name)
        if member and member.configured:
            names = ", ".join(spares) or "none"
            raise PlanError(f"{name} is already a member of the replica set; spare members: {names}")
        node = snapshot.find_node(member.name if member else name)
        if node and "member" in node.roles and not node.is_spare:
            raise PlanError(
                f"{node.name} is not marked as a spare member. To add it again, set `spare = true` in its [[nodes]] "
                "table in the cluster file. A runbook uses that edit only after you stop and resume it"
            )
        advice = ". For a new host whose name does not resolve, give NAME=ADDRESS"
        raise PlanError.from_unknown_name("spare member", name, spares, advice)
    return spare


def _make_steps(snapshot: Snapshot, spare: SpareMember, wanted: MemberConfig, deadline_s: float) -> tuple[Step, ...]:
    before = members.get_member_configs(snapshot)
    without_vote = (*before, replace(wanted, votes=0, priority=0.0))
    add_step = members.make_reconfig_step(
        f"add {spare.name} ({spare.address}) without a vote",
        f"{spare.name} is in the configuration, without a vote",
        before,
        without_vote,
        term=snapshot.replica_set.term,
    )
    wait = Abridged(f"wait until {spare.name} has finished its initial sync and caught up", "wait for its initial sync")
    sync_step = make_wait_step(
        f"wait until {spare.name} has caught up" if spare.former else wait,
        MemberSynced(spare.name, spare.address),
        deadline_s,
        stable_for_s=1.0,
        timeout_choices=CHOICES_ON_TIMEOUT,
    )
    if not wanted.votes:
        return add_step, sync_step
    return add_step, sync_step, *make_vote_steps(spare.name, spare.address, without_vote, wanted.priority)


def _list_risks(snapshot: Snapshot, spare: SpareMember, votes: int) -> Iterator[Risk]:
    if spare.databases:
        loss = f"the initial sync deletes the data on {spare.name}: {format_sizes(spare.databases)}"
        yield Risk(RiskKind.DATA_LOSS, loss, deleted=tuple(name for name, _ in spare.databases))
    elif spare.databases is None and spare.empty and spare.awaits_config:
        yield Risk(
            RiskKind.DATA_LOSS, f"the initial sync deletes any databases on {spare.name}, which could not be listed"
        )
    if votes:
        yield from members.list_even_voter_risks(simulate_member_added(snapshot, spare.name).replica_set.votes)


def _list_notes(snapshot: Snapshot, spare: SpareMember, votes: int) -> tuple[str, ...]:
    data_note = describe_sync_duration(snapshot.replica_set)
    if spare.former:
        data_note = f"{spare.name} was a member of this set, and continues from its data."
    vote_note = f"{spare.name} gets no vote: it keeps a copy of the data, but never becomes Primary."
    if votes:
        vote_note = f"{spare.name} gets its vote when it has caught up. Until then it adds no fault tolerance."
    return data_note, Abridged(vote_note)


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks of a new plan; once the member is added, only those of the replica set."""
    member = snapshot.find_member(plan.target)
    if member and member.configured:
        votes = int(plan.parameters["votes"])
        after = members.replace_member_config(members.get_member_configs(snapshot), member.address, votes=votes)
        return members.check_reconfig(snapshot.replica_set, after)
    return ACTION.make_plan(snapshot, plan.target, select_resume_parameters(plan)).checks


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction:
    return ReverseAction(action="remove-member", target=plan.target, parameters=tuple(keep_other_votes(before).items()))


ACTION = Action(
    name="add-secondary",
    description="Add a spare member to the replica set, with or without a vote, and wait for its initial sync",
    tier="replica_set",
    effect=Effect.ADD,
    new_node_role="member",
    question_types=(NewMemberQuestion,),
    draft_plan=make_plan,
    find_reversal=_find_reversal,
    capabilities=(Reconfigures,),
    parameters=PARAMETERS,
    list_targets=lambda snapshot: tuple(spare.name for spare in snapshot.spare_members),
    check_resume=_check_resume,
)
