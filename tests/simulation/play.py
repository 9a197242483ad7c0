"""Plays one scenario with the real session, in virtual time."""

import asyncio
import random
import socket
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest

from console.api import RunningOperation
from console.base.system import tasks as task_module
from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner
from console.change.journal.record import identify_writer
from console.cluster.findings import finding
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests import memory
from tests.simulation import ports
from tests.simulation.judge.claims import Violation
from tests.simulation.operator.carelessness import try_dangerous_actions
from tests.simulation.operator.dashboard import follow_card
from tests.simulation.operator.desk import Desk
from tests.simulation.operator.replacement import replace_machine
from tests.simulation.operator.runbooks import RunbookOperator
from tests.simulation.ports import flags
from tests.simulation.ports.link import CURRENT_WORLD
from tests.simulation.scenario import (
    OPERATION_ID,
    Act,
    ActCarelessly,
    Event,
    FollowCard,
    FollowRunbook,
    Interrupt,
    Recover,
    Reopen,
    Replace,
    Scenario,
    Wait,
)
from tests.simulation.timeline import Timeline
from tests.simulation.world.external_balancer import EXTERNAL_NAME
from tests.simulation.world.faults import Fault
from tests.simulation.world.world import World
from tests.speed import find_memory_disk
from tests.virtual_time import use_virtual_time

CLOCK_STEP_S = 0.515625
"""A little more than half a second, so that the usual intervals do not end exactly at a step."""
COLLEAGUE_BY_USER = {"ann": "bob", "bob": "ann"}
PLUGIN = 'plugin = "simulated"'


def play(scenario: Scenario) -> Timeline:
    """Until its end, or the first violation."""
    timeline = Timeline(World(scenario.site))
    with (
        tempfile.TemporaryDirectory(dir=find_memory_disk(with_servers=False)) as folder,
        use_virtual_time(step_s=CLOCK_STEP_S, is_repeatable=True),
        _isolate(timeline),
    ):
        asyncio.run(_play(scenario, timeline, Path(folder)))
    timeline.story = [line.replace(folder, "").replace(f"@{socket.gethostname()}", "") for line in timeline.story]
    return timeline


@contextmanager
def _isolate(timeline: Timeline) -> Iterator[None]:
    """Nothing of an earlier run remains, and an error that the console only logs is a violation."""
    identifiers = random.Random(0)
    with pytest.MonkeyPatch.context() as patches:
        patches.setitem(sys.modules, "plugins.simulated", ports)
        patches.setitem(sys.modules, "plugins.simulated_flags", flags)
        patches.setitem(memory.WORLDS_BY_NAME, "default", _prepare_memory(timeline.world))
        patches.setattr("secrets.token_hex", lambda length: identifiers.randbytes(length).hex())
        patches.setattr(task_module, "_FAILURES", failed_tasks := {})
        patches.setattr(finding, "_LOGGED_FAILURES", failed_diagnoses := set())
        yield
    errors = [f"{name}: {error!r}" for name, (_, error) in failed_tasks.items()] + sorted(map(str, failed_diagnoses))
    timeline.report(Violation("no internal error", "task", text) for text in errors)


def _prepare_memory(world: World) -> memory.World:
    """Each maintenance action finds something to do."""
    state = memory.World(compatibility_version="7.0")
    for name in world.replica_set.members:
        state.files[name].version = "8.0.4"
        query = RunningOperation(id=OPERATION_ID, command="find", collection="pw.items", duration_s=1.0, client="app1")
        state.operations[name].append(query)
    return state


