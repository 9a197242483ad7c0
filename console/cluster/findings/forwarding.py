"""The finding on a hardened sshd that hides nodes from this console. That is no fault of those nodes."""

from collections.abc import Iterator

from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.cluster.findings.finding import FindingRank, make_critical, make_warning, register_diagnosis
from console.cluster.snapshot import AppServer, Balancer, Finding, Member, Probe, Snapshot

DOCS_SECTION_TITLE = "This console"
MAX_LISTED_NAMES = 8


@register_diagnosis(
    "forwarding-forbidden",
    title="sshd forbids the forwarding that this console needs",
    critical=FindingRank.OUTAGE + 3,
    warning=FindingRank.CONSOLE_IMPAIRED + 1,
    step="set `relay = true` in [shell]",
)
def detect_forbidden_forwarding(snapshot: Snapshot) -> Iterator[Finding]:
    """sshd forbids forwarding, so the console cannot reach some services. Critical if a whole tier is hidden."""
    tiers = snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members, snapshot.probes
    if names := [part.name for tier in tiers for part in tier if _is_forbidden(part)]:
        hidden = f"{len(names)} services" if names[MAX_LISTED_NAMES:] else join_names(names)
        hides_tier = any(is_hidden_by_sshd(name, snapshot) for name in (snapshot.cluster, snapshot.replica_set.title))
        make = make_critical if hides_tier else make_warning
        yield make(snapshot.cluster, f"sshd forbids forwarding, so this console cannot see {hidden}.")


def is_hidden_by_sshd(subject: str, snapshot: Snapshot) -> bool:
    """Whether sshd forbids the forwarding to a node, or to all nodes of a tier.

    Findings about all servers have the cluster as their subject.
    """
    parts: list[AppServer | Balancer | Member | None]
    if subject == snapshot.replica_set.title:
        parts = [*snapshot.replica_set.members]
    elif subject == snapshot.cluster:
        parts = [*snapshot.app_servers]
    else:
        parts = [snapshot.find_app_server(subject), snapshot.find_balancer(subject), snapshot.find_member(subject)]
    return any(parts) and all(_is_forbidden(part) for part in parts if part)


def _is_forbidden(part: AppServer | Balancer | Member | Probe) -> bool:
    return bool(part.reason) and part.reason.code is ReasonCode.FORWARDING_FORBIDDEN
