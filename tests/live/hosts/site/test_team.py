"""Two operators continue each other's runs, with only port 22 and the printed permissions."""

import asyncio
import json
import os
import pty
import time
from asyncio.subprocess import PIPE
from collections import Counter
from collections.abc import Callable
from compression import zstd
from typing import NamedTuple

import pytest

from tests.live.hosts.site.clusterfile import make_cluster_file
from tests.live.hosts.site.files import UNITS
from tests.live.hosts.site.operators import CLUSTER, Operator
from tests.live.hosts.site.site import Site

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

LEASE_TTL_S = 8
SAFETY = f"\n[safety]\nlease_ttl_s = {LEASE_TTL_S}\n"
PATCH = ("run", "rolling-patch", "--reason", "kernel", "--param")


class Attempt(NamedTuple):
    run: str
    code: int
    text: str


async def run_runbook(operator: Operator, *arguments: str, kill_at: tuple[str, str] = ("never", "")) -> Attempt:
    """Answer each question on a terminal with yes; `kill -9` at the first event of a stage that contains a text."""
    keyboard, terminal = pty.openpty()
    argv = operator.make_command("watchkeeper", "runbook", *arguments, "--confirm", CLUSTER, "--json")
    process = await asyncio.create_subprocess_exec(
        *argv, stdin=terminal, stdout=PIPE, stderr=PIPE, start_new_session=True
    )
    event = {}
    try:
        async for line in process.stdout:
            event = json.loads(line)
            if event["stage"] == kill_at[0] and event["kind"] != "plan" and kill_at[1] in line.decode():
                await operator.kill(process)
                await asyncio.sleep(LEASE_TTL_S)
                break
            if event["kind"] == "stage" and event["stage"].endswith(("/2", "/3")):
                os.write(keyboard, b"y\n")
        _, errors = await process.communicate()
    finally:
        if process.returncode is None:
            await operator.kill(process)
        os.close(keyboard)
        os.close(terminal)
    return Attempt(event.get("runbook_run", ""), process.returncode, f"{event}\n{errors.decode()}")


def list_unit_jobs(site: Site, host: str, role: str, since_s: float) -> list[str]:
    """The stops and starts of the service that systemd has completed."""
    lines = site.lab.run(
        host, "journalctl", "-o", "json", f"--since=@{since_s:.0f}", f"UNIT={UNITS[role][0]}.service", "JOB_RESULT=done"
    )
    return [json.loads(line)["JOB_TYPE"] for line in lines.splitlines()]


async def read_journal(operator: Operator) -> list[dict]:
    return [json.loads(line) for line in (await operator.succeed("journal", "export")).stdout.splitlines()]


async def test_rolling_patch_is_killed_at_each_kind_of_stage_and_finished_by_the_other_user(
    site: Site, record_property: Callable[..., None]
) -> None:
    await site.prepare(make_cluster_file(site.layout) + SAFETY)
    primary, since_s, (operator, other) = site.database.find_primary(), time.time(), (site.alice, site.bob)
    kills = (
        *(
            ("2", ""),
            ("5/app2/1", "proved"),
            ("5/app2/2", ""),
            ("5/app2/3", ""),
            ("5/app2/5", "proved"),
            ("5/app2/6", ""),
        ),
        *((f"6/{primary}/1", "proved"), (f"6/{primary}/2", "")),
    )
    arguments = (*PATCH, f"only=app2,{primary}", "--param", "absence=10s")
    with site.make_clients() as clients:
        for kill in kills:
            attempt = await run_runbook(operator, *arguments, kill_at=kill)
            assert attempt.code == -9, (kill, attempt.text)
            operator, other, arguments = other, operator, ("resume", attempt.run, "--take-over")
        attempt = await run_runbook(operator, *arguments)
    assert attempt.code == 0, attempt.text
    assert (
        list_unit_jobs(site, "app2", "app", since_s)
        == list_unit_jobs(site, primary, "member", since_s)
        == ["stop", "start"]
    )
    records = await read_journal(operator)
    stages = [
        "1",
        "2",
        "3",
        "4",
        *(f"5/app2/{number}" for number in range(1, 7)),
        *(f"6/{primary}/{number}" for number in range(1, 8)),
        "7",
    ]
    assert [record["detail"]["stage"] for record in records if record["event.kind"] == "runbook.ended"] == stages
    report = (await other.succeed("runbook", "report", attempt.run)).stdout
    assert Counter(line.partition("@")[0] for line in report.splitlines())["- taken over by: bob"] == len(kills) // 2
    assert "outcome: **done**" in report
    assert (await read_journal(other))[-1]["detail"]["taken_over_by"] == f"{operator.name}@bastion"
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    record_property("requests", clients.request_count)


@pytest.mark.parametrize("kill", [("2", ""), ("5/app2/1", "proved"), ("5/app2/3", ""), ("5/app2/4", "")], ids=str)
async def test_the_other_user_rolls_it_back(site: Site, kill: tuple[str, str]) -> None:
    await site.prepare(make_cluster_file(site.layout) + SAFETY)
    with site.make_clients() as clients:
        killed = await run_runbook(site.alice, *PATCH, "only=app2", kill_at=kill)
        assert killed.code == -9, killed.text
        await site.bob.succeed("runbook", "resume", killed.run, "--take-over", "--roll-back", "--confirm", CLUSTER)
    servers = (await site.bob.read_json("status"))["app_servers"]
    assert {(server["health"], pool["admin"]) for server in servers for pool in server["pools"]} == {("up", "ready")}
    assert clients.failures == []


async def test_an_altered_document_executes_nothing_and_one_of_two_takeovers_runs(site: Site) -> None:
    def set_content(content: bytes) -> None:
        site.database.run(
            {"update": "lease", "updates": [{"q": query, "u": {"$set": {"content": content}}}]}, "watchkeeper"
        )

    await site.prepare(make_cluster_file(site.layout) + SAFETY)
    since_s, query = time.time(), {"_id": "shared/run/0"}
    killed = await run_runbook(site.alice, *PATCH, "only=app2", kill_at=("5/app2/2", ""))
    command = ("runbook", "resume", killed.run, "--take-over", "--roll-back", "--confirm", CLUSTER)
    [document] = site.database.run({"find": "lease", "filter": query}, "watchkeeper")["cursor"]["firstBatch"]
    content = b"".join(document["content"])
    set_content(zstd.compress(zstd.ZstdDecompressor().decompress(content).replace(b"app2", b"app1")))
    refusal = await site.bob.call(*command)
    assert (refusal.code, "altered or damaged" in refusal.stderr) == (3, True), refusal.text
    assert await read_journal(site.bob) == []
    set_content(content)
    outputs = await asyncio.gather(site.bob.call(*command), site.alice.call(*command, "--state-dir", "laptop"))
    assert sorted(output.code for output in outputs) == [0, 3], outputs
    assert list_unit_jobs(site, "app2", "app", since_s) == ["stop", "start"]
