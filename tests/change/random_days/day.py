"""A random working day on the cluster in memory: ann's console stays open, and bob opens one for each change."""

import asyncio
import random
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from unittest.mock import patch

from console.change.engine.run import Confirmation, Run
from console.change.journal.record import identify_writer
from console.change.takeover.transfer import Takeover
from console.change.values.events import EventKind
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Admin
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.change.engine.runs import confirm_as_person
from tests.memory import cluster_file, world

CLUSTER = "shop"
SERVERS = ("app1", "app2", "app3")
MEMBERS = ("db1", "db2", "db3")
Command = tuple[str, str, dict[str, str | int]]
"""An action, its target and its parameters."""


class Day:
    """Most moves concern the node of an unfinished run, because that is where changes conflict."""

    ann: Session

    def __init__(self, folder: Path, seed: int) -> None:
        self.random = random.Random(seed)
        self.world = world(CLUSTER)
        self.node = self.random.choice(SERVERS + MEMBERS)
        self.log: list[str] = []
        self.counts: Counter[str] = Counter()
        self.recovered_runs: set[str] = set()
        self._folder = folder
        self._path = folder / "shop.toml"
        self._path.write_text(cluster_file(CLUSTER))

    @asynccontextmanager
    async def open_console(self, user: str) -> AsyncIterator[Session]:
        file = ClusterFile.read(self._path, PluginLoader((find_bundled_dir("plugins"),)))
        with patch.dict(identify_writer(), {"user.name": user}):
            async with Session.open(file, self._folder / user) as session:
                await session.refresh()
                yield session

    async def make_move(self) -> None:
        if unfinished := self.ann.list_unfinished_runs():
            self.node = unfinished[-1].target if unfinished[-1].target in SERVERS + MEMBERS else self.node
            weights = {
                self._recover: 4,
                self._hold_as_bob: 3,
                self._change_as_bob: 2,
                self._cause_fault: 2,
                self._take_over: 1,
            }
        else:
            if self.random.random() < 0.25:
                self.node = self.random.choice(SERVERS + MEMBERS)
            weights = {self._interrupt: 7, self._change_as_ann: 1, self._change_as_bob: 2, self._repair: 2}
        weights[self._edit_file] = 1
        [move] = self.random.choices(list(weights), list(weights.values()))
        await move()

    def choose_command(self) -> Command:
        node = self.node
        if node in self.world.stopped_nodes:
            return "start", node, {}
        commands: list[Command] = [("stop", node, {})] * 3
        commands += [("restart", node, {}), ("resize", node, {"memory": f"{self.random.randint(5, 9)}GiB"})]
        if node in SERVERS:
            is_ready = self.world.get_admin_states(node) == {Admin.READY}
            commands += [("maint", node, {})] * 2 + [("drain" if is_ready else "ready", node, {})] * 2
        else:
            commands += [
                ("step-down", self.world.primary or node, {} if self.world.primary == node else {"to": node})
            ] * 2
            commands += [("remove-member" if "db4" in self.world.members else "add-secondary", "db4", {})]
        return self.random.choice(commands)

    async def _change_as_ann(self) -> None:
        await self._change(self.ann)

    async def _interrupt(self) -> None:
        await self._change(self.ann, is_interrupted=True)

    async def _change_as_bob(self) -> None:
        async with self.open_console("bob") as bob:
            await self._change(bob)

    async def _hold_as_bob(self) -> None:
        action = self.random.choice(("maint", "stop")) if self.node in SERVERS else "stop"
        async with self.open_console("bob") as bob:
            await self._change(bob, (action, self.node, {}))

    async def _change(self, session: Session, command: Command | None = None, *, is_interrupted: bool = False) -> None:
        try:
            plan = await read_plan(session, command or self.choose_command())
        except PlanError:
            return
        confirmation = confirm_as_person(session, plan)
        if self.random.random() < 0.1:
            await self._cause_fault()
        run = session.start(plan, confirmation)
        last_step = self.random.randint(1, max(1, len(plan.steps) - 1)) if is_interrupted else 0
        await self._follow("run", run, last_step)

    async def _recover(self) -> None:
        run_id = self.ann.list_unfinished_runs()[-1].run_id
        await self._continue_or_close(self.ann, run_id)

    async def _take_over(self) -> None:
        async with self.open_console("bob") as bob:
            for work in bob.team.list_unfinished_runs()[:1]:
                with suppress(PlanError):  # without a Primary, for example
                    takeover = await Takeover.prepare(bob, work, self._folder)
                    takeover.require_rebuilt_plan()
                    await takeover.complete("a test")
                    self._record("takeover", work.summary)
                    await self._continue_or_close(bob, work.id)
        await self.ann.team.refresh()
        await self.ann.sharing.sync()

    async def _continue_or_close(self, session: Session, run_id: str) -> None:
        self.recovered_runs.add(run_id)
        verb = self.random.choice(("resume", "undo", "undo"))
        is_script = self.random.random() < 0.25
        with suppress(PlanError):  # its target is gone
            plan = await session.read_recovery_plan(run_id, roll_back=verb == "undo")
            confirmation = Confirmation("a test") if is_script else confirm_as_person(session, plan, run_id)
            await self._follow(verb, getattr(session, verb)(run_id, confirmation, plan))
        if any(run.run_id == run_id for run in session.list_unfinished_runs()):
            await session.close_run(run_id, "a test")

    async def _follow(self, way: str, run: Run, last_step: int = 0) -> None:
        async for event in run.follow():
            if (event.kind, event.step) == (EventKind.STEP_STARTED, last_step) or event.choices:
                run.stop("Ctrl-C")
        message = run.events[-1].message
        self._record(f"{way} {run.outcome}", f"{run.plan.title} by {identify_writer()['user.name']}: {message}")
        assert "internal error" not in message

    async def _cause_fault(self) -> None:
        cluster = self.world
        node = self.node
        peer = self.random.choice([name for name in (SERVERS if node in SERVERS else MEMBERS) if name != node])
        faults = {
            f"{peer} fails": lambda: cluster.kill(peer),
            f"{node} gets a bad file": lambda: cluster.config_error_by_node.update({node: "syntax error"}),
            f"{node} reboots": lambda: self._reboot(node),
        }
        if node in SERVERS:
            faults[f"{node} fails"] = lambda: cluster.kill(node)
            faults["lb1 reloads"] = lambda: cluster.reload("lb1")
        elif node not in cluster.stopped_nodes:
            faults[f"{node} is locked"] = lambda: cluster.backup_locked_members.add(node)
        name = self.random.choice(list(faults))
        faults[name]()
        self._record("fault", name)
        await asyncio.sleep(1)

    def _reboot(self, node: str) -> None:
        self.world.boot_ids[node] = f"boot {len(self.log)}"
        self.world.stopped_nodes.discard(node)
        self.world.revive(node)

    async def _repair(self) -> None:
        self.world.config_error_by_node.clear()
        self.world.backup_locked_members.clear()
        for node in SERVERS + MEMBERS:
            if node != self.node or node not in self.world.stopped_nodes:
                self._reboot(node)
        self._record("repair", "all faults end")

    async def _edit_file(self) -> None:
        text = cluster_file(CLUSTER).replace("rack-a", f"rack-{len(self.log)}")
        if self.random.random() < 0.5:
            text = "\n\n".join(table for table in text.split("\n\n") if 'name = "app4"' not in table)
        self._path.write_text(text)
        self._record("edit", "another domain, with or without app4")
        await asyncio.sleep(6)

    def _record(self, kind: str, text: str) -> None:
        self.counts[kind] += 1
        self.log.append(f"{kind}: {text}")


async def read_plan(session: Session, command: Command) -> Plan:
    """As the command line plans."""
    await session.refresh_for_plan(*command)
    return await session.wait_for_plan(*command)
