"""Open plans and lasting faults read again only what may have changed; a run relies on none of that."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.values.plan import Plan
from console.cluster.evidence.clues import HostClues
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import StopQuestion
from console.session import Session
from console.watch.inspection import kept_clues, stop_inspection
from console.watch.polling.kept_inspections import MAX_KEPT_S
from tests import memory
from tests.change.failing_plugins import make_file_with_shell

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@dataclass
class Hosts:
    stamp: str = "unchanged"
    is_valid: bool = True
    read_count: int = 0

    async def read_stamp(self, host: str) -> str:
        return self.stamp

    async def verify_configuration(self, *_: object) -> Verification:
        self.read_count += 1
        return Verification(self.is_valid, "as tested")

    async def read_clues(self, *_: object, **__: object) -> HostClues:
        self.read_count += 1
        return HostClues(node="app1")


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Hosts:
    hosts = Hosts()
    monkeypatch.setattr(stop_inspection, "verify_node_configuration", hosts.verify_configuration)
    monkeypatch.setattr(kept_clues, "read_clues", hosts.read_clues)
    return hosts


@pytest.fixture
async def session(hosts: Hosts, tmp_path: Path) -> AsyncIterator[Session]:
    class ShellsWithStamps(memory.MemoryShells):
        """A class of its own, because Python remembers which protocols a class has."""

        read_stamp = hosts.read_stamp

        def forget_answers(self) -> None:
            pass

        def require_answers_since(self, since_s: float) -> None:
            pass

    async with Session.open(make_file_with_shell(tmp_path.name, ()), tmp_path) as session:
        session.plugins.shells.__class__ = ShellsWithStamps
        await session.refresh()
        yield session


async def keep_plan_open(session: Session, seconds: float) -> Plan:
    for _ in range(int(seconds)):
        session.make_plan("restart", "app3")
        await asyncio.sleep(1)
    return session.make_plan("restart", "app3")


async def test_a_run_finds_what_no_stamp_has_shown(session: Session, hosts: Hosts) -> None:
    await keep_plan_open(session, 3)
    hosts.is_valid = False
    plan = await keep_plan_open(session, 20)
    assert (hosts.read_count, plan.blocking_checks) == (1, ())
    run = session.start(plan, Confirmation("a test", "app3"))
    assert await run.wait() is Outcome.REFUSED
    assert "configuration of app3" in run.events[-1].message
    assert (await keep_plan_open(session, 8)).blocking_checks


@pytest.mark.parametrize(("stamp", "seconds"), [("edited", 8), ("", 8), ("unchanged", MAX_KEPT_S + 8)])
async def test_an_open_plan_follows_a_fault_and_its_repair(
    session: Session, hosts: Hosts, stamp: str, seconds: float
) -> None:
    await keep_plan_open(session, 3)
    hosts.is_valid = False
    hosts.stamp = stamp
    assert (await keep_plan_open(session, seconds)).blocking_checks
    hosts.is_valid = True
    assert not (await keep_plan_open(session, 8)).blocking_checks


async def test_equal_clues_are_read_less_often_until_the_host_changes(session: Session, hosts: Hosts) -> None:
    clues = kept_clues.KeptClues(session.plugins, "app1", 60)
    snapshot = session.snapshot
    for _ in range(14):
        await clues.read(snapshot, ())
        await asyncio.sleep(4)
    count = hosts.read_count
    assert count == 4
    for stamp in ("restarted", "edited"):
        hosts.stamp = stamp
        await clues.read(snapshot, ())
    assert hosts.read_count == count + 2


async def test_inspections_of_many_nodes_share_their_snapshots(session: Session) -> None:
    with patch.object(ObservationStore, "_merge", autospec=True, side_effect=ObservationStore._merge) as merge:
        await session.poller.inspect(*(StopQuestion(f"server{number}") for number in range(100)))
    assert len(session.snapshot.inspections) == 100
    assert merge.call_count < 10
