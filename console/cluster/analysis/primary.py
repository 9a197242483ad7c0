"""Why the Primary of the replica set is unknown."""

from console.cluster.base.reason import ReasonCode, classify
from console.cluster.snapshot import Health, ReplicaSet
from console.cluster.text import form, join_names


def votes_up(replica_set: ReplicaSet) -> str:
    """`1 of 3 votes is up`."""
    up = replica_set.voters_up
    return f"{up} of {replica_set.votes} votes {form(up, 'is', 'are')} up"


def refused_login(replica_set: ReplicaSet) -> str:
    """Why no lost member can be read, if each refuses the login in the cluster file; otherwise empty."""
    reasons = [member.reason for member in replica_set.members if member.health is not Health.UP]
    codes = {classify(reason).code for reason in reasons}
    return reasons[0] if codes and codes <= {ReasonCode.LOGIN_REQUIRED, ReasonCode.LOGIN_REFUSED} else ""


def why_unknown(replica_set: ReplicaSet) -> str:
    """Why it is unknown whether there is a Primary."""
    if refusal := refused_login(replica_set):
        return refusal
    if not replica_set.known or not replica_set.members:
        return "the replica set's configuration has not been read yet"
    if not replica_set.votes:
        return "no member has a replica set configuration; `rs.initiate()` creates it"
    names = {member.address: member.name for member in replica_set.members}
    answering = {member.name: member for member in replica_set.members if member.health is Health.UP}
    silent = [member.name for member in replica_set.members if member.voting and member.name not in answering]
    if not silent:
        return votes_up(replica_set)
    named = {
        m.name: names.get(m.believes_primary, m.believes_primary) for m in answering.values() if m.believes_primary
    }
    elsewhere = {who: primary for who, primary in named.items() if primary not in answering}
    says = f"no answer from {join_names(silent)}"
    return f"{says}; according to {join_names(elsewhere)} it is {join_names(elsewhere.values())}" if elsewhere else says
