"""The connection test: each kind of failure has its own row and a fix."""

import asyncio
import os
from collections.abc import Mapping
from contextlib import aclosing
from copy import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from console.base.values.reason import Reason, ReasonCode
from console.cluster.snapshot import Health, Member, ServiceState
from console.cluster.views import MemberConfig, MemberView, ServiceView
from console.ports.protocols import Right
from console.watch.connections.hosts import make_network_tests
from console.watch.connections.row import (
    CheckFailed,
    ConnectionCheck,
    ConnectionTester,
    ConnectionTestResult,
    ConnectionTestStatus,
)
from console.watch.connections.run import run_connection_test
from console.watch.instances.plugin_instances import PluginInstances
from tests.memory import cluster_file, world
from tests.memory.balancer import MemoryBalancer, MemoryHealth
from tests.memory.nodes import MemoryService
from tests.memory.replica_set import MemoryReplicaSet
from tests.memory.views import make_balancer_view, make_member_view
from tests.plugins.support.http_server import answer, serving
from tests.plugins.support.ssh_server import Network
from tests.watch.connections.connection_rows import PLUGINS, failed, rows

pytestmark = pytest.mark.virtual_time


async def ended(attempts: Mapping[str, ConnectionCheck]) -> list[ConnectionTestResult]:
    told: list[ConnectionTestResult] = []
    await ConnectionTester(told.append).run_until_failure("app1", attempts)
    return [row for row in told if row.status is not ConnectionTestStatus.TRYING]


async def test_a_working_cluster_has_a_row_for_each_connection_and_no_failure(tmp_path: Path) -> None:
    found = await rows(tmp_path, cluster_file("connections-well"))
    assert not failed(found)
    for subject, what in (
        ("cluster file", "valid"),
        ("journal", "directory"),
        ("app1", "health"),
        ("app1", "login"),
        ("lb1", "changes"),
        ("lb1", "servers"),
        ("db1", "status"),
        ("replica set", "majority"),
        ("replica set", "lease"),
    ):
        assert found[subject, what].status is ConnectionTestStatus.OK


