"""Converting the answers of a mongod to observations."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from bson import ObjectId, Timestamp
from pymongo.errors import (
    AutoReconnect,
    ExecutionTimeout,
    NotPrimaryError,
    OperationFailure,
    ServerSelectionTimeoutError,
)

from console.cluster.snapshot import Health, MemberState
from console.ports.protocols import Refused, Unclear
from plugins.mongodb.documents import (
    MemberReadings,
    compute_oplog_window_s,
    estimate_full_oplog_window_s,
    get_term,
    make_failed_view,
    make_member_view,
    parse_write_concern,
)
from plugins.mongodb.errors import (
    classify_connection_error,
    convert_step_down_error,
    describe_command_error,
    is_connection_error,
)
from plugins.mongodb.peers import parse_peers
from plugins.mongodb.raw import filter_server_status
from plugins.mongodb.release import infer_release

NOW = datetime(2026, 11, 23, 3, 0, tzinfo=UTC)
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def line(name: str, state: int, word: str, behind_s: float = 0.0, **more: Any) -> dict[str, Any]:
    return {
        "name": name,
        "health": 1.0,
        "state": state,
        "stateStr": word,
        "optimeDate": NOW - timedelta(seconds=behind_s),
        **more,
    }


def status(*members: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {"term": 7, "date": NOW, "members": list(members), **more}


def test_lag_is_between_two_optimes_of_one_document_and_never_the_clock() -> None:
    idle = status(line("a", 1, "PRIMARY", 10_000), line("b", 2, "SECONDARY", 10_048))
    assert [peer.lag_s for peer in parse_peers(idle)] == [0.0, 48.0]


def test_a_member_that_looks_ahead_of_the_primary_has_no_negative_lag() -> None:
    assert [p.lag_s for p in parse_peers(status(line("a", 1, "PRIMARY", 2), line("b", 2, "SECONDARY", 0)))] == [
        0.0,
        0.0,
    ]


def test_without_a_primary_lag_is_behind_the_freshest_healthy_member() -> None:
    assert [p.lag_s for p in parse_peers(status(line("a", 2, "SECONDARY", 5), line("b", 2, "SECONDARY", 1)))] == [
        4.0,
        0.0,
    ]


def test_the_lag_of_a_member_that_cannot_be_reached_is_unknown_not_56_years() -> None:
    dead = {**line("b", 8, "(not reachable/healthy)"), "health": 0.0, "optimeDate": EPOCH, "lastHeartbeatMessage": "no"}
    _, peer = parse_peers(status(line("a", 1, "PRIMARY"), dead))
    assert (peer.state, peer.health, peer.lag_s, peer.says) == (MemberState.DOWN, Health.DOWN, None, "no")


def test_the_lag_on_an_idle_set_is_by_the_last_applied_write_not_by_the_last_heartbeat() -> None:
    applied = NOW - timedelta(seconds=0.5)
    idle = status(
        line("a", 1, "PRIMARY", 1, lastAppliedWallTime=applied),
        line("b", 2, "SECONDARY", 20, lastAppliedWallTime=applied),
        line("c", 2, "SECONDARY", 20, lastAppliedWallTime=applied - timedelta(seconds=3)),
    )
    assert [peer.lag_s for peer in parse_peers(idle)] == [0.0, 0.0, 3.0]


def test_the_age_of_a_heartbeat_is_by_the_members_own_clock() -> None:
    heard = line("b", 2, "SECONDARY", lastHeartbeatRecv=NOW - timedelta(seconds=6))
    assert parse_peers(status(line("a", 1, "PRIMARY"), heard))[1].heartbeat_age_s == 6.0


def test_a_member_that_was_never_heard_has_no_heartbeat() -> None:
    silent = line("b", 8, "(not reachable/healthy)", lastHeartbeatRecv=datetime(1970, 1, 1, tzinfo=UTC))
    assert parse_peers(status(line("a", 1, "PRIMARY"), silent))[1].heartbeat_age_s is None


def test_the_term_of_a_primary_is_in_its_election_id() -> None:
    assert get_term({"electionId": ObjectId("7fffffff0000000000000010")}) == 16
    assert get_term({}) is None


@pytest.mark.parametrize(
    ("hello", "word", "state"),
    [
        ({"isWritablePrimary": True, "setName": "rs0"}, "SECONDARY", MemberState.PRIMARY),
        ({"ismaster": True, "secondary": False, "setName": "rs0"}, "", MemberState.PRIMARY),
        ({"ismaster": False, "secondary": True, "setName": "rs0"}, "PRIMARY", MemberState.SECONDARY),
        ({"secondary": True, "setName": "rs0"}, "PRIMARY", MemberState.SECONDARY),
        ({"arbiterOnly": True, "setName": "rs0"}, "", MemberState.ARBITER),
        ({"setName": "rs0"}, "RECOVERING", MemberState.RECOVERING),
        ({"setName": "rs0"}, "STARTUP2", MemberState.STARTUP2),
        ({"setName": "rs0"}, "PRIMARY", MemberState.UNKNOWN),
        ({"info": "Does not have a valid replica set config"}, "", MemberState.REMOVED),
    ],
)
def test_what_was_pushed_is_newer_than_what_was_polled(hello: dict[str, Any], word: str, state: MemberState) -> None:
    own = line("a", 0, word, self=True)
    assert make_member_view(MemberReadings(address="a", hello_response=hello, status=status(own))).itself.state is state


def test_the_first_answer_on_a_connection_names_a_primary_in_the_older_words() -> None:
    hello = {"ismaster": True, "secondary": False, "setName": "rs0", "me": "a:1", "primary": "a:1"}
    itself = make_member_view(MemberReadings(address="a:1", hello_response=hello)).itself
    assert (itself.state, itself.writable) == (MemberState.PRIMARY, True)


def test_a_member_is_identified_by_its_own_entry_in_the_configuration() -> None:
    hello = {"setName": "rs0", "secondary": True, "me": "out:1", "topologyVersion": {"processId": "p1", "counter": 6}}
    config = {
        "version": 1,
        "members": [{"host": "a:1", "horizons": {"lan": "lan-a:1", "wan": "out:1"}}, {"host": "b:1"}],
    }
    known = status(line("b:1", 1, "PRIMARY"), line("a:1", 2, "SECONDARY", self=True))
    view = make_member_view(MemberReadings(address="10.0.0.1:1", hello_response=hello, status=known, config=config))
    assert (view.address, view.itself.address, view.itself.process_id) == ("10.0.0.1:1", "a:1", "p1")
    assert view.names == (("a:1", "lan-a:1"), ("a:1", "out:1"))


def test_a_member_that_only_says_hello_is_identified_by_that() -> None:
    hello = {"setName": "rs0", "arbiterOnly": True, "me": "a:1", "topologyVersion": {"processId": "p1", "counter": 6}}
    view = make_member_view(MemberReadings(address="10.0.0.1:1", hello_response=hello))
    assert (view.address, view.itself.address, view.itself.process_id) == ("10.0.0.1:1", "a:1", "p1")
    assert view.names == ()


def test_a_member_that_stops_answering_keeps_its_names() -> None:
    known = status(line("a:1", 2, "SECONDARY", self=True))
    before = MemberReadings(address="10.0.0.1:1", hello_response={"me": "out:1"}, status=known)
    view = make_failed_view("10.0.0.1:1", Health.DOWN, "connection refused", before)
    assert (view.itself.address, view.names) == ("a:1", (("a:1", "out:1"),))
    assert (view.itself.health, view.itself.reason) == (Health.DOWN, "connection refused")


def test_a_member_that_is_too_old_for_every_oplog_says_so() -> None:
    stale = status(line("a", 3, "RECOVERING", self=True), tooStale=True)
    assert make_member_view(
        MemberReadings(address="a", hello_response={"setName": "rs0"}, status=stale)
    ).itself.too_stale
    assert not make_member_view(
        MemberReadings(address="a", hello_response={"setName": "rs0"}, status=status())
    ).itself.too_stale


def test_a_view_holds_configuration_run_screen_and_election() -> None:
    view = make_member_view(
        MemberReadings(
            address="a:1",
            hello_response={"setName": "rs0", "secondary": True, "me": "a:1", "primary": "b:1", "setVersion": 3},
            status=status(
                line("a:1", 5, "STARTUP2", self=True, syncSourceHost="b:1"),
                initialSyncStatus={"approxTotalBytesCopied": 5, "approxTotalDataSize": 10},
                electionCandidateMetrics={"newTermStartDate": NOW.replace(tzinfo=None)},
            ),
            config={
                "version": 3,
                "members": [{"host": "a:1", "votes": 1, "priority": 0, "newlyAdded": True}],
                "settings": {"heartbeatIntervalMillis": 500, "electionTimeoutMillis": 5000},
            },
        )
    )
    assert view.config[0].newly_added
    assert (view.config_version, view.heartbeat_s, view.election_timeout_s) == (3, 0.5, 5.0)
    assert view.itself.progress is not None
    assert (view.itself.progress.copied_bytes, view.itself.progress.total_bytes) == (5, 10)
    assert view.itself.election_at == NOW
    assert (view.itself.sync_source, view.itself.believes_primary) == ("b:1", "b:1")


def test_the_oplog_window_is_in_seconds() -> None:
    assert compute_oplog_window_s({"ts": Timestamp(100, 1)}, {"ts": Timestamp(4100, 1)}) == 4000.0
    assert compute_oplog_window_s(None, {"ts": Timestamp(1, 1)}) is None


TIMEOUTS = "(configured timeouts: socketTimeoutMS: 1500.0ms, connectTimeoutMS: 1500.0ms)"


def caused(cause: BaseException) -> AutoReconnect:
    error = AutoReconnect(str(cause))
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "health", "reason"),
    [
        (caused(ConnectionRefusedError(111, "Connection refused")), Health.DOWN, "connection refused"),
        (caused(OSError("connection closed")), Health.DOWN, "connection closed"),
        (caused(ConnectionResetError(104, "reset")), Health.DOWN, "connection closed"),
        (AutoReconnect(f"a:1: [Errno 104] Connection reset by peer {TIMEOUTS}"), Health.DOWN, "connection closed"),
        (AutoReconnect(f"a:1: [Errno 104] Connect call failed {TIMEOUTS}"), Health.DOWN, "connection closed"),
        (AutoReconnect(f"a:1: [Errno 111] Connection refused {TIMEOUTS}"), Health.DOWN, "connection refused"),
        (
            ServerSelectionTimeoutError(f"a:1: [Errno 111] Connect call failed ('a', 1) {TIMEOUTS}, Timeout: 1.4s"),
            Health.DOWN,
            "connection refused",
        ),
        (AutoReconnect(f"a:1: timed out {TIMEOUTS}"), Health.UNKNOWN, "no answer within 1.5 s"),
        (ServerSelectionTimeoutError("timed out"), Health.UNKNOWN, "no answer within 1.5 s"),
        (TimeoutError(), Health.UNKNOWN, "no answer within 1.5 s"),
        (
            ExecutionTimeout("operation would exceed time limit, remaining timeout:-0.1", 50),
            Health.UNKNOWN,
            "no answer within 1.5 s",
        ),
    ],
)
def test_dead_and_unseen_are_different_words(error: BaseException, health: Health, reason: str) -> None:
    assert is_connection_error(error)
    assert classify_connection_error(error, 1.5) == (health, reason)


def test_wrong_credentials_are_said_with_the_mend() -> None:
    assert "wrong password" in describe_command_error(OperationFailure("Authentication failed.", 18), "monitor")
    assert "requires a login" in describe_command_error(OperationFailure("x", 13), "")
    assert "clusterMonitor" in describe_command_error(OperationFailure("x", 13), "monitor")


@pytest.mark.parametrize(
    ("error", "kind"),
    [
        (NotPrimaryError("not primary so can't step down"), Refused),
        (OperationFailure("No electable secondaries caught up", 262), Refused),
        (OperationFailure("not authorized", 13), Refused),
        (OperationFailure("already", 117), Unclear),
        (AutoReconnect("connection closed"), Unclear),
        (TimeoutError(), Unclear),
    ],
)
def test_a_lost_answer_to_a_step_down_is_never_a_failure(error: BaseException, kind: type) -> None:
    assert isinstance(convert_step_down_error(error, "db1"), kind)


@pytest.mark.parametrize(
    ("wire", "series"),
    [(9, "4.4"), (13, "5.0"), (17, "6.0"), (24, "7.3"), (25, "8.0"), (26, "8.1"), (29, "9.0"), (99, None)],
)
def test_the_release_is_known_by_the_protocol_without_a_login(wire: int, series: str | None) -> None:
    assert infer_release({"maxWireVersion": wire}) == series


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        ({"defaultWriteConcern": {"w": "majority"}, "defaultWriteConcernSource": "implicit"}, ("majority", False)),
        ({"defaultWriteConcern": {"w": 1}, "defaultWriteConcernSource": "global"}, (1, True)),
        ({"defaultWriteConcernSource": "implicit"}, (1, False)),
        ({"defaultWriteConcern": {"w": 2}}, (2, True)),  # 4.4 reports no source
        ({}, (1, False)),
    ],
)
def test_the_default_write_concern_is_explicit_only_when_it_was_set(
    answer: dict[str, Any], expected: tuple[int | str, bool]
) -> None:
    found = parse_write_concern(answer)
    assert (found.w, found.explicit) == expected


@pytest.mark.parametrize(
    ("access_control", "operator_may", "operable"),
    [(False, False, True), (True, False, False), (True, True, True), (None, False, None), (None, True, True)],
)
def test_a_set_without_access_control_can_be_changed_without_an_operator(
    access_control: bool | None, operator_may: bool, operable: bool | None
) -> None:
    facts = MemberReadings(
        address="a",
        hello_response={"setName": "rs0"},
        has_access_control=access_control,
        may_step_down=operator_may,
    )
    assert make_member_view(facts).operable is operable


def test_a_member_that_is_in_no_set_says_so_as_its_reason() -> None:
    outside = make_member_view(
        MemberReadings(address="a", hello_response={"info": "Does not have a valid replica set config"})
    ).itself
    assert (outside.state, outside.reason) == (
        MemberState.REMOVED,
        "REMOVED: not in the replica set configuration",
    )
    new = make_member_view(MemberReadings(address="a", hello_response={}, awaits_config=True)).itself
    assert (new.state, new.reason[:8]) == (MemberState.STARTUP, "STARTUP:")


def test_tickets_are_shown_where_the_release_has_them() -> None:
    shown = filter_server_status
    tickets = {"read": {"out": 1}, "write": {"out": 0}}
    old = shown({"wiredTiger": {"cache": {}, "concurrentTransactions": tickets}})
    assert old["wiredTiger"]["concurrentTransactions"] == tickets
    new = shown({"wiredTiger": {"cache": {}}, "queues": {"execution": tickets, "ingress": {}}})
    assert new == {"wiredTiger": {"cache": {}}, "queues": {"execution": tickets}}


@pytest.mark.parametrize("size", [0, -300])
def test_an_oplog_that_has_lost_its_size_in_a_crash_is_not_taken_for_full(size: int) -> None:
    assert estimate_full_oplog_window_s(1.0, {"size": size, "maxSize": 2**30}, {}) > 86_400


@pytest.mark.parametrize("host", ["db2.expresslane.test", "ssl", "certificates.test", "preset-1", "refused.test"])
@pytest.mark.parametrize(
    ("message", "reason"),
    [
        ("[Errno 111] Connect call failed ('127.0.1.2', 27017)", "connection refused"),
        ("timed out", "no answer within 1.5 s"),
        (
            "[SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed: certificate has expired (_ssl.c:992)",
            "TLS: the certificate of the member was rejected: certificate has expired",
        ),
    ],
)
def test_words_in_a_host_name_do_not_change_the_reason(host: str, message: str, reason: str) -> None:
    error = ServerSelectionTimeoutError(f"{host}:27017: {message}, <ServerDescription ('{host}', 27017)>")
    assert classify_connection_error(error, 1.5)[1] == reason
