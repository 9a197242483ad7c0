"""A real nginx: the failures that are counted in its error log equal those that its clients get."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest
from msgspec.structs import replace

from console import api
from console.cli.contract.behaviour import poll_until
from plugins.nginx import Nginx
from plugins.probe import REFERRER
from tests.change.runbook.commands import LocalShells
from tests.contract.nginx_process import installed, nginx_process, nodes_at
from tests.plugins.logs.test_client_counter import append, make_line

pytestmark = pytest.mark.live

NAMES = ("app1", "app2", "app3")
ANSWERS = {
    "good": b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
    "large header": b"HTTP/1.1 200 OK\r\nX: " + b"x" * 20_000 + b"\r\n\r\n",
    "crash": b"",
    "cut": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf",
}


@dataclass
class Site:
    nginx: Nginx
    url: str
    faults: dict[str, str]
    error_log: Path

    async def send(self, method: str, count: int, headers: dict[str, str] | None = None) -> int:
        """Returns how many of the requests have failed."""
        served_count = 0
        async with httpx.AsyncClient(headers=headers) as client:
            for _ in range(count):
                with suppress(httpx.RemoteProtocolError):
                    served_count += (await client.request(method, self.url)).is_success
        return count - served_count

    async def read_counts(self, problem_count: int) -> api.BalancerView:
        def is_counted(view: api.BalancerView) -> bool:
            return sum(each.errors + each.answers.retries for each in view.facts.backends) >= problem_count

        return await poll_until(self.nginx.look, is_counted, "the failures are counted")


@asynccontextmanager
async def open_site(folder: Path, edits: Sequence[tuple[str, str]] = ()) -> AsyncIterator[Site]:
    faults: dict[str, str] = {}

    async def answer(name: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(ANSWERS[faults.get(name, "good")])
        writer.close()

    async with AsyncExitStack() as stack:
        addresses = []
        for name in NAMES:
            server = await asyncio.start_server(lambda *pair, name=name: answer(name, *pair), "127.0.0.1")
            stack.callback(server.close)
            addresses.append(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
            append(folder / name, make_line())
        error_log = folder / "error.log"
        process = stack.enter_context(nginx_process(installed("nginx"), addresses, head=f"error_log {error_log};"))
        nodes = tuple(replace(node, shell=node.name) for node in nodes_at([*addresses, "127.0.0.1:9"])[:3])
        context = api.Context(name="lb1", shells=LocalShells(), lines=nodes, hosts={name: name for name in NAMES})
        nginx = Nginx(replace(process.settings, upstreams=["app"], access_log=f"{folder}/{{node}}"), context)
        stack.push_async_callback(nginx.close)
        await poll_until(nginx.look, lambda view: view.facts.backends, "the access logs are counted")
        for old, new in edits:
            for path in (process.app, process.folder / "nginx.conf"):
                path.write_text(path.read_text().replace(old, new))
        await nginx._configuration._reload(10)
        await asyncio.sleep(1)  # the entries have whole seconds, and older ones than the first read are left out
        yield Site(nginx, process.url, faults, error_log)


NEVER_SKIPPED = ("max_fails=2", "max_fails=0")
NO_RETRIES = ("access_log off;", "access_log off; proxy_next_upstream off;")
TWO_TRIES = ("access_log off;", "access_log off; proxy_next_upstream_tries 2;")
ALL_RETRIES = ("access_log off;", "access_log off; proxy_next_upstream error invalid_header non_idempotent;")
HOST_NAMES = ("server 127.0.0.1", "server localhost")


@pytest.mark.parametrize(
    ("fault", "method", "edits", "is_repeated"),
    [
        ("crash", "POST", [], False),
        ("crash", "GET", [], True),
        ("crash", "GET", [NO_RETRIES], False),
        ("large header", "GET", [], False),
        ("large header", "POST", [ALL_RETRIES], True),
        ("cut", "GET", [], False),
    ],
)
async def test_a_failure_that_its_server_has_not_logged_is_counted(
    tmp_path: Path, fault: str, method: str, edits: list[tuple[str, str]], is_repeated: bool
) -> None:
    async with open_site(tmp_path, [NEVER_SKIPPED, *edits]) as site:
        site.faults["app2"] = fault
        await site.send(method, 6, REFERRER)
        probe_count = site.error_log.read_text().count("[error]")
        failed_count = await site.send(method, 9)
        attempt_count = site.error_log.read_text().count("[error]") - probe_count
        view = await site.read_counts(attempt_count)
    assert (probe_count > 0, attempt_count > 0, failed_count) == (True, True, 0 if is_repeated else attempt_count)
    counts = [(entry.errors, entry.answers.retries) for entry in view.servers]
    assert counts == [(0, 0), (failed_count, attempt_count - failed_count), (0, 0)]


@pytest.mark.parametrize("edits", [[], [NEVER_SKIPPED], [NEVER_SKIPPED, HOST_NAMES], [NEVER_SKIPPED, TWO_TRIES]])
async def test_a_request_that_fails_on_all_servers_is_one_failure(tmp_path: Path, edits: list[tuple[str, str]]) -> None:
    async with open_site(tmp_path, edits) as site:
        site.faults.update(dict.fromkeys(NAMES, "crash"))
        failed_count = await site.send("GET", 8)
        view = await site.read_counts(site.error_log.read_text().count("[error]"))
    assert [backend.errors for backend in view.facts.backends] == [failed_count] == [8]


async def test_a_missing_error_log_is_reported(tmp_path: Path) -> None:
    async with open_site(tmp_path) as site:
        site.error_log.unlink()
        site.error_log.mkdir()
        view = await poll_until(site.nginx.look, lambda view: view.facts.log_problem, "the problem is reported")
    assert view.facts.log_problem.startswith("the errors of nginx itself (")


async def test_an_error_log_without_the_errors_is_reported(tmp_path: Path) -> None:
    async with open_site(tmp_path, [("error.log;", "error.log crit;")]) as site:
        view = await poll_until(site.nginx.look, lambda view: view.facts.log_problem, "the problem is reported")
    assert view.facts.log_problem == "the errors of nginx itself (`error_log` of lb1 leaves them out)"
