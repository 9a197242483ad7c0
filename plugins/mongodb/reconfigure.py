"""Changes the configuration of a replica set after comparing it with the expected one, and freezes members."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any

from pymongo.errors import PyMongoError

from console.api import MemberConfig, Refused, to_do

from .client import Client
from .configuration import RECONFIGURE_MS, changed, edits, lines
from .documents import term as term_of
from .documents import writable
from .errors import freeze_problem, reconfigure_problem

Lines = Sequence[MemberConfig]

SERVER_OVERRUN_S = 12.0
"""Extra seconds for a Primary without a majority: one was measured to answer after 10 s instead of 4 s."""


class Reconfiguring(ABC):
    """Changes the configuration of a replica set with the operator's credentials."""

    @abstractmethod
    def _operator(self, address: str, deadline_s: float) -> AbstractAsyncContextManager[Client]:
        """The operator's client for one member. Raises Refused if no operator is configured."""

    @abstractmethod
    async def _leading(self) -> str | None:
        """The address of the Primary, if there is one."""

    async def reconfigure(
        self, before: Lines, after: Lines, *, term: int | None = None, thorough: bool = False
    ) -> None:
        address = await self._leading()
        if address is None:
            raise Refused("the replica set has no Primary, and only a Primary can change the configuration")
        async with self._operator(address, RECONFIGURE_MS / 1000 + SERVER_OVERRUN_S) as client:
            hello, config = await _read(client, address)
            if not writable(hello):
                raise Refused(
                    f"{address} is no longer Primary; the current Primary is {hello.get('primary') or 'unknown'}"
                )
            if term is not None and term_of(hello) != term:
                raise Refused(f"{address} is now Primary in term {term_of(hello)}, not in term {term}")
            if wanted := to_do(before, after, lines(config), thorough=thorough):
                command = {"replSetReconfig": changed(config, wanted), "maxTimeMS": RECONFIGURE_MS}
                await _send(client, address, command)

    def reconfigure_command(self, before: Lines, after: Lines) -> str:
        return _words(before, after, f"maxTimeMS: {RECONFIGURE_MS}", "the Primary")

    async def force_reconfigure(self, address: str, before: Lines, after: Lines) -> None:
        """Force a configuration on one member; the only use of force. Refused if the member is or follows a Primary."""
        async with self._operator(address, RECONFIGURE_MS / 1000 + SERVER_OVERRUN_S) as client:
            hello, config = await _read(client, address)
            if leader := hello.get("primary"):
                raise Refused(
                    f"{address} follows a Primary, {leader}: use a normal reconfiguration instead of a forced one"
                )
            if wanted := to_do(before, after, lines(config)):
                await _send(client, address, {"replSetReconfig": changed(config, wanted), "force": True})

    def force_reconfigure_command(self, address: str, before: Lines, after: Lines) -> str:
        return _words(before, after, "force: true", address)

    async def freeze(self, address: str, seconds: int) -> None:
        async with self._operator(address, 5.0) as client:
            try:
                await client.admin.command({"replSetFreeze": seconds})
            except PyMongoError as error:
                raise freeze_problem(error, address) from None

    def freeze_command(self, address: str, seconds: int) -> str:
        return f"db.adminCommand({{replSetFreeze: {seconds}}})  on {address}"


async def _read(client: Client, address: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """Its hello and its current configuration. Raises Refused, because nothing has been changed yet."""
    try:
        hello = await client.admin.command("hello")
        return hello, (await client.admin.command("replSetGetConfig"))["config"]
    except PyMongoError as error:
        raise Refused(f"cannot read the configuration from {address}: {error}") from None


async def _send(client: Client, address: str, command: dict[str, Any]) -> None:
    try:
        # A concurrent change is not overwritten: it has the same version, so MongoDB refuses this one with error 103.
        await client.admin.command(command)
    except PyMongoError as error:
        raise reconfigure_problem(error, address) from None


def _words(before: Lines, after: Lines, how: str, where: str) -> str:
    return "\n".join(
        (
            f"config = db.adminCommand({{replSetGetConfig: 1}}).config  on {where}",
            *edits(before, after),
            f"config.version += 1; db.adminCommand({{replSetReconfig: config, {how}}})",
        )
    )
