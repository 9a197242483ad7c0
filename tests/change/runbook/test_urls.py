"""The condition `the URL answers`: where its request goes, and which answers it accepts."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.base.system.files import write_atomically
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols import Refused
from console.watch.instances.url_check import resolve_url
from tests.change.runbook.operator import Says, begun, followed
from tests.change.sharing.colleagues import open_console
from tests.memory import cluster_file

RUNBOOK = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "s"\ncheck = "the URL answers"\n'
HEALTH = '[health]\nplugin = "http"\nport = 8080\npath = "/health"\nhost = "shop.example"'
PROBE = '\n[[probes]]\nurl = "https://shop.example/start"\n'


@pytest.fixture
def file() -> ClusterFile:
    text = cluster_file("shop").replace('[health]\nplugin = "memory"\nworld = "shop"', HEALTH) + PROBE
    return ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))


@pytest.fixture
async def site_url() -> AsyncIterator[str]:
    """Every page shows `version 2`, apart from /gone, and from /private without its headers."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = await reader.read(4096)
        is_denied = b" /private " in request and b"X-App: shop\r\nX-Key: hunter2\r\n" not in request
        status = 404 if b" /gone " in request or is_denied else 200
        writer.write(f"HTTP/1.1 {status} X\r\nContent-Length: 9\r\nConnection: close\r\n\r\nversion 2".encode())
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/"


def test_a_path_is_on_the_server_of_the_target_or_else_on_the_site(file: ClusterFile) -> None:
    target = resolve_url(file, "/login", "app2", ())
    assert (target.address, target.settings) == ("app2", {"port": 8080, "host": "shop.example", "path": "/login"})
    assert resolve_url(file, "/login", "", ()) == ("shop.example", 443, {"scheme": "https", "path": "/login"})


def test_a_complete_url_must_name_a_host_of_the_cluster_file(file: ClusterFile) -> None:
    assert resolve_url(file, "http://db1:9216/metrics", "", ())[:2] == ("db1", 9216)
    assert resolve_url(file, "http://192.0.2.100/", "", ["192.0.2.100/24"])[:2] == ("192.0.2.100", 80)
    with pytest.raises(Refused, match=r"other\.example is not in the cluster file"):
        resolve_url(file, "http://other.example/", "", ())


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ('url = "/"\nexpect = "version 2"', ""),
        ('url = "/gone"\nexpect_status = [404]', ""),
        ('url = "/gone"', "404"),
        ('url = "/"\nexpect = "version 3"', "version 3"),
    ],
)
async def test_status_and_text_decide(tmp_path: Path, site_url: str, fields: str, problem: str) -> None:
    async with open_console(tmp_path, "ann", lambda text: f'{text}\n[[probes]]\nurl = "{site_url}"\n') as ann:
        operator = Says()
        run, _ = await followed(await begun(ann, operator, RUNBOOK + fields))
    assert run.progress.outcome == ("stopped" if problem else "done"), operator.problems
    assert not problem or problem in operator.problems[0].problem


async def test_headers_are_sent_and_their_secret_is_not_stored(tmp_path: Path, site_url: str) -> None:
    write_atomically(tmp_path / "key", "hunter2\n")
    fields = f'url = "/private"\nheaders = {{ X-App = "shop", X-Key = {{ file = "{tmp_path}/key" }} }}'
    async with open_console(tmp_path, "ann", lambda text: f'{text}\n[[probes]]\nurl = "{site_url}"\n') as ann:
        run, _ = await followed(await begun(ann, operator := Says(), RUNBOOK + fields))
        stored = repr([record.body for record in ann.journal.read_records()])
    assert (run.progress.outcome, "hunter2" in stored) == ("done", False), operator.problems
