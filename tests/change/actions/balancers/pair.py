"""The cluster in memory with a virtual address, and clients that judge each of its states."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from console.change.values.action import ParameterValue
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.action_cases import complete
from tests.change.memory_session import memory_session
from tests.memory import World

KILLED_IN_MEMORY = "the lab has no virtual address; tests/change/actions/balancers/test_kills.py kills it at every step"


@asynccontextmanager
async def open_pair(folder: Path, name: str = "") -> AsyncIterator[tuple[Session, World]]:
    async with memory_session(folder, name=name, failover=True) as opened:
        yield opened


async def make_plan(session: Session, action: str, target: str, **values: ParameterValue) -> Plan:
    await session.refresh_for_plan(action, target)
    return session.make_plan(action, target, values)


async def run_action(session: Session, action: str, target: str, **values: ParameterValue) -> None:
    await complete(session, await make_plan(session, action, target, **values))


class Clients(list[str]):
    """Replaces the world's list of commands; before each one, it notes whether clients fail or reach app2."""

    def __init__(self, world: World) -> None:
        self._world, self._problems = world, list[str]()
        world.command_log = self

    def append(self, command: str) -> None:
        self.list_problems()
        super().append(command)

    def list_problems(self) -> list[str]:
        holders = self._world.vrrp_election.elect_master_hosts()
        if not holders or not all(map(self._world.is_up, holders)):
            self._problems.append(f"outage after {self[-1:]}")
        elif any(self._world.balancers[name].admin_states["web", "app2"] is Admin.READY for name in holders):
            self._problems.append(f"app2 gets clients after {self[-1:]}")
        return self._problems
