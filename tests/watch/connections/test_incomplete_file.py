"""The connection test warns of a file that compares nothing, and of a probe that bypasses the load balancer."""

from pathlib import Path

import pytest

from plugins._shared.host.local import LocalShell
from tests.memory import cluster_file, world
from tests.memory.nodes import MemoryShells
from tests.plugins.support.http_server import answer, serving
from tests.watch.connections.connection_rows import failed, rows

pytestmark = pytest.mark.virtual_time


async def test_a_missing_application_table_is_a_warning(tmp_path: Path) -> None:
    found = await rows(tmp_path, cluster_file("no-application"))
    row = found["application", "files"]
    assert (row.is_warning, "are not compared" in row.message, failed(found)) == (True, True, [])
    assert row.fix.startswith("Add [application]")


@pytest.mark.parametrize(("servers", "is_warning"), [((), True), (("app1", "app2", "app3"), False)])
async def test_a_file_that_no_server_has_is_a_warning(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, servers: tuple[str, ...], is_warning: bool
) -> None:
    monkeypatch.setattr(MemoryShells, "on", lambda *_: LocalShell())
    for name in servers:
        (tmp_path / f"{name}.key").write_text("key")
    table = (
        f'[application]\ndirectory = "{tmp_path}"\nkey_files = ["{{node}}.key"]\noptional_files = ["{{node}}.key"]\n'
    )
    row = (await rows(tmp_path, cluster_file("application-files") + table))["application", "files"]
    assert (row.status, row.is_warning, "no such file" in row.message) == ("ok", is_warning, is_warning)


@pytest.mark.parametrize(
    ("server_host", "is_same_port", "listener", "is_warning"),
    [
        ("lb1", True, "0.0.0.0", True),
        ("lb1", True, "127.0.0.1", False),
        ("lb1", False, "0.0.0.0", None),
        ("app1", True, "0.0.0.0", None),
    ],
)
async def test_a_probe_with_the_port_of_a_server_beside_the_load_balancer_is_a_warning(
    tmp_path: Path, server_host: str, is_same_port: bool, listener: str, is_warning: bool | None
) -> None:
    world("probe-route").vrrp_election.listeners["lb1"] = (listener,)
    async with serving(answer(b"")) as port:
        server = f'address = "app1"\nssh = "{server_host}"\nport = {port if is_same_port else 1}'
        text = cluster_file("probe-route", failover=True).replace('address = "app1"', server)
        text = text.replace('address = "lb1"', 'address = "lb1"\nalso = ["127.0.0.1"]')
        found = await rows(tmp_path, f'{text}[[probes]]\nname = "site"\nurl = "http://127.0.0.1:{port}/"\n')
    row = found.get(("site", "route"))
    assert (row and row.is_warning) is is_warning