async def test_each_test_is_shown_before_it_ends(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(cluster_file("connections-begun"))
    waits: set[tuple[str, str]] = set()
    async for row in run_connection_test(path, PLUGINS, tmp_path / "state"):
        if row.status is ConnectionTestStatus.TRYING:
            waits.add((row.subject, row.test))
        else:
            waits.remove((row.subject, row.test))
    assert not waits


async def test_closing_the_test_cancels_what_it_waits_for(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    let_go: list[str] = []

    async def never(*_: object) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            let_go.append("health")

    monkeypatch.setattr(MemoryHealth, "look", never)
    monkeypatch.setattr(PluginInstances, "close", lambda _: let_go_of_all(let_go))
    path = tmp_path / "cluster.toml"
    path.write_text(cluster_file("connections-closed"))
    async with aclosing(run_connection_test(path, PLUGINS, tmp_path / "state")) as rows:
        async for row in rows:
            if (row.subject, row.test) == ("lb1", "servers") and row.status is ConnectionTestStatus.OK:
                break
    assert let_go == ["health"] * 3 + ["everything"]


async def let_go_of_all(told: list[str]) -> None:
    told.append("everything")


async def test_an_invalid_file_is_the_only_row(tmp_path: Path) -> None:
    found = await rows(tmp_path, 'name = "c"\nenviroment = "test"\n')
    [row] = failed(found)
    assert row.test == "valid"
    assert "did you mean 'environment'?" in row.message
    assert "watchkeeper config check" in row.fix
    assert set(found) == {("cluster file", "valid"), ("journal", "directory")}


async def test_a_missing_file_has_a_fix_other_than_editing_it(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    [row] = [
        row
        async for row in run_connection_test(path, PLUGINS, tmp_path / "state")
        if row.status is ConnectionTestStatus.FAILED
    ]
    assert "cannot be read: No such file or directory" in row.message
    assert row.fix.startswith(f"Restore {path} ")


async def test_a_missing_secret_is_shown_with_its_source_and_without_a_value(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("WK_TEST_TOKEN", raising=False)
    (tmp_path / "there").write_text("hunter2")
    (tmp_path / "there").chmod(0o600)
    text = (
        'name = "c"\n[health]\nplugin = "passwork"\ntoken = { env = "WK_TEST_TOKEN" }\n'
        '[replica_set]\nplugin = "mongodb"\nuri = "mongodb://db1"\nusername = "monitor"\n'
        f'password = {{ file = "{tmp_path}/there" }}\n'
    )
    found = await rows(tmp_path, text)
    [row] = failed(found)
    assert (row.subject, row.fix) == ("$.health.token", "Export it before starting")
    assert found["$.replica_set.password", "secret"].status is ConnectionTestStatus.OK
    assert found["cluster file", "connections"].status is ConnectionTestStatus.SKIPPED
    assert "hunter2" not in str(found)


async def test_a_server_that_is_down_has_a_reason_and_a_fix(tmp_path: Path) -> None:
    world("connections-down").health["app2"] = Health.DOWN
    [row] = failed(await rows(tmp_path, cluster_file("connections-down")))
    assert (row.subject, row.test, row.message) == ("app2", "health", "connection refused")
    assert row.fix.startswith("Start the service there")


async def test_a_wrong_health_path_is_named_in_the_fix(tmp_path: Path) -> None:
    async with serving(answer(b"", "404 Not Found")) as port:
        text = f"""name = "c"
[health]
plugin = "http"
path = "/helth"
[[nodes]]
name = "app1"
address = "127.0.0.1"
port = {port}
roles = ["app"]
"""
        [row] = failed(await rows(tmp_path, text))
    assert (row.message, row.fix) == ("HTTP 404", "Correct `path` in the [health] table, or read the log of the server")


async def test_a_second_server_with_the_same_address_fails(tmp_path: Path) -> None:
    text = cluster_file("connections-same").replace('address = "app2"', 'address = "app1"')
    found = await rows(tmp_path, text)
    assert [(row.subject, row.message) for row in failed(found) if row.test == "health"] == [
        ("app1", "it has the same address as app2: app1"),
        ("app2", "it has the same address as app1: app1"),
    ]


async def test_a_lost_majority_is_shown_with_its_numbers(tmp_path: Path) -> None:
    for member in ("db1", "db2"):
        world("connections-lost").health[member] = Health.DOWN
    found = await rows(tmp_path, cluster_file("connections-lost"))
    assert found["replica set", "majority"].message == "1 of 3 members can be read; a majority is 2"
    assert found["db1", "status"].status is ConnectionTestStatus.FAILED


@pytest.mark.parametrize(
    ("answering", "message"),
    [
        (("db1", "db2"), "2 of 3 voting members answer; a majority is 2"),
        (("db1", "db4"), "1 of 3 voting members can be read; a majority is 2"),
    ],
)
async def test_a_member_without_a_vote_does_not_count_toward_the_majority(
    answering: tuple[str, ...], message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = tuple(MemberConfig(address=name, votes=int(name != "db4")) for name in ("db1", "db2", "db3", "db4"))
    members = [Member(name=name, address=name, health=Health.UP) for name in answering]
    views = [MemberView(address=m.address, itself=m, set_name="rs0", config=config) for m in members]
    monkeypatch.setattr(MemoryReplicaSet, "look", AsyncMock(return_value=views))
    row = (await rows(tmp_path, cluster_file("connections-votes")))["replica set", "majority"]
    assert row.message == message
    assert (row.status is ConnectionTestStatus.FAILED) is ("db4" in answering)


async def test_a_pool_server_without_a_node_is_shown_with_the_table_to_add(tmp_path: Path) -> None:
    text = cluster_file("connections-names").replace('"app3"', '"application3"')
    found = await rows(tmp_path, text)
    row = found["lb1", "servers"]
    assert row.status is ConnectionTestStatus.FAILED
    assert "app3" in row.message
    assert 'name = "app3"' in row.fix


async def test_a_directory_of_another_user_cannot_hold_the_journal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.access", lambda path, mode: mode == os.F_OK and Path(path).exists())
    found = await rows(tmp_path, 'name = "c"\n')
    row = found["journal", "directory"]
    assert row.status is ConnectionTestStatus.FAILED
    assert "--state-dir" in row.fix


async def test_an_unknown_host_and_a_closed_port_are_different_rows(unused_port: int) -> None:
    [name] = await ended(make_network_tests("no-such-host.invalid", 22))
    assert (name.test, name.status) == ("name", ConnectionTestStatus.FAILED)
    assert "DNS" in name.fix
    _, port = await ended(make_network_tests("127.0.0.1", unused_port))
    assert (port.test, port.status) == ("port", ConnectionTestStatus.FAILED)
    assert "connection refused" in port.message
    assert port.fix.startswith("Start the service")


async def test_no_login_to_a_host_with_an_unknown_key(tmp_path: Path) -> None:
    network = Network(tmp_path)
    try:
        server = await network.server()
        network.alias("app1", server.port)
        text = (
            f'name = "c"\n[shell]\nplugin = "ssh"\nagent = false\nconfig = "{tmp_path / "config"}"\n'
            '[[nodes]]\nname = "app1"\naddress = "127.0.0.1"\n'
        )
        found = await rows(tmp_path, text)
    finally:
        await network.close()
    row = found["app1", "host key"]
    assert row.status is ConnectionTestStatus.FAILED
    assert row.fix == "watchkeeper hosts trust app1"
    assert ("app1", "login") not in found
    assert not server.logins


async def test_a_read_only_balancer_is_shown_with_the_setting_that_allows_changes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    view = make_balancer_view(world("connections-reads"), "lb1")
    view = replace(view, writable=False, writable_reason=Reason("read only", fix="do so"))
    monkeypatch.setattr(MemoryBalancer, "look", AsyncMock(return_value=view))
    row = (await rows(tmp_path, cluster_file("connections-reads")))["lb1", "changes"]
    assert (row.status, row.fix) == (ConnectionTestStatus.FAILED, "do so")


async def test_a_second_load_balancer_with_the_same_address_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    known = world("connections-twins")
    views = [replace(make_balancer_view(known, name), endpoint="unix:///run/lb1.sock") for name in ("lb1", "lb2")]
    monkeypatch.setattr(MemoryBalancer, "look", AsyncMock(side_effect=views))
    [row] = failed(await rows(tmp_path, cluster_file("connections-twins")))
    assert (row.subject, row.message) == ("lb2", "it has the same address as lb1: unix:///run/lb1.sock")


async def test_a_member_of_another_set_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    first, *others = (make_member_view(world("connections-set"), name) for name in ("db1", "db2", "db3"))
    monkeypatch.setattr(MemoryReplicaSet, "look", AsyncMock(return_value=[replace(first, set_name="rs1"), *others]))
    [row] = failed(await rows(tmp_path, cluster_file("connections-set")))
    assert (row.subject, row.message) == ("db1", "it belongs to replica set rs1, the others to rs0")


async def test_a_missing_privilege_is_reported_and_an_unknown_one_is_skipped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rights = [
        Right(what="changes", granted=False, says="lacks the role", mend="grant it"),
        Right(what="holds", granted=None, says="no operator"),
    ]
    monkeypatch.setattr(MemoryReplicaSet, "rights", AsyncMock(return_value=rights), raising=False)
    found = await rows(tmp_path, cluster_file("connections-rights"))
    assert [(row.test, row.fix) for row in failed(found)] == [("changes", "grant it")]
    assert found["replica set", "holds"].status is ConnectionTestStatus.SKIPPED


async def test_a_renamed_unit_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    view = ServiceView(node="app2", state=ServiceState.UNKNOWN, renamed_units=(("php8.2-fpm", "php8.3-fpm"),))
    monkeypatch.setattr(MemoryService, "look", AsyncMock(return_value=view))
    found = {(row.message, row.fix) for row in failed(await rows(tmp_path, cluster_file("connections-unit")))}
    assert found == {("unit php8.2-fpm is now php8.3-fpm", "Run `watchkeeper config update app2`")}


async def test_a_plugin_that_raises_is_one_failed_row() -> None:
    async def broken() -> str:
        raise KeyError("x")

    [row] = await ended({"answers": broken})
    assert row.status is ConnectionTestStatus.FAILED
    assert row.message == "its plugin failed: KeyError: 'x'"


@pytest.mark.parametrize(
    ("why", "does"),
    [
        ("name db9 cannot be resolved", "DNS"),
        ("connection refused", "Start the service"),
        ("no answer within 2 s", "firewalls"),
        ("MongoDB refused the user 'monitor': wrong password, or no such user", "username and password"),
        ("the token was refused (HTTP 401)", "Compare the token"),
        ("HTTP 403", "token"),
        ("the user '' may not read the status: grant it the role clusterMonitor", "Set username and password"),
        (
            "MongoDB asks for a login: add username and password to [replica_set]",
            "Set username and password in [replica_set]",
        ),
        ("TLS: certificate has expired", "certificate"),
        ("no such socket /run/haproxy.sock", "path"),
        ("an unknown error", "look"),
    ],
)
def test_a_plain_text_of_an_older_plugin_gets_its_fix(why: str, does: str) -> None:
    assert does in CheckFailed(why, default_fix="look at it").fix


def test_the_code_selects_the_fix_whatever_the_text_says() -> None:
    assert "DNS" in CheckFailed(Reason("certificate-closed.example fehlt", ReasonCode.UNRESOLVED_NAME)).fix
    assert CheckFailed(Reason("redirect to /closed"), default_fix="read the log").fix == "read the log"


@pytest.mark.parametrize(
    ("health", "path", "repeats"),
    [
        ('plugin = "http"\npath = "/health?token=hunter22"', "/health/", True),
        ('plugin = "http"', "", True),
        ('plugin = "http"\npath = "/?page=health"', "/?page=login", False),
        ('plugin = "tcp"', "/", False),
    ],
)
async def test_a_probe_that_repeats_the_health_check_is_a_warning(
    tmp_path: Path, health: str, path: str, repeats: bool
) -> None:
    async with serving(answer(b"")) as port:
        node = f'[[nodes]]\nname = "app1"\naddress = "127.0.0.1"\nport = {port}\nroles = ["app"]\n'
        probe = f'[[probes]]\nname = "shop"\nurl = "http://127.0.0.1:{port}{path}"\n'
        row = (await rows(tmp_path, f'name = "c"\n[health]\n{health}\nport = {port}\n{node}{probe}'))["shop", "probe"]
    assert (row.status, row.is_warning, "reads from the database" in row.fix) == ("ok", repeats, repeats)


async def test_each_probe_has_a_row(tmp_path: Path) -> None:
    async with serving(answer(b"", "404 Not Found")) as working, serving(answer(b"", "503 Unavailable")) as failing:
        async with serving(answer(b"")) as closed:
            ports = {"working": working, "failing": failing, "closed": closed}
        tables = (f'[[probes]]\nname = "{name}"\nurl = "http://127.0.0.1:{port}/"\n' for name, port in ports.items())
        found = await rows(tmp_path, 'name = "c"\n' + "".join(tables))
    assert found["working", "probe"].status is ConnectionTestStatus.OK
    assert found["working", "probe"].is_warning
    assert "`expect_status`" in found["working", "probe"].fix
    assert {row.subject for row in failed(found)} == {"failing", "closed"}
    assert found["failing", "probe"].message == "HTTP 503"
    assert "`url`" in found["closed", "probe"].fix


@pytest.mark.parametrize(
    ("refusal", "setting", "warns", "text"),
    [
        ("", "", False, "changes are written to its configuration"),
        ("read-only", "", True, "`persist = false`"),
        ("read-only", "[safety]\npersist = false\n", False, "`persist = false`"),
    ],
)
async def test_a_row_says_whether_changes_last_and_names_the_setting(
    tmp_path: Path, refusal: str, setting: str, warns: bool, text: str
) -> None:
    world(tmp_path.name).balancers["lb1"].config_read_only_reason = refusal
    row = (await rows(tmp_path, cluster_file(tmp_path.name) + setting))["lb1", "reloads"]
    assert (row.status, row.is_warning) == (ConnectionTestStatus.OK, warns)
    assert text in f"{row.message} {row.fix}"
