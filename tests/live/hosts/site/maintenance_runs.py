"""Runs and kills maintenance actions on the site."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from tests.live.hosts.layout import BALANCERS
from tests.live.hosts.site.clients import Clients
from tests.live.hosts.site.site import Site

DATA_PATH = "/var/lib/mongodb"
REASON = ("--reason", "a test")


async def read_refusals(site: Site, *arguments: str) -> str:
    output = await site.alice.call("plan", *arguments)
    assert output.code == 3, output.text
    return " ".join(output.text.split())


async def kill_at_each_step(site: Site, steps: int, action: str, target: str, *options: str) -> None:
    """Kill the console when a step begins, and resume the run in a new process, until it is done."""
    command, confirmation = ("run", action, target, *options), (*REASON, "--confirm", target)
    for step in range(1, steps + 1):
        process, events = await site.alice.start(*command, *confirmation, "--json"), []
        while not events or (events[-1]["kind"], events[-1]["step"]) != ("doing", step):
            line = await process.stdout.readline()
            assert line, (events, await process.communicate())
            events.append(json.loads(line))
        await site.alice.kill(process)
        command = ("journal", "resume", (await site.alice.read_json("journal", "unfinished"))["run"])
    print((await site.alice.succeed(*command, *confirmation)).text)  # noqa: T201


def assert_unharmed(clients: Clients) -> None:
    print(f"{clients.request_count} requests, {len(clients.acknowledged_writes)} acknowledged writes")  # noqa: T201
    assert clients.acknowledged_writes
    lost = clients.count_lost_writes()
    assert (lost, clients.failures) == (0, []), f"{lost} lost writes; failed requests: {clients.failures}"


@contextmanager
def expect_unharmed_clients(site: Site) -> Iterator[None]:
    """Clients use each load balancer by its own address. No request may fail, and no write may be lost."""
    with ExitStack() as stack:
        groups = [stack.enter_context(site.make_clients(site.layout.service(host))) for host in BALANCERS]
        yield
    for clients in groups:
        assert_unharmed(clients)


async def read_places(site: Site, server: str, field: str) -> dict[str, Any]:
    """A field of the server's place on each load balancer, as `status` shows it."""
    servers = (await site.alice.read_json("status"))["app_servers"]
    return {pool["balancer"]: pool[field] for row in servers if row["name"] == server for pool in row["pools"]}
