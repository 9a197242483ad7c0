"""Functions that the replica-set actions share: finding a member, checks, and reconfiguration steps."""

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.freshness import MAX_OBSERVATION_AGE_S, is_fresh
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names, pluralize
from console.change.operations.members.configuration_proofs import HasReplicaSetConfig
from console.change.operations.members.fixes import PERMISSION_FIX, suggest_set_fix
from console.change.operations.members.member_state import check_backup_lock, check_primary
from console.change.operations.members.operations import Reconfigure
from console.change.values.plan import Check, PlanError, Step
from console.change.values.proof import Proof
from console.cluster.configuration import MemberConfigs, list_changed_addresses, list_member_configs
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.replication.reachability import (
    describe_network_partition,
)
from console.cluster.replication.write_concern import (
    SET_WRITE_CONCERN_COMMAND,
    find_write_concern_change,
)
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot

RECONFIGURE_TIMEOUT_S = 30.0
"""The time limit for all reachable members to get a new configuration; usually one or two heartbeats."""


def list_member_names(snapshot: Snapshot) -> tuple[str, ...]:
    """The members of the configuration."""
    return tuple(member.name for member in snapshot.replica_set.members if member.configured)


def list_primary(snapshot: Snapshot) -> tuple[str, ...]:
    """The Primary, if there is one."""
    primary = snapshot.replica_set.primary
    return (primary.name,) if primary else ()


def list_secondaries(snapshot: Snapshot) -> tuple[str, ...]:
    """Every member that is not the Primary."""
    return tuple(name for name in list_member_names(snapshot) if name not in list_primary(snapshot))


def find_member(snapshot: Snapshot, name: str) -> Member:
    """The configured member with this name or address. Raises PlanError with the closest name."""
    member = snapshot.find_member(name)
    if member is None or not member.configured:
        raise PlanError.from_unknown_name("member", name, list_member_names(snapshot))
    return member


def get_member_configs(snapshot: Snapshot) -> MemberConfigs:
    """The current configuration."""
    return list_member_configs(snapshot.replica_set)


def make_state_fingerprint(snapshot: Snapshot) -> tuple[tuple[str, str], ...]:
    """The state that a plan is valid for: Primary, term and configuration, but not the configuration's version."""
    replica_set = snapshot.replica_set
    state = [("Primary", replica_set.primary.name if replica_set.primary else "none"), ("term", str(replica_set.term))]
    for member in get_member_configs(snapshot):
        settings = (f"votes {member.votes} priority {member.priority:g}", *member.options)
        state.append((f"{member.address} in the configuration", " ".join(settings)))
    return tuple(state)


def make_reconfig_step(
    description: str,
    expected: str,
    before: MemberConfigs,
    after: MemberConfigs,
    *,
    term: int | None = None,
    proof: Proof | None = None,
) -> Step:
    """The step that changes the configuration; its rollback restores only the changed members."""
    changed = list_changed_addresses(before, after)
    return Step(
        description=description,
        op=Reconfigure(before, after, term),
        proof=proof or HasReplicaSetConfig(expected, after),
        undo=Reconfigure(after, before, best_effort=True),
        undo_note=f"restore the previous configuration of {join_names(changed)}",
        undo_proof=HasReplicaSetConfig(
            f"previous configuration of {join_names(changed)}", before, compared_addresses=changed
        ),
        timeout_s=RECONFIGURE_TIMEOUT_S,
    )


def make_priority_step(description: str, snapshot: Snapshot, member: Member, priority: float) -> Step:
    """The step that gives one member another priority, in the current term."""
    before = get_member_configs(snapshot)
    after = replace_member_config(before, member.address, priority=priority)
    expected = f"{member.name} has priority {priority:g}"
    return make_reconfig_step(description, expected, before, after, term=snapshot.replica_set.term)


def replace_member_config(before: MemberConfigs, address: str, **values: float) -> MemberConfigs:
    """The same configuration with other `votes` or another `priority` for one member."""
    return tuple(replace(member, **values) if member.address == address else member for member in before)


def check_reconfig(replica_set: ReplicaSet, after: MemberConfigs | None = None) -> tuple[Check, ...]:
    """The checks before the configuration is changed; `after` is given if its votes may change."""
    return (
        check_primary(replica_set),
        check_operator_privileges(replica_set),
        *check_reconfig_permission(replica_set),
        check_quorum(replica_set),
        *check_backup_lock(replica_set.primary),
        check_config_versions(replica_set),
        *(() if after is None else check_write_concern(replica_set, after)),
    )


