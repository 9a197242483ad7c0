"""The sentences for the numbers of an impact."""

from collections.abc import Iterator

from console.base.values.duration import format_rounded_duration
from console.base.values.text import format_count_with_verb, inflect, pluralize
from console.cluster.fault_tolerance.capacity import PeakLoad
from console.cluster.fault_tolerance.site_numbers import Redundancy
from console.cluster.replication.quorum import Quorum
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.traffic import MIN_PEAK_WINDOW_S


def describe_servers(after: Redundancy) -> str:
    backup_count = after.backup_server_count
    backups = inflect(backup_count, "a backup", f"{backup_count} backups")
    total = f"{after.non_backup_server_count} application servers"
    where = f" in {after.weakest_backend}" if after.weakest_backend else ""
    if not after.servers_up:
        left = f"only {backups} would be left" if backup_count else "service stops"
        none = inflect(after.non_backup_server_count, "no application server", f"none of {total}")
        return f"{none} stays in service{where}: {left}"
    left = f"{after.servers_up} of {total}" + (f" and {backups}" if backup_count else "")
    verb = inflect(after.servers_up + backup_count, "stays", "stay")
    reserve = describe_overload(after.peak_load) or _describe_tolerance(after.spare_server_count)
    return f"{left} {verb} in service{where}; {reserve}"


def describe_overload(peak: PeakLoad) -> str | None:
    """Return the clause that says that the peak does not fit, or None if it fits."""
    if not peak.is_overloaded:
        return None
    return f"the peak of {pluralize(peak.sessions or 0, 'session')} does not fit, so requests would wait or fail"


def describe_members(after: Redundancy) -> str:
    votes = pluralize(after.votes_up, "vote")
    needed = f"{format_count_with_verb(after.majority)} needed"
    if after.votes_up < after.majority:
        return f"{votes} would be up and {needed}: writes stop"
    if not after.electable_count:
        return "no member can become Primary: writes stop"
    if after.data_voters_up < after.write_majority:
        return (
            f"{pluralize(after.data_voters_up, 'member')} could acknowledge a majority write and "
            f"{format_count_with_verb(after.write_majority)} needed: majority writes wait"
        )
    if not after.is_write_concern_met:
        return f"{after.write_concern_description}: writes wait"
    verb = inflect(after.votes_up, "stays", "stay")
    return f"{votes} {verb} up and {needed}; {_describe_tolerance(after.tolerated_losses)}"


def describe_peak(after: Snapshot, then: PeakLoad, further: PeakLoad) -> Iterator[str]:
    load = after.load
    if not then.server:
        return
    window = format_rounded_duration(load.window_s) + (" only" if load.window_s < MIN_PEAK_WINDOW_S else "")
    if then.requests_per_s is not None:
        more = "" if further.requests_per_s is None else f", {further.requests_per_s:.0f} after one more loss"
        highest = load.max_server_requests_per_s
        seen = f"; highest load seen on one server: {highest:.0f}" if highest else ""
        peak = f"at the peak of {load.peak_requests_per_s:.0f} requests/s (watched for {window})"
        yield f"{peak} one server would get {then.requests_per_s:.0f}{more}{seen}"
    if then.session_limit_usage is not None:
        usage = further.session_limit_usage
        later = "" if usage is None else f", {usage:.0%} after one more loss"
        sessions = pluralize(then.sessions or 0, "session")
        yield f"the peak of {sessions} would fill {then.session_limit_usage:.0%} of one server's limit{later}"
    elif not after.may_count_requests:
        yield "the peak is unknown, because no requests are counted"
    elif then.requests_per_s is None:
        yield f"the peak is unknown: the load balancers were watched for {format_rounded_duration(load.window_s)} only"
    else:
        yield "the servers have no session limit: their capacity is unknown"


def _describe_tolerance(spare: int) -> str:
    numerals = {0: "no", 1: "one"}
    return f"{numerals.get(spare, spare)} more can be lost"


def describe_votes(snapshot: Snapshot, after: Quorum) -> str:
    """What is left of the replica set: its votes, or what else writes need."""
    if not snapshot.replica_set.votes:
        return "the replica set has not been read yet"
    if after.votes_up >= after.majority and after.data_voters_up < after.write_majority:
        members = pluralize(after.data_voters_up, "member")
        return f"{members} can acknowledge a majority write, {after.write_majority} needed"
    if after.is_majority_met and not after.is_write_concern_met:
        return after.write_concern_description
    if after.votes_up >= after.majority and not after.electable_count:
        return "no member can become Primary"
    return f"{after.votes_up} of {snapshot.replica_set.votes} votes, {after.majority} needed"
