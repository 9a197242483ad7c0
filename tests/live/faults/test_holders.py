"""The lease in a real replica set, while its holder is suspended or killed, or its request times out."""

import json
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.ports.protocols import Claim
from tests.cli.console_process import ConsoleProcess
from tests.live.faults.cluster import Cluster, read_until
from tests.memory import world

pytestmark = [pytest.mark.live, pytest.mark.slow, pytest.mark.timeout(300)]

YES = Confirmation("a test")
SESSIONS_UNTIL_SIGCONT = """
import signal
world("shop").set_sessions("app2", 1)
signal.signal(signal.SIGCONT, lambda *_: world("shop").set_sessions("app2", {remaining}))
"""


@contextmanager
def start_holder(console: ConsoleProcess, deadline_s: int) -> Iterator[subprocess.Popen[str]]:
    """A console that has drained app2 and waits for its sessions."""
    with console.start(
        "run", "maint", "app2", "--yes", "--reason=kernel", "--json", f"--deadline={deadline_s}"
    ) as process:
        try:
            assert any(json.loads(line)["step"] == 2 for line in process.stdout), process.stderr.read()
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(("taken_over", "remaining"), [(True, 0), (False, 0), (False, 1)])
async def test_a_console_that_was_stopped_past_its_lease_sends_nothing_more(
    cluster: Cluster, tmp_path: Path, taken_over: bool, remaining: int
) -> None:
    before = SESSIONS_UNTIL_SIGCONT.format(remaining=remaining)
    console = ConsoleProcess(tmp_path, before, cluster_text=cluster.make_file())
    with start_holder(console, deadline_s=5) as process:
        process.send_signal(signal.SIGSTOP)
        async with cluster.open_session(tmp_path) as session:
            await read_until(session, lambda now: now.expired_lease and now.expired_lease.left_s < -3)
            if taken_over:
                assert await session.start(session.make_plan("drain", "app1"), YES).wait() is Outcome.DONE
        process.send_signal(signal.SIGCONT)
        output, _ = process.communicate(timeout=100)
    assert "stopped by the loss of the lease" in output
    assert [command.split()[-1] for command in console.sent] == ["drain"] * 4
    records = console.records()
    assert [record.kind for record in records[-3:]] == ["lease.lost", "session.lost", "plan.finished"]
    assert records[-1].outcome == "partial"
    if not taken_over and not remaining:
        console.before = 'world("shop").kill("app1"); world("shop").kill("app3")'
        code, output = console.run("journal", "resume", records[-1].run_id, "--yes", "--reason=kernel")
        assert (code, "other servers in service" in output) == (3, True), output


async def test_the_lease_of_a_killed_console_is_taken_over_after_its_step_was_shown(
    cluster: Cluster, tmp_path: Path
) -> None:
    console = ConsoleProcess(tmp_path, SESSIONS_UNTIL_SIGCONT.format(remaining=1), cluster_text=cluster.make_file())
    with start_holder(console, deadline_s=600) as process:
        async with cluster.open_session(tmp_path) as session:
            lease = (await read_until(session, lambda now: now.lease and "sessions left" in now.lease.says)).lease
            process.kill()
            run = session.start(session.make_plan("drain", "app1"), YES)
            assert await run.wait() is Outcome.REFUSED
            assert "another change is running" in run.events[-1].message
            await read_until(session, lambda now: now.expired_lease)
            plan = session.make_plan("drain", "app1")
            assert any(lease.says in check.actual and "taken over" in check.actual for check in plan.checks)
            assert await session.start(plan, YES).wait() is Outcome.DONE
            refused, takeover, *_ = session.journal.read_records()
    assert (refused.kind, takeover.kind) == ("refused", "lease.taken_over")
    assert takeover.detail["fence"] == lease.fence + 1


async def test_after_a_write_concern_timeout_the_request_id_decides(cluster: Cluster, tmp_path: Path) -> None:
    timeout = {"code": 64, "errmsg": "waiting for replication timed out", "errInfo": {"wtimeout": True}}
    async with cluster.open_session(tmp_path) as session:
        first = Claim(owner="ann@one", run="0badcafe", rid="first", says="Drain app1", reason="kernel", ttl_s=60)
        await session.lease_store.acquire(first)  # the fail point would answer before a majority has the grant
        with cluster.enable_fail_point("failCommand", "db1", failCommands=["findAndModify"], writeConcernError=timeout):
            for claim in (first, replace(first, rid="second")):
                assert (await session.lease_store.acquire(claim)).rid == "first"
        await session.lease_store.release("first")


async def test_a_lease_that_no_majority_acknowledges_refuses_the_change(cluster: Cluster, tmp_path: Path) -> None:
    async with cluster.open_session(tmp_path) as session:
        plan = session.make_plan("drain", "app1")
        with cluster.enable_fail_point("stopReplProducer", "db2", "db3"):
            run = session.start(plan, YES)
            assert await run.wait() is Outcome.REFUSED
        assert "Could not acquire the lease" in run.events[-1].message
        assert world(tmp_path.name).command_log == []
