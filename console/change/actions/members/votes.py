"""Gives a vote to a member of the replica set that has none."""

from console.base.values.abridged import Abridged
from console.base.values.freshness import is_fresh
from console.change.actions.members import configuration as members
from console.change.operations.members.configuration_proofs import HasReplicaSetConfig
from console.change.operations.members.fixes import suggest_member_fix
from console.change.values.plan import Check, Step
from console.cluster.configuration import MemberConfigs
from console.cluster.replication.reachability import list_members_receiving_writes
from console.cluster.replication.successors import ignore_transient_lag, is_caught_up
from console.cluster.snapshot import Member, MemberState, Snapshot

MAX_VOTERS = 7


def list_possible_voters(snapshot: Snapshot) -> list[str]:
    """The visible secondaries without a vote that have the newest writes, in the order of the configuration."""
    replica_set = ignore_transient_lag(snapshot).replica_set
    copies = list_members_receiving_writes(replica_set, replica_set.primary)
    current = (member for member in copies if is_fresh(member.age_s) and is_caught_up(member))
    secondaries = (member for member in current if member.configured and member.state is MemberState.SECONDARY)
    return [member.name for member in secondaries if not (member.votes or member.hidden or member.delay_s)]


def check_can_vote(snapshot: Snapshot, member: Member) -> Check:
    """Check that the member can get a vote.

    One that is down or behind raises the majority, but does not count for it.
    """
    kinds = {"has a vote already": member.votes, "hidden": member.hidden, "delayed": member.delay_s}
    special = ", ".join(kind for kind, applies in kinds.items() if applies)
    is_ready = member.name in list_possible_voters(snapshot)
    return Check(
        name=f"new voter {member.name}",
        ok=is_ready,
        actual="SECONDARY, caught up" if is_ready else special or f"{member.state}, not caught up",
        expected="a visible secondary without a vote that has caught up",
        fix="choose another member" if special else suggest_member_fix(member),
    )


def check_voter_limit(after: MemberConfigs) -> Check:
    voters = sum(config.votes for config in after)
    return Check(
        name="voting members afterwards",
        ok=voters <= MAX_VOTERS,
        actual=str(voters),
        expected=f"at most {MAX_VOTERS}",
        fix="remove another voting member first",
    )


def make_vote_steps(
    name: str, address: str, without_vote: MemberConfigs, priority: float, term: int | None = None
) -> tuple[Step, ...]:
    """The steps that give a member its vote, at the current Primary, which refuses if the configuration has changed."""
    voting = members.replace_member_config(without_vote, address, votes=1, priority=priority)
    expected = f"{name} has an active vote and priority {priority:g}"
    proof = HasReplicaSetConfig(expected, voting, required_voter=address)
    voters = [config for config in without_vote if config.votes]
    if not priority or sum(not config.arbiter for config in voters) > len(voters) // 2:
        title: str = Abridged(f"give {name} its vote and priority {priority:g}", f"give {name} its vote")
        return (members.make_reconfig_step(title, expected, without_vote, voting, term=term, proof=proof),)
    # With arbiters it could be elected without the newest writes: MongoDB requires the vote before the priority.
    vote_only = members.replace_member_config(without_vote, address, votes=1)
    vote_active = f"{name} has an active vote"
    vote_proof = HasReplicaSetConfig(vote_active, vote_only, required_voter=address)
    title = f"give {name} its vote"
    return (
        members.make_reconfig_step(title, vote_active, without_vote, vote_only, term=term, proof=vote_proof),
        members.make_reconfig_step(f"give {name} priority {priority:g}", expected, vote_only, voting, proof=proof),
    )
