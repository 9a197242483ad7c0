"""The card and the history name the same cause, for single faults and for all pairs of faults."""

from collections.abc import Callable
from itertools import product
from typing import NamedTuple

import pytest

from console.cluster.findings.finding import Layer, affects_verdict, get_layer
from console.cluster.snapshot import Health, Snapshot, Traffic
from tests.cluster.faults import FAILED, WAITING, with_traffic
from tests.cluster.findings.test_full_data_disk import NO_SPACE
from tests.cluster.incidents.series import kill
from tests.cluster.incidents.test_steady_faults import TIMEOUT, collect_causes, list_incidents, watch
from tests.cluster.pictures import calm, with_member, with_node, with_pools, with_server
from tests.cluster.small_site import make_small_site, switch_off

START = (10, with_traffic(calm()))


def break_server(snapshot: Snapshot, name: str, reason: str) -> Snapshot:
    health = Health.UNKNOWN if reason == TIMEOUT else Health.DOWN
    return with_pools(with_server(snapshot, name, health=health, reason=reason), name, check=Health.DOWN)


class StagedFault(NamedTuple):
    node: str
    apply: Callable[[Snapshot], Snapshot]
    traffic: dict[str, Traffic]


FAULTS = {
    "db3 dead": StagedFault("db3", lambda s: kill(s, "db3"), {}),
    "db2 dead": StagedFault("db2", lambda s: kill(s, "db2"), {}),
    "db1 dead": StagedFault("db1", lambda s: kill(s, "db1"), {"usual": WAITING}),
    "db3 silent": StagedFault("db3", lambda s: kill(s, "db3", reason=TIMEOUT), {}),
    "db3 disk full": StagedFault("db3", lambda s: with_node(kill(s, "db3"), "db3", data_disk=NO_SPACE), {}),
    "db1 locked": StagedFault("db1", lambda s: with_member(s, "db1", backup_lock=True), {"usual": WAITING}),
    "app2 exited": StagedFault("app2", lambda s: break_server(s, "app2", "connection refused"), {}),
    "app1 unhealthy": StagedFault("app1", lambda s: break_server(s, "app1", "HTTP 500"), {}),
    "app2 errors": StagedFault("app2", lambda s: s, {"app2": FAILED}),
    "app1 hangs": StagedFault("app1", lambda s: break_server(s, "app1", TIMEOUT), {}),
    "all errors": StagedFault("all", lambda s: s, {"usual": FAILED}),
    "lb2 dead": StagedFault("lb2", lambda s: kill(s, "lb2"), {}),
    "pw3 off": StagedFault("db3", lambda s: switch_off(s, "pw3"), {}),
}
DECIDED_BY_TIME = {
    # Errors that begin with the loss of a server are a part of its incident. Only the card goes on to show both.
    ("app2 exited", "all errors", 3),
    ("all errors", "app2 exited", 3),
    ("pw3 off", "all errors", 3),
    ("all errors", "pw3 off", 3),
    # The incident keeps its name until the card has shown the new cause for longer than the first one.
    ("app2 errors", "all errors", 40),
    # A hang that begins with the loss of a machine is a part of its incident. Only the card later shows it apart.
    ("app1 hangs", "pw3 off", 3),
}
"""Both faults, and the seconds between them."""


def stage(snapshot: Snapshot, *names: str) -> Snapshot:
    traffic = {}
    for name in dict.fromkeys(names):
        snapshot = FAULTS[name].apply(snapshot)
        traffic |= FAULTS[name].traffic
    return with_traffic(snapshot, **traffic)


def list_blamed_on_card(snapshot: Snapshot) -> set[str]:
    """A lost majority stands for its lost members, and the same backend on two load balancers is one."""
    faults = [finding for finding in snapshot.findings if affects_verdict(finding) and get_layer(finding)]
    majority = "quorum-lost", "rs0"
    causes = [fault for fault in faults if not fault.cause and fault.key != majority]
    causes += [fault for fault in faults if fault.cause == majority and get_layer(fault) is Layer.MEMBER]
    return {cause.subject.rpartition("/")[2] for cause in causes}


@pytest.mark.thorough
@pytest.mark.parametrize("first", FAULTS)
def test_card_and_history_blame_the_same_nodes(first: str) -> None:
    others = (name for name, fault in FAULTS.items() if fault.node != FAULTS[first].node)
    differences = {}
    for second, gap_s in [(first, 0), *product(others, (3, 40))]:
        site = make_small_site() if "pw3 off" in (first, second) else calm()
        snapshots = watch((5, stage(site)), (gap_s, stage(site, first)), (15, stage(site, first, second)))
        causes = [incident.cause for incident in list_incidents(snapshots) if incident.is_open]
        history = {subject.rpartition("/")[2] for cause in causes for subject in cause.subjects}
        if (card := list_blamed_on_card(snapshots[-1])) != history:
            differences[first, second, gap_s] = card, [cause.text for cause in causes]
    assert set(differences) == {case for case in DECIDED_BY_TIME if case[0] == first}, str(differences)


def test_a_backup_lock_does_not_explain_a_server_that_exited_long_before() -> None:
    down = break_server(calm(), "app3", "connection refused")
    locked = with_traffic(with_member(down, "db1", backup_lock=True), WAITING)
    snapshots = watch(START, (300, with_traffic(down)), (10, locked))
    assert collect_causes(snapshots[-1:]) == {("backup-lock", "db1"), ("server-down", "app3")}


def test_an_outage_of_all_servers_is_not_named_after_one_that_fails_its_check_later() -> None:
    later = with_traffic(break_server(calm(), "app1", "HTTP 500"), FAILED)
    snapshots = watch(START, (40, with_traffic(calm(), FAILED)), (15, later))
    assert collect_causes(snapshots[-1:]) == {("requests-failing", "lb1/app")}
    assert [incident.cause.code for incident in list_incidents(snapshots)] == ["requests-failing"]


def test_a_lost_load_balancer_does_not_explain_earlier_errors_of_the_servers() -> None:
    snapshots = watch(START, (3, with_traffic(calm(), FAILED)), (60, with_traffic(kill(calm(), "lb2"), FAILED)))
    assert {code for code, _ in collect_causes(snapshots[-1:])} == {"balancer-down", "requests-failing"}
    assert {incident.cause.code for incident in list_incidents(snapshots)} == {"balancer-down", "requests-failing"}


def test_card_and_incident_both_name_a_full_disk() -> None:
    snapshots = watch(START, (15, with_traffic(with_node(kill(calm(), "db3"), "db3", data_disk=NO_SPACE))))
    assert ("data-disk-full", "db3") in collect_causes(snapshots[-1:])
    assert [incident.cause.code for incident in list_incidents(snapshots)] == ["data-disk-full"]