def check_write_concern(replica_set: ReplicaSet, after: MemberConfigs, *, forced: bool = False) -> tuple[Check, ...]:
    """A failed check if the change would alter the implicit default write concern, which MongoDB refuses."""
    changed = find_write_concern_change(replica_set, after, forced=forced)
    if changed is None:
        return ()
    unknown = "" if replica_set.write_concern else "; whether an administrator has set one is unknown"
    value = f"would change from {changed[0]} to {changed[1]}, which MongoDB refuses{unknown}"
    fix = f"set it first: {SET_WRITE_CONCERN_COMMAND}"
    if forced:  # setting a default needs a Primary, which this replica set does not have
        fix = "restart a lost member, or start an empty mongod at its address"
    return (Check(name="implicit default write concern", ok=False, actual=value, expected="unchanged", fix=fix),)


def check_election_possible(after: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if broken links keep every member of a new configuration from being elected."""
    split = describe_network_partition(after)
    if not split:
        return ()
    limit = "an electable member reaches a majority"
    fix = "repair the network first"
    return (Check(name="network between the remaining members", ok=False, actual=split, expected=limit, fix=fix),)


def check_operator_privileges(replica_set: ReplicaSet) -> Check:
    """Check that this console may change the replica set. Without access control it needs no user for that."""
    labels = {True: "yes", False: "no", None: "unknown"}
    no_auth = replica_set.has_access_control is False
    return Check(
        name="permission to change the replica set",
        ok=replica_set.has_operator_privileges is True,
        actual=labels[replica_set.has_operator_privileges] + (", access control is off" if no_auth else ""),
        expected="yes" if no_auth else "yes, through a [replica_set.operator] user as `config roles` prints it",
        fix=PERMISSION_FIX if replica_set.has_operator_privileges is False else suggest_set_fix(replica_set),
        unread_cause=ReasonCode.NOT_READ if replica_set.has_operator_privileges is None else None,
    )


def check_reconfig_permission(replica_set: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if the operator's user may change the state of members, but not the configuration."""
    if replica_set.can_reconfigure or not replica_set.has_operator_privileges:
        return ()
    return (
        Check(name="permission to change the configuration", ok=False, actual="no", expected="yes", fix=PERMISSION_FIX),
    )


def check_voter_count_is_odd(before: int, after: int) -> Check:
    """A warning for an even number of voters, which tolerates no more failures than one voter less."""
    return Check(
        name="number of voters afterwards",
        ok=after % 2 == 1,
        actual=Abridged(
            f"{after}, {describe_quorum(after)}; now {before}, {describe_quorum(before)}",
            f"{after}, no safer than {after - 1}",
        ),
        expected=Abridged("odd, as an even number tolerates no more failures than one less"),
        is_warning_only=True,
    )


def describe_quorum(voters: int) -> str:
    """Return a text such as `majority 3, tolerates 1`."""
    majority = voters // 2 + 1
    return f"majority {majority}, tolerates {max(0, voters - majority)}"


def list_even_voter_risks(voters: int) -> tuple[Risk, ...]:
    """The risk of an even number of voters. The short form of a plan omits it, because a check has the warning."""
    text = Abridged(f"{voters} voters is an even number: {describe_quorum(voters)}")
    return () if voters % 2 else (Risk(RiskKind.WEAKNESS, text),)


def check_quorum(replica_set: ReplicaSet) -> Check:
    """Check that a majority of votes is up, as elections and reconfigurations need it."""
    votes = sum(m.voting and m.up and is_fresh(m.age_s) for m in replica_set.members)
    return Check(
        name="votes up",
        ok=replica_set.majority > 0 and votes >= replica_set.majority,
        actual=f"{votes} of {replica_set.votes}, seen within {MAX_OBSERVATION_AGE_S:g} s",
        expected=f"at least {replica_set.majority}",
        fix=suggest_set_fix(replica_set),
    )


def check_config_versions(replica_set: ReplicaSet) -> Check:
    versions = {m.name: m.config_version for m in replica_set.members if m.configured and m.health is Health.UP}
    outdated = {name: version for name, version in versions.items() if version != replica_set.config_version}
    return Check(
        name="configuration version of the members",
        ok=bool(versions) and not outdated,
        actual=", ".join(f"{version} on {name}" for name, version in outdated.items())
        or f"{replica_set.config_version} on {pluralize(len(versions), 'member')}",
        expected=f"{replica_set.config_version} on every member that answers",
        fix=suggest_set_fix(replica_set, otherwise="wait until every member has the new configuration"),
    )
