"""The tests of "after a reboot"."""

from collections.abc import Iterator

from console.cluster.readiness.results import (
    AUTOSTART_CODE,
    MOUNT_CODE,
    NOT_TESTED_YET,
    START_CODE,
    ReadinessTest,
    Result,
    make_test,
)
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.services import is_shut_down

HOST_TEST = "host"
UPDATES_TEST = "updates"
NAME_AND_CODE_BY_FIELD = {
    "autostart": ("start at boot", AUTOSTART_CODE),
    "configuration": ("configuration", START_CODE),
    "prerequisites": ("prerequisites", START_CODE),
    "certificate": ("certificate", START_CODE),
    "failover_configuration": ("failover file", START_CODE),
    "data_mount": ("data mount", MOUNT_CODE),
    "mounts": ("mounts", MOUNT_CODE),
    "updates": (UPDATES_TEST, START_CODE),
}
"""The name of the test and the code of its finding, for each result in a `RebootReport`."""
FAULT_KIND_BY_FIELD = {
    "configuration": "configuration error",
    "prerequisites": "a prerequisite is missing",
    "certificate": "certificate error",
    "failover_configuration": "configuration error",
    "data_mount": "its data would not be mounted",
    "mounts": "a mount or folder would be missing",
    "updates": "its next kernel is unsuitable",
}


def name_fault(test: ReadinessTest) -> str:
    """The program and the kind of fault, such as `nginx configuration error`; empty if the test has no such kind."""
    kinds = (kind for field, kind in FAULT_KIND_BY_FIELD.items() if NAME_AND_CODE_BY_FIELD[field][0] == test.name)
    return f"{test.program} {next(kinds, '')}".strip()


def applies_to_lab(test: ReadinessTest) -> bool:
    """Whether a lab shows this test: it was made, or says that the host has not answered."""
    return test.result is not Result.NOT_CHECKED or test.name == HOST_TEST


def list_reboot_tests(snapshot: Snapshot, node: str) -> Iterator[ReadinessTest]:
    report = snapshot.find_reboot_report(node)
    if report is None:
        reason = NOT_TESTED_YET if snapshot.find_node(node) else "it has no [[nodes]] table in the cluster file"
        yield make_test(snapshot, HOST_TEST, "", node, Verification(None, reason))
        return
    if report.problem:
        yield make_test(snapshot, HOST_TEST, "", node, Verification(None, report.problem))
    age_s = max(0.0, (snapshot.at - report.tested_at).total_seconds())
    for field, result in report.results.items():
        yield make_test(snapshot, *NAME_AND_CODE_BY_FIELD[field], node, result, age_s)
    yield from _test_failover_autostart(snapshot, node)


def _test_failover_autostart(snapshot: Snapshot, node: str) -> Iterator[ReadinessTest]:
    """Yield the test that the failover program starts at boot, unless an operator has stopped it.

    `stop` disables the program on purpose, also before it shuts a virtual machine down, so a boot brings no clients.
    """
    host = find_failover_status(snapshot, node)
    if host is None or not host.addresses or host.is_stopped_and_disabled:
        return
    if not host.is_known and any(n.name == node and is_shut_down(snapshot.nodes, n) for n in snapshot.nodes):
        return
    if not host.is_known:
        result = Verification(None, host.reason)
    elif host.starts_at_boot:
        result = Verification(True, f"{host.title} starts at boot")
    else:
        result = Verification(False, f"{host.title} does not start at boot", host.boot_fix)
    subject = host.addresses[0] if result.is_passed is False else node  # as in its finding
    yield make_test(snapshot, "failover at boot", "failover-misconfigured", subject, result, host.age_s)
