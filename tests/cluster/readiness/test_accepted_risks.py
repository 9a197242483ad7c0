"""An accepted risk covers the fault that was accepted, and no later one."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cluster.readiness.report import assess_readiness
from console.cluster.readiness.results import Result
from console.cluster.snapshot import Finding, Severity
from console.cluster.snapshot.inspection import Verification
from tests.change.memory_session import open_cluster_file
from tests.change.sharing.colleagues import CLUSTER
from tests.cluster.pictures import calm
from tests.cluster.readiness.sites import BAD_FILE, accept, with_access, with_reports
from tests.memory import cluster_file, world
from tests.memory.election import VIRTUAL_ADDRESS

pytestmark = pytest.mark.virtual_time(step_s=0.5)

RISK = f"""[[accepted_risks]]
code = "failover-misconfigured"
subject = "{VIRTUAL_ADDRESS}"
reason = "lb2 has no check yet"
until = 2999-03-01
"""


async def read_in_new_console(folder: Path, risks: str) -> Finding:
    async with open_cluster_file(folder, cluster_file(CLUSTER, failover=True) + risks) as session:
        [finding] = (await session.refresh("lb1")).findings
    return finding


@pytest.mark.parametrize("is_accepted", [False, True], ids=["control", "another-fault-is-accepted"])
async def test_an_accepted_risk_does_not_silence_a_new_fault(tmp_path: Path, is_accepted: bool) -> None:
    """The site has accepted that keepalived on lb2 has no check. Later, the router IDs begin to differ."""
    election = world(CLUSTER).vrrp_election
    election.configure("lb2", check_weights=())
    async with open_cluster_file(tmp_path, cluster_file(CLUSTER, failover=True) + RISK * is_accepted) as session:
        assert "failover-misconfigured" in [finding.code for finding in (await session.refresh("lb1")).findings]
        election.configure("lb2", router_id=52)
        findings = (await session.refresh("lb1")).findings
    assert [each.severity for each in findings if "router IDs differ" in each.message] == [Severity.WARNING]


async def test_a_new_console_warns_of_two_faults_until_each_has_its_table(tmp_path: Path) -> None:
    world(CLUSTER).vrrp_election.configure("lb2", check_weights=(), drops_packets=True)
    finding = await read_in_new_console(tmp_path, RISK)
    assert finding.severity is Severity.WARNING

    first, second = (f"{RISK}{line}\n" for line in re.findall("`(fault = .*?)`", finding.message))
    assert (await read_in_new_console(tmp_path, first)).severity is Severity.WARNING
    assert (await read_in_new_console(tmp_path, first + second)).severity is Severity.INFO


async def test_a_fault_that_follows_the_accepted_one_needs_a_new_decision(tmp_path: Path) -> None:
    election = world(CLUSTER).vrrp_election
    election.configure("lb2", check_weights=())
    assert (await read_in_new_console(tmp_path, RISK)).severity is Severity.INFO

    election.configure("lb2", check_weights=(0,), drops_packets=True)
    assert (await read_in_new_console(tmp_path, RISK)).severity is Severity.WARNING
    assert (await read_in_new_console(tmp_path, RISK.replace("no check", "no rule"))).severity is Severity.INFO


@pytest.mark.parametrize(
    ("results", "severity", "outcomes"),
    [
        ({"configuration": BAD_FILE}, Severity.INFO, [Result.ACCEPTED]),
        ({"configuration": Verification(False, "no such user")}, Severity.WARNING, [Result.FAILED]),
        (
            {"configuration": BAD_FILE, "certificate": Verification(False, "it has expired")},
            Severity.WARNING,
            [Result.ACCEPTED, Result.FAILED],
        ),
    ],
)
def test_each_failed_test_needs_its_own_risk(
    results: dict[str, Verification], severity: Severity, outcomes: list[Result]
) -> None:
    risk = replace(accept(calm(), "next-start-fails", "lb2"), fault=BAD_FILE.detail)
    snapshot = with_reports(calm(), risk, lb2=results)
    tests = [test for row in assess_readiness(snapshot).rows for test in row.reboot_tests if test.is_fault]
    assert [finding.severity for finding in snapshot.findings] == [severity]
    assert [test.result for test in tests] == outcomes


def test_a_fault_stays_the_same_with_another_time_and_process() -> None:
    risk = replace(accept(calm(), "next-start-fails", "lb2"), fault="10:02:11 [emerg] 71#71: no key")
    snapshot = with_reports(calm(), risk, lb2={"configuration": Verification(False, "16:02:12 [emerg] 90#90: no key")})
    assert [finding.severity for finding in snapshot.findings] == [Severity.INFO]


@pytest.mark.parametrize(("blocked", "result"), [("db3", Result.ACCEPTED), ("db2 db3", Result.FAILED)])
def test_a_second_broken_path_is_not_accepted(blocked: str, result: Result) -> None:
    risk = accept(calm(), "server-cannot-reach-member", "app2")
    rows = assess_readiness(with_reports(with_access(calm(), blocked=blocked), risk)).rows
    assert [test.result for row in rows for test in row.tests if test.is_fault and test.code == risk.code] == [result]
