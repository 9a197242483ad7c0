"""Findings on holds (servers out of service on purpose) and on approvals between operators."""

from collections.abc import Iterator

from console.cluster.base.times import format_time
from console.cluster.diagnoses.finding import Rank, critical, diagnosis, info, warning
from console.cluster.diagnoses.pools import places
from console.cluster.snapshot import Admin, Finding, Snapshot

SECTION = "Operators"


@diagnosis(
    "hold-expired",
    warning=Rank.REDUNDANCY + 150,
    advice="`ready SERVER`, or extend it with `drain SERVER --until …`",
)
def hold_expired(snapshot: Snapshot) -> Iterator[Finding]:
    """A server should be back in service, according to `--until`."""
    for hold in snapshot.holds:
        if hold.until is not None and hold.until <= snapshot.at:
            says = (
                f"{hold.target} should be ready by now ({hold.describe(snapshot.at)}). "
                f"Run `ready {hold.target}`, or extend it: `{hold.admin} {hold.target} --until 2h`."
            )
            yield warning(hold.target, says, f"ready {hold.target}")


@diagnosis(
    "hold-not-kept",
    critical=Rank.DATA + 40,
    warning=Rank.DATA + 40,
    advice="repeat `maint` or `drain`, or `ready` to end it",
)
def hold_not_kept(snapshot: Snapshot) -> Iterator[Finding]:
    """A server takes traffic although an operator took it out; critical for maintenance."""
    if snapshot.lease is not None:
        return  # a change is running: the hold is updated after the state
    for hold in snapshot.holds:
        server = snapshot.app_server(hold.target)
        entries = server.pools if server else ()
        # drain-lost reports what a reload reset while this console was running.
        taking = [e for e in entries if e.known and e.admin is Admin.READY and not e.lost]
        if taking:
            says = (
                f"{hold.target} is ready in {places(taking)}, despite its hold ({hold.describe(snapshot.at)}). Run "
                f"`{hold.admin} {hold.target}` to take it out of service again, "
                f"or `ready {hold.target}` to end the hold."
            )
            finding = critical if hold.admin is Admin.MAINT else warning
            yield finding(hold.target, says, f"{hold.admin} {hold.target}")


@diagnosis(
    "approval-wanted",
    info=Rank.WAITING + 10,
    step="run `watchkeeper runbook approve {subject}`",
    advice="`watchkeeper runbook approve RUN`",
)
def approval_wanted(snapshot: Snapshot) -> Iterator[Finding]:
    """A runbook waits for another operator."""
    for one in snapshot.approvals:
        if one.agreed is None:
            since = format_time(one.since, "minutes")
            asks = f"{one.owner} has been waiting for another operator's approval since {since}"
            says = f"{asks}: {one.says} ({one.reason}). To approve, run `watchkeeper runbook approve {one.run}`."
            yield info(one.run, says)
