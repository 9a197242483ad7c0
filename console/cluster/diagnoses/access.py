"""Findings on who may read and change the data."""

from collections.abc import Iterator

from console.cluster.diagnoses.finding import FindingRank, make_info, make_warning, register_diagnosis
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.text import join_names

DOCS_SECTION_TITLE = "Replica set"


@register_diagnosis(
    "no-access-control",
    warning=FindingRank.FUTURE_RISK + 80,
    step="create users, then require a login",
    advice="create users, then restart each member with `security.keyFile` and `security.transitionToAuth`, and "
    "again without `security.transitionToAuth`",
)
def detect_no_access_control(snapshot: Snapshot) -> Iterator[Finding]:
    """Anyone who can connect can read and change all data."""
    replica_set = snapshot.replica_set
    if replica_set.has_access_control is False:
        name = replica_set.title
        message = (
            f"{name} has no access control: anyone who can connect to a member can read and change all data. "
            "Create the users that administrators and applications need. Then restart each member with "
            "`security.keyFile` and `security.transitionToAuth`, and again without `security.transitionToAuth`."
        )
        yield make_warning(name, message)


@register_diagnosis(
    "not-measured",
    info=FindingRank.NOTICE + 110,
    step="grant the missing privilege",
    advice="run the command that the finding shows, or those that `watchkeeper config roles` prints",
)
def detect_missing_privileges(snapshot: Snapshot) -> Iterator[Finding]:
    """A database user lacks a privilege, so something is not measured; everything else works."""
    replica_set, messages = snapshot.replica_set, []
    if missing := [entry for member in replica_set.members for entry in member.missing_privileges]:
        messages.append(
            f"Not measured, because the monitoring user lacks a privilege: {join_names(e.subject for e in missing)}. "
            f"On the Primary, run {join_names(f'`{entry.grant_command}`' for entry in missing)}."
        )
    if (probe := replica_set.facts.write_probe) and probe.refusal_reason:
        messages.append(f"The write probe cannot run: {probe.refusal_reason}.")
    if messages:
        yield make_info(replica_set.title, " ".join(messages))
