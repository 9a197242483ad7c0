"""Several consoles probe through a real HAProxy, and learn of each other through a real replica set."""

import asyncio
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from pymongo import MongoClient

from console.base.secrets import Secret
from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.cluster.snapshot import Traffic
from console.config.clusterfile import ClusterFile
from console.ports.plugins import Context, PluginLoader, find_bundled_dir
from console.presentation.summaries import summarize_service
from console.session import Session
from console.watch.monitor import Monitor
from plugins.mongodb import MongoDB
from plugins.mongodb.notes import NOTE_PREFIX
from tests.live.haproxy import run_haproxy
from tests.live.sites.processes import free_port, short_folder
from tests.live.sites.site import Node
from tests.outages import clients
from tests.plugins.support.haproxy_process import HEAD
from tests.plugins.support.mongod_set import HOST, MONITOR, MongodSet, mongod_set

pytestmark = [pytest.mark.live, pytest.mark.timeout(300)]

PATIENCE_S = 60.0
CLUSTER_FILE = """\
name = "shop"
[health]
plugin = "http"
path = "/health"
[replica_set]
plugin = "mongodb"
uri = "{uri}"
username = "monitor"
password = {{ env = "MONITOR_PASSWORD" }}
[[balancers]]
name = "lb1"
plugin = "haproxy"
socket = "unix://{folder}/admin"
[[probes]]
url = "http://{host}:{port}/"
"""


class Application(BaseHTTPRequestHandler):
    """The page of the probe works, and that of the clients does not."""

    def do_GET(self) -> None:
        self.send_response(500 if self.path == "/orders" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(scope="module")
def members(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MongodSet]:
    """Neither of its users may write, and `limited` lacks the privilege inprog."""
    with mongod_set(tmp_path_factory.mktemp("set"), key=True) as found:
        with found.client(found.ports[0]) as client:
            privilege = {"resource": {"cluster": True}, "actions": ["replSetGetStatus"]}
            config = {"resource": {"db": "local", "collection": "system.replset"}, "actions": ["find"]}
            client.admin.command("createRole", "limited", privileges=[privilege, config], roles=[])
            client.admin.command("createUser", "limited", pwd="look", roles=["limited"])
            client.admin.command("createUser", "monitor", pwd="look", roles=MONITOR)
        yield found


@pytest.fixture
def site(members: MongodSet, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[Path, str]]:
    """The cluster file, and the URL of the clients."""
    monkeypatch.setenv("MONITOR_PASSWORD", "look")
    port = free_port()
    with short_folder() as folder, ThreadingHTTPServer((HOST, 0), Application) as server:
        proxies = f"frontend web\n bind {HOST}:{port}\n default_backend app\n"
        proxies += f"backend app\n server app1 {HOST}:{server.server_port}\n"
        (folder / "haproxy.cfg").write_text(HEAD.format(folder=folder) + proxies)
        nodes = (
            Node(name="app1", address=HOST, role="app", port=server.server_port),
            Node(name="db1", address=HOST, role="member", port=members.ports[0]),
        )
        text = CLUSTER_FILE.format(uri=members.uri(), folder=folder, host=HOST, port=port)
        (folder / "shop.toml").write_text(text + "".join(node.text for node in nodes))
        threading.Thread(target=server.serve_forever, args=(0.1,)).start()
        try:
            with run_haproxy(folder / "haproxy.cfg", wait_for=folder / "admin"):
                yield folder / "shop.toml", f"http://{HOST}:{port}/orders"
        finally:
            server.shutdown()


def get_header(monitor: Monitor) -> list[str]:
    return [phrase.text for phrase in summarize_service(monitor.snapshot.availability, figures=True)]


def get_clients(monitor: Monitor) -> Traffic:
    return monitor.snapshot.availability.requests.traffic


async def test_the_probes_of_a_read_only_colleague_are_no_clients(site: tuple[Path, str], tmp_path: Path) -> None:
    path, url = site
    read_file = partial(ClusterFile.read, path, PluginLoader((find_bundled_dir("plugins"),)))
    async with (
        Session.open(read_file(), tmp_path / "ann") as ann,
        Session.open(read_file(), tmp_path / "bob", read_only=True) as bob,
    ):
        consoles = ann, bob
        with ann.subscribe(lambda *_: None), bob.subscribe(lambda *_: None):
            wait = partial(wait_until, timeout_s=PATIENCE_S, stable_for_s=6.0, interval_s=0.5)
            with clients.repeat(partial(clients.request, url), 3) as attempts:
                expected = [["requests fail", "replica set accepts writes"]] * 2
                headers = await wait(lambda: list(map(get_header, consoles)), holds=expected.__eq__)
                assert headers == expected
                assert [get_clients(console).succeeded for console in consoles] == [0, 0]
            assert {attempt.outcome for attempt in attempts} == {"HTTP 500"}

            # Without any client, only the probes speak for the site.
            def list_evidence() -> list[str]:
                return [console.snapshot.availability.requests.evidence.split(" from ")[0] for console in consoles]

            assert await wait(list_evidence, holds=(["probes get answers"] * 2).__eq__) == ["probes get answers"] * 2
            counted = [console.snapshot.availability.requests.totals.failed for console in consoles]
            assert counted == [len(attempts)] * 2


@asynccontextmanager
async def connect(members: MongodSet, user: str) -> AsyncIterator[MongoDB]:
    settings = MongoDB.Settings(uri=members.uri(), username=user, password=Secret("look"), deadline_s=10.0)
    port = MongoDB(settings, Context(name="rs0"))
    try:
        yield port
    finally:
        await port.close()


async def test_notes_need_a_login_but_no_primary_and_end_with_their_console(members: MongodSet) -> None:
    async def wait_for_notes(port: MongoDB, *expected: str) -> None:
        notes = await wait_until(port.list_notes, PATIENCE_S, holds=lambda notes: sorted(notes) == [*expected])
        assert sorted(notes) == [*expected]

    with members.client(members.ports[0]) as root:  # so this is the last test of this file
        root.admin.command("replSetStepDown", 600, force=True)
        version = root.admin.command("hello")["topologyVersion"]
    async with connect(members, "monitor") as reader, connect(members, "limited") as limited, TaskOwner() as tasks:
        await reader.look()
        await limited.look()
        with MongoClient(members.addresses[0], directConnection=True) as stranger:
            options = {"topologyVersion": version, "maxAwaitTimeMS": 3000, "comment": f"{NOTE_PREFIX}stranger"}
            hello = tasks.start_shared(asyncio.to_thread(stranger.admin.command, "hello", **options))
            while not hello.done():
                assert await reader.list_notes() == []
                await asyncio.wait([hello], timeout=0.5)
            assert not hello.result()["isWritablePrimary"]
        tasks.start_shared(limited.show_note("limited", 600))
        async with connect(members, "monitor") as colleague:
            await colleague.look()
            tasks.start_shared(colleague.show_note("colleague", 600))
            await wait_for_notes(reader, "colleague", "limited")
            await wait_for_notes(limited, "limited")
        await wait_for_notes(reader, "limited")
