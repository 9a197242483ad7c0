"""remove-member: remove a member from the replica set; it keeps its data."""

from collections.abc import Mapping

from console.change.members import configuration as members
from console.change.members.configuration_proofs import Outside
from console.change.model.action import Action, Value, reverse_with
from console.change.model.plan import Check, Plan
from console.cluster.analysis.candidates import caught_up, list_electable
from console.cluster.analysis.whatif import impact, member_removed, standing
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Reconfigures


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One reconfiguration; the rollback adds the member again with its previous settings."""
    member, before = members.find(snapshot, target), members.lines(snapshot)
    after = tuple(line for line in before if line.address != member.address)
    then = member_removed(snapshot, member.name)
    votes = then.replica_set.votes
    weighed = impact(snapshot, then, tier="replica_set")
    return Plan(
        title=f"Remove {member.name} from the replica set",
        checks=(
            _not_primary_check(snapshot, member),
            *members.changing_checks(snapshot.replica_set, after),
            *_what_is_left(members.with_old_data_unknown(then), member, snapshot.replica_set.primary),
            *((members.voters_check(snapshot.replica_set.votes, votes),) if member.voting else ()),
        ),
        steps=(
            members.reconfigured(
                f"remove {member.name} ({member.address})",
                "",
                before,
                after,
                term=snapshot.replica_set.term,
                proof=Outside(member.name, member.address, after),
            ),
        ),
        impact=members.with_even_warning(weighed, votes) if member.voting else weighed,
        fingerprint=members.fingerprint(snapshot),
        notes=(
            *([f"{member.name} keeps running with its data but no longer serves clients."] if member.up else ()),
            f"Clients with {member.name} in their connection string use the other members; remove it there too.",
        ),
    )


def _not_primary_check(snapshot: Snapshot, member: Member) -> Check:
    is_primary = member is snapshot.replica_set.primary or member.writable
    return Check(
        says=f"state of {member.name}",
        ok=not is_primary,
        value="PRIMARY" if is_primary else str(member.state),
        limit="not PRIMARY",
        fix=f"run `step-down {member.name}` first" if is_primary else "",
    )


def _what_is_left(then: Snapshot, member: Member, primary: Member | None) -> tuple[Check, ...]:
    left, current = standing(then), primary.name if primary else ""
    others = [m.name for m in list_electable(then.replica_set) if m.name != current]
    return (
        Check(
            says=f"votes up without {member.name}",
            ok=left.votes_up >= left.majority,
            value=f"{left.votes_up} of {then.replica_set.votes}",
            limit=f"at least {left.majority}",
        ),
        Check(
            says=f"voting members with data up without {member.name}",
            ok=left.copies_up >= left.write_majority,
            value=str(left.copies_up),
            limit=f"at least {left.write_majority}",
        ),
        *members.check_default_without(member, then.replica_set),
        *members.check_election(then.replica_set),
        Check(
            says="other members that can become Primary",
            ok=bool(others) or not caught_up(member),
            value=", ".join(others) or "none",
            limit=f"at least 1, unless {member.name} cannot become Primary either",
        ),
    )


ACTION = Action(
    name="remove-member",
    does="Remove a member from the replica set",
    tier="replica_set",
    effect=Effect.REMOVE,
    draft=plan,
    reverse=reverse_with("add-secondary"),
    capabilities=(Reconfigures,),
    targets=members.secondaries,
    drastic=True,
)
