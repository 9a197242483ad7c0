"""The way from the console to a machine: silence takes time, and a command can lose its answer."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from contextvars import ContextVar

from console import api
from tests.memory.world import MemoryPort
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

CURRENT_WORLD: ContextVar[World] = ContextVar("world")
TIMEOUT_S = 2.0
SILENCE = api.describe_timeout(TIMEOUT_S)
REFUSAL = api.Reason("connection refused", api.ReasonCode.CONNECTION_REFUSED)


class SimulatedPort(MemoryPort):
    """`world` is that of the plugin `memory`. It keeps what clients do not notice: the lease, sizes and files."""

    def __init__(self, settings: MemoryPort.Settings, context: api.Context) -> None:
        super().__init__(settings, context)
        self.truth = CURRENT_WORLD.get()

    @property
    def node(self) -> Node:
        return self.truth.nodes[self.name]

    async def verify_configuration(self, node: str) -> api.Verification:
        await require_host(self.truth.nodes[node])
        is_broken = self.truth.nodes[node].process.has_broken_file
        return api.Verification(not is_broken, "syntax error in line 7" if is_broken else "valid")


async def connect(node: Node) -> tuple[api.Health, str]:
    """To its program."""
    if node.answer_to_console == "silence":
        await asyncio.sleep(TIMEOUT_S)
        return api.Health.UNKNOWN, SILENCE
    return (api.Health.UP, "") if node.is_up else (api.Health.DOWN, REFUSAL)


async def reach_host(node: Node) -> bool:
    if node.machine.answers_console:
        return True
    await asyncio.sleep(TIMEOUT_S)
    return False


async def require_host(node: Node) -> None:
    if not await reach_host(node):
        raise api.Refused(SILENCE)


@asynccontextmanager
async def send_to_program(node: Node) -> AsyncIterator[None]:
    """The block is the effect of the command."""
    _, problem = await connect(node)
    if problem:
        raise api.Refused(f"cannot send the command to {node.name}: {problem}")
    yield
    _return_answer(node)


@asynccontextmanager
async def send_to_host(node: Node) -> AsyncIterator[None]:
    """The block is the effect of the command."""
    await require_host(node)
    if node.machine.refuses_sudo:
        node.machine.has_refused_command = True
        raise api.Refused("sudo: a password is required")
    yield
    _return_answer(node)


def _return_answer(node: Node) -> None:
    if node.machine.loses_answers:
        raise api.Unclear(f"the connection to {node.name} was lost after the command was sent")
