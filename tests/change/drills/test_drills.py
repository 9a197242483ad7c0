"""Both drills on the cluster in memory, whose elections take a known time."""

import asyncio
import re
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.drills.results import DrillHistory
from console.change.engine.run import Confirmation
from console.change.runbook.markdown_report import render_markdown
from console.change.runbook.report_reader import read_report
from console.cluster.snapshot import ProbeFailure
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.ports.protocols import ProbeReply
from console.session import Session
from console.watch.instances.prober import Prober
from tests.change.engine.runs import start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


class ScriptedProbe:
    def __init__(self, succeeds: Callable[[], bool]) -> None:
        self._succeeds = succeeds

    async def look(self) -> ProbeReply:
        return ProbeReply(failure=None if self._succeeds() else ProbeFailure.ERROR)

    async def send_probe_write(self) -> bool:
        return self._succeeds()


def add_probes(session: Session, succeeds: Callable[[], bool]) -> None:
    probe = ScriptedProbe(succeeds)
    session.plugins = replace(session.plugins, probers=(Prober("shop", "", probe),))
    vars(session.plugins.replica_set)["send_probe_write"] = probe.send_probe_write


async def run_drill(session: Session, name: str = "failover-drill", **values: str) -> str:
    """The last message of a completed drill."""
    run, events = await followed(
        await begun(session, Says(), (BUNDLED_RUNBOOKS_DIR / f"{name}.toml").read_text(), values)
    )
    assert run.progress.outcome == "done", events[-1].message
    assert session.journal
    report = render_markdown(read_report(list(session.journal.read_records()), run.progress.id))
    assert run.progress.drill_summaries[0] in report.replace("\\", "")
    return events[-1].message


def list_seconds(text: str) -> list[float]:
    return [float(number) for number in re.findall(r"(\d+\.\d+) s", text)]


async def test_a_failover_is_measured_compared_and_shown_in_the_next_plan(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        add_probes(session, lambda: world.primary is not None)
        assert "paused writes" not in " ".join(session.make_plan("step-down", "").notes)
        world.election_duration_s = 1.0
        first = await run_drill(session)
        world.election_duration_s = 3.0
        second = await run_drill(session)
    assert "(measured by the probe); no earlier result" in first
    assert "(measured by the probe); longer than earlier" in second
    assert list_seconds(second) == pytest.approx([3, 1, 3, 1], abs=0.25)
    async with memory_session(tmp_path, name=session.cluster, read_only=True) as (session, _):
        note = session.make_plan("step-down", "").notes[-1]
    assert note.startswith("The last step-downs here paused writes for")
    assert list_seconds(note) == pytest.approx([3, 1], abs=0.15)


async def test_the_probes_of_a_drill_are_not_counted_as_clients(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        requests = world.balancers["lb1"].requests

        def count_request() -> bool:
            requests[next(iter(requests))] += 1
            return True

        session.plugins = replace(session.plugins, probers=(Prober("shop", "", ScriptedProbe(count_request)),))
        await run_drill(session)
    [result] = DrillHistory(tmp_path, session.cluster).list_results("step-down")
    assert result.request_probe.sent_count > 20
    assert result.balancer_request_count == 0


async def test_without_probes_the_result_is_an_estimate(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.election_duration_s = 2.0
        message = await run_drill(session)
    assert "(estimated: time without a Primary)" in message
    assert "add [[probes]]" in message
    assert list_seconds(message) == pytest.approx([2], abs=0.1)


async def test_an_ordinary_step_down_is_measured_and_replaces_a_damaged_file(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        history = DrillHistory(tmp_path, session.cluster)
        history.path.parent.mkdir()
        history.path.write_text('{"version": 1, "results": [7')
        add_probes(session, lambda: world.primary is not None)
        world.election_duration_s = 2.0
        await session.start(session.make_plan("step-down", ""), Confirmation("a test")).wait()
    [result] = history.list_results("step-down")
    assert result.request_probe is None
    assert result.write_probe
    assert result.write_probe.longest_outage_s == pytest.approx(2, abs=0.15)


@pytest.mark.parametrize("action", ["step-down", "restart"])
async def test_a_plan_does_not_skip_a_step_down_whose_run_has_failed(tmp_path: Path, action: str) -> None:
    def fails(_: str) -> bool:
        return harmed is not None and world.primary != harmed

    harmed = None
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails):
        assert await (await start_as_person(session, "step-down", "")).wait() is Outcome.DONE
        await asyncio.sleep(120)
        assert "Requests should only wait: none of" in " ".join(session.make_plan("step-down", "").notes)
        harmed = world.primary
        run = await start_as_person(session, action, session.snapshot.replica_set.primary.name)
        assert await run.wait() is not Outcome.DONE
        harmed = None
        await asyncio.sleep(120)
        assert "Requests can fail meanwhile, as in the last step-down." in session.make_plan("step-down", "").notes


async def test_the_server_drill_shows_requests_that_do_not_recover_and_restores_the_server(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        add_probes(session, lambda: set(world.get_admin_states("app2")) == {"ready"})
        message = await run_drill(session, "server-drill", server="app2", deadline="60", **{"at-deadline": ""})
        assert set(world.get_admin_states("app2")) == {"ready"}
    assert "Requests: longest gap more than 3" in message


async def test_probes_that_fail_before_the_drill_are_left_out(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        add_probes(session, lambda: False)
        message = await run_drill(session)
    assert "left out: 1 of 1" in message
    assert "longest gap" not in message


async def test_a_suspended_console_measures_no_interruption(tmp_path: Path) -> None:
    def block_during_election() -> bool:
        if world.primary is None:
            time.sleep(1.3)
        return True

    async with memory_session(tmp_path) as (session, world):
        world.election_duration_s = 0.2
        add_probes(session, block_during_election)
        message = await run_drill(session)
    assert "this console was suspended" in message
    assert not list_seconds(message)
