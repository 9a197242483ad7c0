"""Findings on who may read and change the data."""

from collections.abc import Iterator

from console.cluster.finding import Rank, diagnosis, warning
from console.cluster.snapshot import Finding, Snapshot

SECTION = "Replica set"


@diagnosis(
    "no-access-control",
    warning=Rank.RISK + 80,
    step="create users, then require a login",
    advice="create users, then restart each member with `security.keyFile` and `security.transitionToAuth`, and "
    "again without `security.transitionToAuth`",
)
def no_access_control(snapshot: Snapshot) -> Iterator[Finding]:
    """Anyone who can connect can read and change all data."""
    replica_set = snapshot.replica_set
    if replica_set.access_control is False:
        name = replica_set.title
        says = (
            f"{name} has no access control: anyone who can connect to a member can read and change all data. "
            "Create the users that administrators and applications need. Then restart each member with "
            "`security.keyFile` and `security.transitionToAuth`, and again without `security.transitionToAuth`."
        )
        yield warning(name, says)
