"""The tests on which the rows of "if it fails now" rest: of standbys, paths to the members, and connection strings."""

from collections.abc import Iterator

from console.base.values.text import join_names
from console.cluster.readiness.results import NOT_TESTED_YET, ReadinessTest, make_test
from console.cluster.replication.database_access import (
    find_access_inspection,
    find_only_member,
    list_broken_paths,
    list_visible_members,
)
from console.cluster.routing.virtual_addresses import find_failover_status, suggest_ending_silence
from console.cluster.snapshot import ReplicaSet, Snapshot
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.inspection import Verification

FAILOVER_FIX_BY_CODE = {
    "failover-unavailable": "start it, or repair the interfaces and scripts that it tracks",
    "failover-check-failing": "run that check on its host, and correct it",
    "failover-misconfigured": "correct the failover configuration",
}
STANDBY_CODE = "standby-failing"


def list_takeover_tests(snapshot: Snapshot, node: str) -> Iterator[ReadinessTest]:
    if host := find_failover_status(snapshot, node):
        yield from _test_failover(snapshot, host)
        if not host.held_addresses:
            age_s = host.standby_result.age_s if host.standby_result else None
            yield make_test(snapshot, "standby", STANDBY_CODE, node, _verify_standby(host), age_s)
    if snapshot.find_app_server(node) and snapshot.replica_set.members:
        yield from _test_database_access(snapshot, node)


def _test_failover(snapshot: Snapshot, host: FailoverStatus) -> Iterator[ReadinessTest]:
    """Yield the tests of a host's failover, from the findings.

    Those about an address are listed once, with its holder.
    """
    subjects = (host.node, *host.held_addresses)
    faults = [each for each in snapshot.findings if each.code in FAILOVER_FIX_BY_CODE and each.subject in subjects]
    for fault in faults:
        detail = "; ".join(fault.faults) or fault.message.removesuffix(".")
        result = Verification(False, detail, FAILOVER_FIX_BY_CODE[fault.code])
        yield make_test(snapshot, "failover", fault.code, fault.subject, result, host.age_s, faults=fault.faults)
    if not faults:
        is_proved = host.is_known and all(map(host.can_hold_address, host.addresses)) and not host.unchecked_reason
        result = Verification(is_proved or None, f"{host.title}: {host.unchecked_reason or host.describe()}")
        yield make_test(snapshot, "failover", "", host.node, result, host.age_s)


def _verify_standby(host: FailoverStatus) -> Verification:
    result = host.standby_result
    if result is None:
        return Verification(None, "there is no probe", "add a [[probes]] table with the URL that clients use")
    if result.is_silent:
        return Verification(False, result.fault, suggest_ending_silence(host.node))
    if result.fault:
        return Verification(False, result.fault, f"correct {host.node}, then reload it")
    return Verification(None, result.reason) if result.reason else Verification(True, "it answers the probes")


def _test_database_access(snapshot: Snapshot, server: str) -> Iterator[ReadinessTest]:
    inspection = find_access_inspection(snapshot)
    answers = (inspection and inspection.answer) or ()
    access = next((access for access in answers if access.server == server), None)
    if inspection is None or access is None:
        reason = "this server was not asked" if snapshot.find_reboot_report(server) else NOT_TESTED_YET
        yield make_test(snapshot, "paths to members", "", server, Verification(None, reason))
        return
    broken = tuple(list_broken_paths(access, snapshot.replica_set))
    paths = _verify_paths(access, snapshot.replica_set)
    yield make_test(
        snapshot, "paths to members", "server-cannot-reach-member", server, paths, inspection.age_s, faults=broken
    )
    string = _verify_string(access, snapshot.replica_set)
    yield make_test(
        snapshot, "connection string", "connection-string-one-member", server, string, inspection.age_s, faults=()
    )


def _verify_paths(access: DatabaseAccess, replica_set: ReplicaSet) -> Verification:
    if broken := list_broken_paths(access, replica_set):
        outcome = None if access.is_outside_container else False
        detail = f"{access.server} {' and '.join(broken)}"
        return Verification(outcome, detail, "correct DNS, /etc/hosts or the firewall")
    if access.paths_problem:
        return Verification(None, access.paths_problem)
    if untested := [
        member.name for member in list_visible_members(replica_set) if not access.find_path(member.address)
    ]:
        return Verification(None, f"it was not asked for its path to {join_names(untested)}")
    return Verification(True, "it reaches every running member")


def _verify_string(access: DatabaseAccess, replica_set: ReplicaSet) -> Verification:
    if member := find_only_member(access, replica_set):
        return Verification(False, f"it names only {member.name}", "add all members and the name of the set to it")
    if access.strings_problem or not access.strings:
        return Verification(None, access.strings_problem or "none was found in the files of [application]")
    return Verification(True, "it does not depend on a single member")