def _format_cluster_file(world: World) -> str:
    site = world.site
    tables = ['name = "shop"\nenvironment = "test"']
    tables += [f"[{name}]\n{PLUGIN}" for name in ("replica_set", "health", "shell", "facts")]
    tables += [f"[application]\n{PLUGIN}"] if site.reads_versions else []
    tables += [f"[roles.{role}.service]\n{PLUGIN}" for role in sorted(site.roles)]
    tables += [f"[roles.{role}.size]\n{PLUGIN}" for role in ("app", "member")]
    tables += [f"[roles.balancer.failover]\n{PLUGIN}"] if site.balancer_count > 1 else []
    tables += [f'[[probes]]\nname = "site"\n{PLUGIN}'] if site.has_probe else []
    tables += [f'[[balancers]]\nname = "{name}"\n{PLUGIN}' for name in site.list_nodes("balancer")]
    if site.has_flags and not site.is_managed:
        tables.append(f'[[balancers]]\nname = "{EXTERNAL_NAME}"\nplugin = "simulated_flags"')
    for node in world.nodes.values():
        table = f'[[nodes]]\nname = "{node.name}"\naddress = "{node.address}"\nroles = ["{node.role}"]'
        if node.name not in site.role_by_node:
            table += "\nspare = true\nfailover = {}" if node.role == "balancer" else "\nspare = true"
        tables.append(table)
    return "\n\n".join(tables) + "\n"


async def _resolve_nothing(*arguments: object, **options: object) -> None:
    """As on a bastion that does not know the site's names."""
    raise socket.gaierror("unknown name")


async def _play(scenario: Scenario, timeline: Timeline, folder: Path) -> None:
    CURRENT_WORLD.set(timeline.world)
    asyncio.get_running_loop().getaddrinfo = _resolve_nothing
    path = folder / "shop.toml"
    path.write_text(_format_cluster_file(timeline.world))
    events = list(scenario.events)
    async with TaskOwner() as tasks:
        tasks.start("moving the world", timeline.run_forever())
        open_desk = partial(_open_desk, path, timeline, tasks)
        user = "ann"
        while events and not timeline.violation:
            async with open_desk(user) as desk:
                timeline.changed_s = timeline.world.now_s
                await asyncio.sleep(6)
                reopening = await _work_until_reopening(desk, events, partial(open_desk, COLLEAGUE_BY_USER[user]))
            user = COLLEAGUE_BY_USER[user] if reopening.by_colleague else user


@asynccontextmanager
async def _open_desk(path: Path, timeline: Timeline, tasks: TaskOwner, user: str) -> AsyncIterator[Desk]:
    file = ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))
    with patch.dict(identify_writer(), {"user.name": user}):
        async with Session.open(file, path.parent / user, record=True) as session:
            timeline.tell(f"{user} opens a console")
            await session.refresh()
            yield Desk(session, timeline, tasks)


async def _work_until_reopening(
    desk: Desk, events: list[Event], open_other_desk: Callable[[], AbstractAsyncContextManager[Desk]]
) -> Reopen:
    """Return the event that ends this console. A colleague acts at once, as a command does."""
    timeline = desk.timeline
    desk.judge_losses()
    while events and not timeline.violation:
        event = events.pop(0)
        if isinstance(event, Reopen):
            return event
        try:
            if isinstance(event, Act) and event.by_colleague:
                async with open_other_desk() as other:
                    await other.act(event)
                timeline.disturb("that console closes")
                _forget_unshared_start(event.target, timeline.world)
            else:
                await _play_event(desk, event)
        except OperatorError as error:
            timeline.tell(f"refused: {error}")
        desk.judge_losses()
    return Reopen()


def _forget_unshared_start(target: str, world: World) -> None:
    """Without a Primary, nothing tells the other console that this start was tried."""
    if target in world.nodes and not world.can_share_state:
        world.nodes[target].process.has_failed_last_start = False


async def _play_event(desk: Desk, event: Event) -> None:
    match event:
        case Fault():
            desk.timeline.schedule(event.after_steps, partial(desk.timeline.begin_fault, event))
        case Interrupt():
            desk.timeline.schedule(event.after_steps, desk.interrupt)
        case Wait():
            await asyncio.sleep(event.duration_s)
        case Act():
            await desk.act(event)
        case FollowRunbook():
            await RunbookOperator(desk).start(event)
        case Recover():
            await RunbookOperator(desk).recover(rolls_back=event.rolls_back)
        case Replace():
            await replace_machine(desk, event.node)
        case ActCarelessly():
            await try_dangerous_actions(desk)
        case FollowCard():
            await follow_card(desk, event.step_count)
