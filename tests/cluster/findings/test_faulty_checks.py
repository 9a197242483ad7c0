"""When a health check or a probe that has never worked is reported as that, and when its servers are down."""

from msgspec.structs import replace

from console.cluster.findings.app import detect_faulty_check
from console.cluster.findings.requests import detect_probe_without_setting
from console.cluster.merging.faulty_checks import FaultyCheckDetector
from console.cluster.merging.unmanaged import make_assumed_entry
from console.cluster.observed import Observation
from console.cluster.snapshot import AppServer, Health, Probe, SuccessState, Traffic
from console.cluster.views import HealthView
from tests.cluster.pictures import calm

REJECTED = HealthView(server="app1", health=Health.DOWN, reason="HTTP 400", may_be_fault_of_check=True)


def assess(detector: FaultyCheckDetector, view: HealthView, *, served: int = 0, probe: bool = False) -> AppServer:
    entry = replace(make_assumed_entry("lb1", "app1", "app1:80"), traffic=Traffic(succeeded=served))
    server = AppServer(name="app1", address="app1:80", health=view.health, reason=view.reason, entries=(entry,))
    probes = [Probe(name="site", result=SuccessState.YES)] if probe else []
    detector.note_result(view)
    return detector.discount_failures([server], {"app1": Observation(view, 0.0)}, (), probes)[0]


def test_served_clients_disprove_a_failure_until_its_reason_changes() -> None:
    detector = FaultyCheckDetector()
    assert assess(detector, REJECTED).health is Health.DOWN
    assert assess(detector, REJECTED, served=3).health is Health.UNKNOWN
    assert assess(detector, REJECTED).health is Health.UNKNOWN
    assert assess(detector, replace(REJECTED, reason="connection refused")).health is Health.DOWN


def test_a_check_that_has_worked_is_believed() -> None:
    detector = FaultyCheckDetector()
    assess(detector, HealthView(server="app1", health=Health.UP))
    assert assess(detector, REJECTED, served=3).health is Health.DOWN


def test_a_server_that_reports_its_own_fault_is_believed() -> None:
    own_report = replace(REJECTED, reason="HTTP 503", may_be_fault_of_check=False)
    assert assess(FaultyCheckDetector(), own_report, served=3).health is Health.DOWN


def test_without_counters_a_probe_disproves_it() -> None:
    snapshot = replace(calm(), app_servers=(assess(FaultyCheckDetector(), REJECTED, probe=True),))
    [finding] = detect_faulty_check(snapshot)
    assert "this check has never worked (HTTP 400)" in finding.message


def test_a_probe_names_the_setting_that_it_lacks() -> None:
    probe = Probe(name="site", reason="TLS: self-signed certificate", setup_fix="set `ca_file`")
    [finding] = detect_probe_without_setting(replace(calm(), probes=(probe,)))
    assert "has never worked (TLS: self-signed certificate): set `ca_file`" in finding.message
