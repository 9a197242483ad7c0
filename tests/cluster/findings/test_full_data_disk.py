"""A full data disk is named while its member is down: in the findings, their next steps and the plan of a start."""

import pytest
from msgspec.structs import replace

from console.change.planning.registry import find_action
from console.cluster.merging.nodes import add_data_disk_usage
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Finding, MemberState, Snapshot
from console.cluster.snapshot.disk import DataDiskUsage
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import HostTestResults, Inspection, StartQuestion
from console.cluster.verdict.next_step import suggest_next_step
from tests.change.actions.nodes.stopped_nodes import stopped
from tests.cluster.pictures import calm, with_member, with_node

GIB = 2**30
HALF = DataDiskUsage(path="/var/lib/mongodb", used_bytes=20 * GIB, free_bytes=20 * GIB, inodes=9000, free_inodes=8000)
NO_SPACE = replace(HALF, free_bytes=0)
NO_INODES = replace(HALF, free_inodes=0)


def crash(name: str, snapshot: Snapshot | None = None, **changes: object) -> Snapshot:
    """The other members no longer see it either."""
    return with_member(stopped(name, snapshot, **changes), name, seen_by=())


def diagnose(snapshot: Snapshot) -> dict[str, Finding]:
    snapshot = replace(snapshot, nodes=add_data_disk_usage(snapshot.nodes, snapshot.replica_set.members))
    findings = assess_snapshot(snapshot).findings
    return {finding.code: finding for finding in findings}


@pytest.mark.parametrize(
    ("disk", "can_grow", "text", "step"),
    [
        (NO_SPACE, False, "0 bytes of 20 GiB free", "free disk space on db3, then start it"),
        (NO_SPACE, True, "`resize db3 --disk SIZE`", "resize the disk of db3, then start it"),
        (NO_INODES, False, "0 of 9000 inodes free", "free inodes on db3, then start it"),
    ],
)
def test_it_is_the_cause(disk: DataDiskUsage, can_grow: bool, text: str, step: str) -> None:
    snapshot = crash("db3", data_disk=disk, has_disk_config=can_grow)
    findings = diagnose(snapshot)
    cause = findings["data-disk-full"]
    assert text in cause.message
    assert (suggest_next_step(cause, snapshot).label, findings["member-down"].cause) == (step, cause.key)
    assert "disk-nearly-full" not in findings


def test_otherwise_it_is_nearly_full() -> None:
    running = [with_node(calm(), "db3", data_disk=disk) for disk in (NO_SPACE, NO_INODES)]
    for findings in map(diagnose, (*running, crash("db3", data_disk=replace(HALF, free_bytes=GIB)))):
        assert findings["disk-nearly-full"].message.startswith("The data disk of db3")
        assert "data-disk-full" not in findings


def test_the_host_replaces_what_the_member_last_reported() -> None:
    snapshot = with_member(crash("db3", data_disk=HALF), "db3", disk_bytes=GIB, disk_used_bytes=GIB)
    assert not {"disk-nearly-full", "data-disk-full"} & set(diagnose(snapshot))


@pytest.mark.parametrize(
    ("disk", "is_passed", "is_refused"),
    [
        (HALF, True, False),
        (replace(HALF, inodes=0, free_inodes=0), True, False),
        (replace(HALF, free_bytes=GIB // 10), False, False),
        (NO_SPACE, False, True),
        (NO_INODES, False, True),
    ],
)
def test_the_plan_of_a_start(disk: DataDiskUsage, is_passed: bool, is_refused: bool) -> None:
    action = find_action("start")
    plan = action.make_plan(crash("db3", data_disk=disk), "db3", action.parse_parameters({}))
    [check] = [check for check in plan.checks if check.name == "data disk of db3"]
    assert (check.ok, check in plan.blocking_checks) == (is_passed, is_refused)


def test_a_lost_majority_needs_a_member_that_can_be_started() -> None:
    def advise(snapshot: Snapshot) -> str:
        return suggest_next_step(diagnose(snapshot)["quorum-lost"], snapshot).label

    lost = with_member(crash("db2", crash("db3")), "db1", state=MemberState.SECONDARY, writable=False)
    one_full = with_node(lost, "db2", data_disk=NO_SPACE)
    request = StartQuestion("db2").request
    rejected = replace(
        lost,
        inspections=(Inspection(request=request, answer=HostTestResults(verification=Verification(False, "no key"))),),
    )
    assert [advise(lost), advise(one_full), advise(rejected)] == ["start db2", "start db3", "start db3"]
    assert advise(with_node(one_full, "db3", data_disk=NO_SPACE)) == "free disk space on db2, then start it"


@pytest.mark.parametrize(("member_free_gib", "percent"), [(20, 50), (4, 96)], ids=["same disk", "another disk"])
def test_the_space_that_is_reserved_for_root_does_not_count_as_used(member_free_gib: int, percent: int) -> None:
    snapshot = with_member(calm(), "db3", disk_bytes=100 * GIB, disk_used_bytes=(100 - member_free_gib) * GIB)
    node = replace(snapshot.find_node("db3"), data_disk=HALF, disk_bytes=100, disk_used_bytes=1)
    [node] = add_data_disk_usage([node], snapshot.replica_set.members)
    assert 100 * node.disk_used_bytes / node.disk_bytes == percent
