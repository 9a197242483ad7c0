"""Why the Primary of the replica set is unknown."""

from console.base.values.reason import ReasonCode
from console.base.values.text import inflect, join_names
from console.cluster.snapshot import Health, ReplicaSet


def describe_available_votes(replica_set: ReplicaSet) -> str:
    """Return a text such as `1 of 3 votes is up`."""
    up = replica_set.voters_up
    return f"{up} of {replica_set.votes} votes {inflect(up, 'is', 'are')} up"


def find_login_refusal(replica_set: ReplicaSet) -> str | None:
    """Why no lost member can be read, if each refuses the login in the cluster file; otherwise None."""
    reasons = [member.reason for member in replica_set.members if member.health is not Health.UP]
    codes = {reason.code for reason in reasons}
    return reasons[0] if codes and codes <= {ReasonCode.LOGIN_REQUIRED, ReasonCode.LOGIN_REFUSED} else None


def explain_unknown_primary(replica_set: ReplicaSet) -> str:
    """Why it is unknown whether there is a Primary."""
    if refusal := find_login_refusal(replica_set):
        return refusal
    if not replica_set.is_known or not replica_set.members:
        return "the replica set's configuration has not been read yet"
    if not replica_set.votes:
        return "no member has a replica set configuration; `rs.initiate()` creates it"
    names = {member.address: member.name for member in replica_set.members}
    answering = {member.name: member for member in replica_set.members if member.health is Health.UP}
    silent = [member.name for member in replica_set.members if member.voting and member.name not in answering]
    if not silent:
        return describe_available_votes(replica_set)
    reported = {
        m.name: names.get(m.believes_primary, m.believes_primary) for m in answering.values() if m.believes_primary
    }
    elsewhere = {name: primary for name, primary in reported.items() if primary not in answering}
    text = f"no answer from {join_names(silent)}"
    return f"{text}; according to {join_names(elsewhere)} it is {join_names(elsewhere.values())}" if elsewhere else text
