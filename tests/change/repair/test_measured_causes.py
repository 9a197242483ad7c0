"""A restart needs a sign that it can help, and a measured cause is named with its host."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from console.cluster.evidence.clues import ClueKind, Resource
from console.cluster.evidence.named_services import add_named_service
from console.cluster.site_model.failed_nodes import is_member_lost
from console.cluster.snapshot import Health, ServiceState, SuccessState
from console.presentation.card import present_card
from tests.change.repair.test_search import find_repair
from tests.cluster.evidence import situations
from tests.cluster.evidence.situations import AGE_S, SERVERS, Situation, all_servers_fail
from tests.cluster.pictures import calm, with_balancer, with_node, with_pools, with_server

ALL = "app1, app2 and app3"
SEARCH = f"find and correct the common fault on {ALL}"


def read_card(situation: Situation) -> dict[str, str]:
    snapshot = situation.explain()
    return present_card(replace(snapshot, repairs=tuple(filter(None, [find_repair(snapshot)])))).texts


def change_files(situation: Situation, nodes: str = SERVERS, time: float = -5) -> Situation:
    return situation.add_clue(nodes, ClueKind.CHANGE, "a file was changed", time, change="files")


@pytest.mark.parametrize(
    ("changed", "started", "step"), [(-5, -900, "restart app1"), (-50, -40, SEARCH), (-3000, -4000, SEARCH)]
)
def test_a_restart_needs_recent_files_that_are_newer_than_the_process(changed: int, started: int, step: str) -> None:
    situation = all_servers_fail().add_clue(SERVERS, ClueKind.CHANGE, "it was started", started, change="start")
    assert read_card(change_files(situation, time=changed))["Now"] == step


@pytest.mark.parametrize(("uptime_s", "is_outdated"), [(30, False), (900, True), (10**30, True), (None, True)])
def test_a_load_balancer_has_loaded_the_files_from_before_its_start(uptime_s: int | None, is_outdated: bool) -> None:
    situation = Situation(with_balancer(all_servers_fail().snapshot, "lb1", uptime_s=uptime_s))
    assert ("lb1" in change_files(situation, "lb1", time=-60).select().outdated_nodes) is is_outdated


@pytest.mark.parametrize(
    ("stage", "measured", "step"),
    [
        (situations.session_store_is_dead, "db3: redis-server was killed", "start redis-server on db3"),
        (
            situations.maintenance_page,
            '"Down for maintenance"',
            f"the application sends this answer; check it on {ALL}",
        ),
        (situations.crawler, "GET /archive, mostly from 192.0.2.66", "limit the requests of 192.0.2.66 on lb1"),
    ],
)
def test_a_cause_outside_the_servers_rules_out_a_restart(
    stage: Callable[[], Situation], measured: str, step: str
) -> None:
    card = read_card(change_files(stage()))
    assert measured in card["Measured"]
    assert (card["Now"], card.get("Then")) == (step, None)


def test_a_unit_that_failed_long_before_the_error_is_not_blamed() -> None:
    assert read_card(situations.session_store_is_dead(time=-600))["Now"] == "check the service at port 6379 on db3"


@pytest.mark.parametrize("address", ["db3:27017", "mail.example.com:25", "127.0.0.1:9000", "index.php:42"])
def test_other_addresses_name_no_service(address: str) -> None:
    assert read_card(situations.session_store_is_dead(address))["Now"] == f"correct this error on {ALL}"


def test_an_error_may_name_a_machine_by_its_resolved_address() -> None:
    situation = situations.session_store_is_dead("192.0.2.33:6379")
    resolved = {situation.snapshot.find_node("db3").address: frozenset({"192.0.2.33"})}
    evidence = add_named_service(situation.select(), situation.snapshot, situation.reports, resolved)
    assert evidence.named_service.failed_unit == "redis-server"


def test_a_proxy_of_all_clients_is_not_blamed() -> None:
    heavy = situations.crawler(other_client="192.0.2.66").select().heavy_requests
    assert (heavy.request, heavy.client) == ("GET /archive", "")


def test_a_path_that_was_always_slow_is_not_named() -> None:
    assert situations.crawler(since=-200).select().heavy_requests is None


@pytest.mark.parametrize(
    ("node", "fields"), [("lb1", {"is_routine": True, "request": "GET /"}), ("app1", {"is_routine": True}), ("db1", {})]
)
def test_only_a_line_of_the_failing_program_is_called_this_error(node: str, fields: dict) -> None:
    assert read_card(all_servers_fail().log(node, "it is unwell", range(AGE_S), **fields))["Now"] == SEARCH


def test_without_an_error_the_card_says_what_works() -> None:
    assert "load balancers" in read_card(all_servers_fail())["Working"]


def test_a_slow_operation_does_not_displace_the_error_of_requests_that_fail_at_once() -> None:
    situation = situations.no_index().log(SERVERS, "Database schema 8 is newer than this version", range(AGE_S))
    situation.clues.clear()
    assert read_card(situation)["Now"] == f"correct this error on {ALL}"


def test_an_error_from_the_second_of_a_kill_is_not_quoted() -> None:
    situation = situations.member_is_down().add_clue("db1", ClueKind.EXIT, "it was killed", -1)
    assert situation.log("db1", "the export has failed", [-1]).list_quoted() == []


@pytest.mark.parametrize(
    ("started", "step"), [(-5, "wait a few seconds: the service has just started"), (-60, "restart app2")]
)
def test_a_service_that_has_just_started_gets_time(started: int, step: str) -> None:
    closed = with_server(calm(), "app2", health=Health.DOWN, reason="connection refused")
    situation = Situation(with_pools(closed, "app2", check=Health.DOWN))
    assert (
        read_card(situation.add_clue("app2", ClueKind.CHANGE, "it was started", started, change="start"))["Now"] == step
    )


def test_members_on_loopback_are_corrected_and_then_restarted_without_a_primary() -> None:
    card = read_card(situations.bound_to_loopback())
    assert card["Measured"] == "db2 db3: mongod listens only on 127.0.0.1:27017"
    assert card["Now"] == "correct where this program listens on db2 and db3"
    assert read_card(change_files(situations.bound_to_loopback(), "db2", 5))["Now"] == "restart db2"


@pytest.mark.parametrize(
    ("unit", "step"),
    [("apache2", "stop apache2 on app2, or change its port"), ("", "correct where this program listens on app2")],
)
def test_a_start_waits_until_its_port_is_free(unit: str, step: str) -> None:
    snapshot = with_server(calm(), "app2", health=Health.DOWN, reason="HTTP 404")
    snapshot = with_node(with_pools(snapshot, "app2", check=Health.DOWN), "app2", service_state=ServiceState.PARTIAL)
    situation = Situation(snapshot).add_clue("app2", ClueKind.LISTENER, "apache2 has taken port 80", unit_to_stop=unit)
    card = read_card(situation)
    assert (card["Measured"], card["Now"]) == ("apache2 has taken port 80", step)
    assert card["Then"].startswith("start app2")


def test_members_that_refuse_may_be_a_majority_elsewhere_while_any_request_succeeds() -> None:
    snapshot = situations.bound_to_loopback().snapshot
    for result in SuccessState:
        service = replace(snapshot.availability, requests=replace(snapshot.availability.requests, result=result))
        is_lost = is_member_lost(replace(snapshot, availability=service), snapshot.find_member("db2"))
        assert is_lost is (result is SuccessState.NO)


def test_the_client_stays_named_until_the_log_is_read_again() -> None:
    situation = situations.crawler()
    evidence = situation.select()
    assert situation.select_again(after_s=40).heavy_requests == evidence.heavy_requests


def test_the_database_is_not_quoted_before_a_server_has_answered() -> None:
    situation = all_servers_fail().log("db1", "a client has logged in twice", range(AGE_S))
    assert situation.select().quotes
    for name in SERVERS.split():
        del situation.reports[name]
    assert situation.select_again().quotes == ()


@pytest.mark.parametrize(("peer", "step"), [("", "restart app1"), ("unix:/run/app", f"correct this error on {ALL}")])
def test_new_files_are_no_reason_for_a_restart_if_the_error_is_between_two_programs(peer: str, step: str) -> None:
    situation = all_servers_fail().log(SERVERS, "it is unwell", range(AGE_S), peer=peer)
    assert read_card(change_files(situation, time=-5))["Now"] == step


def test_a_disk_that_has_room_again_is_forgotten_at_once() -> None:
    situation = all_servers_fail().add_clue("app2", ClueKind.RESOURCE, "no inodes", resource=Resource.INODES)
    assert situation.select().facts
    situation.clues.clear()
    assert situation.select().facts == ()


def test_a_changed_file_comes_before_the_reload_that_has_loaded_it() -> None:
    situation = all_servers_fail().add_clue(SERVERS, ClueKind.CHANGE, "it was reloaded", -4, change="start")
    assert change_files(situation, time=-5).select().changes[1].text == "it was reloaded"


@pytest.mark.parametrize(("started", "step"), [(-5, "find and correct the fault on app2"), (-600, "restart app2")])
def test_workers_that_hang_since_their_start_are_not_restarted(started: int, step: str) -> None:
    silent = with_server(calm(), "app2", health=Health.DOWN, reason="no answer within 2 s")
    situation = Situation(with_pools(silent, "app2", check=Health.DOWN))
    situation.add_clue("app2", ClueKind.RESOURCE, "all workers are busy", resource=Resource.WORKERS)
    assert (
        read_card(situation.add_clue("app2", ClueKind.CHANGE, "it was started", started, change="start"))["Now"] == step
    )
