"""Findings on this console itself."""

from collections.abc import Iterator
from pathlib import Path

from console.cluster.finding import Rank, Scope, critical, diagnosis, listed, warning
from console.cluster.fresh import awaited
from console.cluster.snapshot import AppServer, Balancer, Finding, Health, Member, Snapshot

SECTION = "This console"


@diagnosis(
    "not-read",
    critical=Rank.OUTAGE + 70,
    step="read again, then test the connections",
    advice="run the command again; then `watchkeeper config test`",
    scope=Scope.CALLER,
)
def unread(snapshot: Snapshot) -> Iterator[Finding]:
    """Only in `check`: a part of the cluster could not be read in time."""
    replica_set = snapshot.replica_set
    rows: list[AppServer | Balancer | Member] = [*snapshot.app_servers, *snapshot.balancers, *replica_set.members]
    names = [row.name for row in rows if awaited(row)]
    if not replica_set.known and any(member.health is Health.UP for member in replica_set.members):
        names.append(snapshot.replica_set.title)
    if not names:
        return
    says = f"The state of {listed(names)} is unknown: there was no time to read it. Repeat the command."
    yield critical(snapshot.cluster, says)


@diagnosis(
    "cluster-file-changed",
    warning=Rank.CONSOLE + 20,
    step="restart this console",
    advice="restart the console to use the new version",
    scope=Scope.CALLER,
)
def cluster_file_changed(cluster: str, path: Path) -> Iterator[Finding]:
    """The cluster file was edited while this console was running."""
    yield warning(cluster, f"{path} has changed. This console uses the former version until it is restarted.")


@diagnosis(
    "journal-copy-behind",
    warning=Rank.CONSOLE + 10,
    step="check the receiver of {subject}",
    advice="check its receiver; it catches up by itself",
    scope=Scope.CALLER,
)
def journal_copy_behind(copy: str, state: str) -> Iterator[Finding]:
    """A copy of the journal lacks records."""
    yield warning(copy, f"{state}.")


@diagnosis(
    "journal-forked",
    critical=Rank.DATA + 50,
    step="run `watchkeeper journal verify --copies`",
    advice="`watchkeeper journal verify --copies`; investigate",
    scope=Scope.CALLER,
)
def journal_forked(copy: str, state: str) -> Iterator[Finding]:
    """A copy has a different record with the same number: one of the two was changed."""
    yield critical(copy, f"{state}.")
