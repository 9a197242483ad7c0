"""Findings on replication from the Primary to the other members."""

from collections.abc import Iterator

from console.cluster.analysis.reachability import describe_broken_links, describe_network_partition
from console.cluster.analysis.redundancy import measure_quorum
from console.cluster.analysis.write_concern import explain_unmet_concern
from console.cluster.diagnoses.finding import FindingRank, NextStep, make_critical, make_warning, register_diagnosis
from console.cluster.diagnoses.steps import suggest_releasing_backup_lock, suggest_starting_any_node
from console.cluster.snapshot import Finding, Snapshot

DOCS_SECTION_TITLE = "Replica set"


def _suggest_restoring_member(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start a stopped member with data, or unlock a locked one."""
    members = [member for member in snapshot.replica_set.members if member.configured and member.data_bearing]
    unlock = (suggest_releasing_backup_lock(member.name) for member in members if member.backup_lock)
    return suggest_starting_any_node(snapshot, [member.name for member in members if not member.up]) or next(
        unlock, None
    )


@register_diagnosis(
    "write-concern-unmet",
    critical=FindingRank.OUTAGE + 35,
    step="repair the missing members, or lower the default write concern",
    preferred_steps=(_suggest_restoring_member,),
    advice="start, unlock or reconnect the missing members, or lower the default with `setDefaultRWConcern`",
)
def detect_unmet_write_concern(snapshot: Snapshot) -> Iterator[Finding]:
    """Too few members can acknowledge writes with the default write concern."""
    replica_set, primary = snapshot.replica_set, snapshot.replica_set.primary
    # A locked Primary and a lost majority have findings of their own.
    if primary is None or primary.backup_lock or replica_set.voters_up < replica_set.majority:
        return
    if reason := explain_unmet_concern(replica_set):
        yield make_critical(replica_set.title, f"Writes are not acknowledged: {reason}.")


@register_diagnosis(
    "members-cut-off",
    critical=FindingRank.OUTAGE + 15,
    warning=FindingRank.REDUNDANCY + 45,
    step="check the network and the firewall between the members",
    advice="check network, firewall, name resolution and key file of both members",
)
def detect_broken_links(snapshot: Snapshot) -> Iterator[Finding]:
    """Two members run, but heartbeats between them fail; critical if no Primary can be elected."""
    for (source, _), phrase in describe_broken_links(snapshot.replica_set).items():
        quorum = measure_quorum(snapshot.replica_set)
        message = f"{phrase}, although both are running."
        if quorum.votes_up >= quorum.majority and describe_network_partition(snapshot.replica_set):
            yield make_critical(source, f"{message} No Primary can be elected.")
        elif quorum.has_primary and quorum.can_write and not quorum.tolerated_losses:
            yield make_warning(source, f"{message} The loss of one member can stop writes.")
        else:
            yield make_warning(source, message)
