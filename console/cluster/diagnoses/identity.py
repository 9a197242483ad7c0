"""Findings on nodes that cannot be identified, and on members with a wrong name in the configuration."""

from collections.abc import Iterator

from console.cluster.diagnoses.finding import FindingRank, make_warning, register_diagnosis
from console.cluster.snapshot import Finding, MemberState, Snapshot

DOCS_SECTION_TITLE = "Nodes"


@register_diagnosis(
    "node-unclear",
    warning=FindingRank.CONSOLE_IMPAIRED + 30,
    step="correct the address or names of {subject} in the cluster file",
    advice="correct `address` and `port` in the cluster file, or add the names it has there as `also`",
)
def detect_unidentified_node(snapshot: Snapshot) -> Iterator[Finding]:
    """It could be several members or pool servers, or another server has the same address and port.

    Changes to it are refused.
    """
    for node in snapshot.nodes:
        if node.identity_problem and (snapshot.replica_set.is_known or "member" not in node.roles):
            message = f"{node.name} cannot be identified, so changes to it are refused: {node.identity_problem}."
            yield make_warning(node.name, message)


@register_diagnosis(
    "member-name-wrong",
    warning=FindingRank.CONSOLE_IMPAIRED + 40,
    step="correct the address of {subject} in DNS",
    advice="correct DNS or `/etc/hosts` on the members, or its `host` in the configuration",
)
def detect_wrong_member_name(snapshot: Snapshot) -> Iterator[Finding]:
    """Its name in the configuration does not resolve to it."""
    for member in snapshot.replica_set.members:
        if member.configured and member.state is MemberState.REMOVED and snapshot.replica_set.is_known:
            message = (
                f"{member.name} is {member.address} in the replica set's configuration, but that name does not resolve "
                "to it. Correct DNS or /etc/hosts on the members, or `host` in the configuration."
            )
            yield make_warning(member.name, message)
