"""What the access logs show of real clients behind Varnish, Traefik and nginx."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import asyncio
import os
import re
import subprocess
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from tempfile import mkdtemp

import pytest

from console.base.system.waiting import wait_until
from console.cluster.snapshot import Availability, Snapshot, SuccessState
from console.session import Session
from tests.change.memory_session import open_cluster_file
from tests.live.sites.processes import until
from tests.live.unmanaged import balancers
from tests.live.unmanaged.clients import run_clients, send_new_request
from tests.live.unmanaged.site import BalancerConfigurator, Site, format_balancer_table

pytestmark = pytest.mark.live

PATIENCE_S = 90.0
REFUSED = 3
BOTH_BALANCERS = pytest.mark.parametrize("configure", [balancers.configure_varnish, balancers.configure_traefik])


@pytest.fixture
def site() -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(Path(mkdtemp()), stack)


@asynccontextmanager
async def open_console(site: Site) -> AsyncIterator[Session]:
    async with open_cluster_file(site.folder, (site.folder / "cluster.toml").read_text()) as session:
        yield session


async def wait_for(session: Session, holds: Callable[[Snapshot], bool]) -> Snapshot:
    snapshot = await wait_until(lambda: session.snapshot, PATIENCE_S, holds=holds)
    assert holds(snapshot), snapshot.availability.requests.describe()
    return snapshot


def get_requests(snapshot: Snapshot) -> Availability:
    return snapshot.availability.requests


def are_successes_counted(snapshot: Snapshot) -> bool:
    return (
        get_requests(snapshot).result is SuccessState.YES and "access logs counted" in get_requests(snapshot).evidence
    )


def list_counted_servers(snapshot: Snapshot) -> list[str]:
    return [server.name for server in snapshot.app_servers if any(e.requests is not None for e in server.entries)]


@BOTH_BALANCERS
async def test_failing_clients_outweigh_the_probe(site: Site, configure: BalancerConfigurator) -> None:
    site.start_balancer(configure)
    with run_clients(site.address, "/work", "/slow/0"):
        async with open_console(site) as session:
            for _ in range(3):
                site.fault.unlink(missing_ok=True)
                await wait_for(session, lambda now: are_successes_counted(now) and not get_requests(now).traffic.failed)
                site.fault.touch()
                began_s = time.monotonic()
                snapshot = await wait_for(session, lambda now: get_requests(now).is_failing)
                print(f"{configure.__name__}: requests fail after {time.monotonic() - began_s:.1f} s")
                assert "the access logs count errors" in get_requests(snapshot).evidence
                assert [probe.result for probe in snapshot.probes] == [SuccessState.YES]
        assert "the access logs count errors" in site.run("check", REFUSED)


@BOTH_BALANCERS
def test_the_only_server_with_clients_is_not_drained(site: Site, configure: BalancerConfigurator) -> None:
    if configure is balancers.configure_varnish:
        site.start_balancer(configure)
        subprocess.run(["varnishadm", "-n", f"{site.folder}/varnish", "backend.set_health", "s2", "sick"], check=True)
    else:
        site.start_balancer(configure, used=("app1", "app2"))
    site.write_cluster_file(wait_s=3)  # with one peer in use, the series may prove nothing
    with run_clients(site.address, slow_path="/slow/0") as results:
        until(lambda: str(site.read_status()["findings"]), lambda text: "app3 gets no clients" in text, "a finding")
        site.run("run drain app1 --reason test --confirm app1")
        refusal = site.run("run drain app2 --reason test --confirm shop", REFUSED)
    assert "not counted: app3 gets no clients" in refusal
    assert "ready app1" in refusal
    assert results
    assert not any(results)


def test_idle_servers_with_a_buffer_make_no_drain_safe(site: Site) -> None:
    for name in ("app1", "app2"):
        site.set_log_options(name, "combined buffer=1m")
    site.start_balancer(balancers.configure_nginx, used=("app3",))
    with run_clients(site.address, slow_path="/slow/0"):
        refusal = site.run("run drain app3 --reason test --yes", REFUSED)
    assert "it is unknown whether app1 and app2 get clients" in refusal
    assert "flush=5s" in refusal
    assert not site.get_flag("app3").exists()


def test_the_clients_of_nginx_are_counted_through_its_reloads(site: Site) -> None:
    site.start_balancer(balancers.configure_nginx)
    site.write_cluster_file(has_flags=False)
    table = {
        "name": "lb1",
        "plugin": "nginx",
        "host": "local",
        "program": [balancers.find_program("nginx"), "-e", f"{site.folder}/lb.errors", "-c", f"{site.folder}/lb.conf"],
        "pid_file": f"{site.folder}/lb.nginx-pid",
        "access_log": f"{site.folder}/{{node}}.access",
    }
    with (site.folder / "cluster.toml").open("a") as file:
        file.write(format_balancer_table(table))
    with run_clients(site.address, "/work", "/slow/0"):
        assert re.search(r"Clients: none of \d+ requests failed", site.run("run restart app1 --reason test --yes"))
        site.fault.touch()
        assert "the access logs count errors" in site.run("check", REFUSED)


async def test_a_rotation_a_buffer_and_another_format_give_no_false_answer(site: Site) -> None:
    site.start_balancer(balancers.configure_traefik)
    site.fault.touch()
    assert all(send_new_request(site.address, path="/work") for _ in range(90)), "old errors"
    site.fault.unlink()
    seen: list[Snapshot] = []

    async def observe(holds: Callable[[Snapshot], bool]) -> Snapshot:
        return await wait_for(session, lambda now: seen.append(now) or holds(now))

    async def count_more(name: str) -> None:
        before = (
            (await observe(lambda now: name in list_counted_servers(now))).find_app_server(name).entries[0].requests
        )
        await observe(lambda now: (now.find_app_server(name).entries[0].requests or 0) > before + 10)

    with run_clients(site.address, "/work", "/slow/0") as results:
        async with open_console(site) as session:
            await observe(are_successes_counted)
            (site.folder / "app1.access").rename(site.folder / "app1.access.1")
            subprocess.run(["nginx", "-e", "stderr", "-c", f"{site.folder}/app1.conf", "-s", "reopen"], check=True)  # noqa: ASYNC221
            (site.folder / "app3.access").write_text("")  # as `copytruncate` does
            await count_more("app1")
            await count_more("app3")
            assert not any(results)
            assert not get_requests(session.snapshot).totals.failed
    site.set_log_options("app1", "combined buffer=1m")
    site.set_log_options("app2", "short")
    with run_clients(site.address, "/work", "/slow/0"):
        async with open_console(site) as session:
            await count_more("app3")
            last = await observe(
                lambda now: get_requests(now).is_only_probed and get_requests(now).totals.answered > 50
            )
    assert list_counted_servers(last) == ["app3"]
    assert not [now for now in seen if get_requests(now).is_failing or any(s.has_no_clients for s in now.app_servers)]
    assert "app1.access has no recent line: it is buffered" in get_requests(last).evidence


def measure_ssh_cpu_s() -> float:
    """The CPU time of the sshd of this test, with its sessions and all that these have run."""
    total_ticks = 0
    rows = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            head, _, fields = path.read_text().rpartition(") ")
            rows[int(path.parent.name)] = head, fields.split()
    family = {pid for pid, (head, fields) in rows.items() if "sshd" in head and int(fields[1]) == os.getpid()}
    while family:
        total_ticks += sum(int(ticks) for pid in family for ticks in rows[pid][1][11:15])
        family = {pid for pid, (_, fields) in rows.items() if int(fields[1]) in family}
    return total_ticks / os.sysconf("SC_CLK_TCK")


def send_to_each_server(site: Site, per_s: int, seconds: int) -> None:
    """To the status page, which needs no application."""
    headers = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0"}
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(HTTPConnection("127.0.0.1", port))) for port in site.ports.values()]
        began_s = time.monotonic()
        for number in range(per_s * seconds):
            time.sleep(max(0.0, began_s + number / per_s - time.monotonic()))
            for connection in connections:
                connection.request("GET", "/watchkeeper-status?auto", headers=headers)
                connection.getresponse().read()


async def test_200_requests_a_second_are_counted_exactly(site: Site) -> None:
    site.write_cluster_file(has_probe=False)
    count = len(site.ports)
    async with open_console(site) as session:
        await wait_for(session, lambda now: len(list_counted_servers(now)) == count)
        session.poller.record_user_activity()
        began_s, cpu_s = time.monotonic(), measure_ssh_cpu_s()
        await asyncio.to_thread(send_to_each_server, site, 200, 20)
        share = (measure_ssh_cpu_s() - cpu_s) / (time.monotonic() - began_s) / count
        print(f"All reads of the console, with sshd: {100 * share:.2f} % of a core on each server")
        last = await wait_for(session, lambda now: get_requests(now).totals.answered >= count * 200 * 20)
    assert [server.entries[0].requests for server in last.app_servers] == [200 * 20] * count
