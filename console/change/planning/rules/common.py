"""The checks of every plan: no other change is running, the target is known, and the replica set is stable."""

from collections.abc import Iterator

from console.base.values.text import clean
from console.change.planning.draft import Draft
from console.change.values.plan import Check
from console.cluster.snapshot import Lease, Snapshot
from console.ports.protocols import Holder

MAX_RECENT_ELECTIONS = 2
"""Elections in the last minute above which no further election is caused."""


def check_cluster_is_calm(draft: Draft) -> Iterator[Check]:
    snapshot = draft.snapshot
    plan = draft.plan
    if snapshot.expired_lease:
        yield check_lease_takeover(snapshot.expired_lease)
    if holder := describe_lease_holder(snapshot):
        yield check_running_change(holder)
    if (node := snapshot.find_node(plan.target)) and node.identity_problem:
        label = f"member or backend server of {node.name}"
        fix = f"correct `address`, `port` or `also` of {node.name} in the cluster file"
        yield Check(name=label, ok=False, actual=node.identity_problem, expected="exactly one", fix=fix)
    if snapshot.lease_error:
        yield Check(name="lease", ok=False, actual=snapshot.lease_error, expected="available", is_warning_only=True)
    if plan.causes_election:
        count = snapshot.replica_set.elections_last_minute
        is_stable = count <= MAX_RECENT_ELECTIONS
        limit = f"at most {MAX_RECENT_ELECTIONS}"
        fix = "wait for a minute; `watchkeeper timeline` lists the elections"
        yield Check(name="elections in the last minute", ok=is_stable, actual=str(count), expected=limit, fix=fix)


def check_lease_takeover(holder: Lease | Holder) -> Check:
    """The warning that a plan takes over the expired lease of an unfinished change."""
    value = f"{clean(holder.says)} by {holder.owner} (run {holder.run}); its expired lease will be taken over"
    name = "unfinished changes"
    return Check(name=name, ok=False, actual=value, expected="none", is_warning_only=True, takes_over_lease=True)


def describe_lease_holder(snapshot: Snapshot) -> str | None:
    """The change of another console that holds the lease; None if there is none."""
    lease = snapshot.lease
    if lease is None or lease.ours:
        return None
    return f"{lease.says} by {lease.owner} (run {lease.run}, {snapshot.lease_expiry_text})"


def check_running_change(holder: str) -> Check:
    """The warning about a running change. That change may have ended when this plan is confirmed."""
    return Check(name="other running changes", ok=False, actual=holder, expected="none", is_warning_only=True)
