"""Changes the configuration of a replica set after comparing it with the expected one, and freezes members."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any

from pymongo.errors import PyMongoError

from console.api import MemberConfig, Refused, run_together, to_do

from .configuration import RECONFIG_TIMEOUT_MS, format_edits, make_next_config, parse_members
from .documents import PRIMARY_STATE, SECONDARY_STATE, is_writable
from .errors import convert_freeze_error, convert_reconfigure_error, get_error_message
from .handover import require_primary_in_hello
from .kept_client import CommandSender
from .users import DatabaseUsers

MemberConfigs = Sequence[MemberConfig]

TIMEOUT_MARGIN_S = 12.0
"""Extra seconds for a Primary without a majority: one was measured to answer after 10 s instead of 4 s."""


class ReconfigureMixin(ABC):
    """Changes the configuration of a replica set with the operator's credentials."""

    _users: DatabaseUsers

    @abstractmethod
    async def _find_primary(self) -> str | None:
        """The address of the Primary; None if there is none."""

    async def reconfigure(
        self, before: MemberConfigs, after: MemberConfigs, *, term: int | None = None, thorough: bool = False
    ) -> None:
        address = await self._find_primary()
        if address is None:
            raise Refused("the replica set has no Primary, and only a Primary can change the configuration")
        send = await self._users.make_operator_sender(address, RECONFIG_TIMEOUT_MS / 1000 + TIMEOUT_MARGIN_S)
        hello, config = await _read_config(send, address)
        require_primary_in_hello(hello, address, term)
        if wanted := to_do(before, after, parse_members(config), thorough=thorough):
            command = {"replSetReconfig": make_next_config(config, wanted), "maxTimeMS": RECONFIG_TIMEOUT_MS}
            await _send_config(send, address, command)

    def reconfigure_command(self, before: MemberConfigs, after: MemberConfigs) -> str:
        return _format_commands(before, after, f"maxTimeMS: {RECONFIG_TIMEOUT_MS}", "the Primary")

    async def force_reconfigure(self, address: str, before: MemberConfigs, after: MemberConfigs) -> None:
        """Force a configuration on one member; the only use of force. A Primary refuses it while it has a majority."""
        send = await self._users.make_operator_sender(address, RECONFIG_TIMEOUT_MS / 1000 + TIMEOUT_MARGIN_S)
        hello, config = await _read_config(send, address)
        members = parse_members(config)
        primary = hello.get("primary")
        if primary and not (is_writable(hello) and lacks_write_majority(members, await _read_status(send, address))):
            fix = "use a normal reconfiguration instead of a forced one"
            raise Refused(f"{address} follows a Primary, {primary}: {fix}")
        if wanted := to_do(before, after, members):
            await _send_config(send, address, {"replSetReconfig": make_next_config(config, wanted), "force": True})

    def force_reconfigure_command(self, address: str, before: MemberConfigs, after: MemberConfigs) -> str:
        return _format_commands(before, after, "force: true", address)

    async def freeze(self, address: str, seconds: int) -> None:
        send = await self._users.make_operator_sender(address, 5.0)
        try:
            await send({"replSetFreeze": seconds})
        except PyMongoError as error:
            raise convert_freeze_error(error, address) from None

    def freeze_command(self, address: str, seconds: int) -> str:
        return f"db.adminCommand({{replSetFreeze: {seconds}}})  on {address}"


async def _read_config(send: CommandSender, address: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a member's hello and its configuration. Raises Refused, because nothing has been changed yet."""
    try:
        hello, answer = await run_together(send({"hello": 1}), send({"replSetGetConfig": 1}))
        return hello, answer["config"]
    except PyMongoError as error:
        raise Refused(f"cannot read the configuration from {address}: {get_error_message(error)}") from None


async def _read_status(send: CommandSender, address: str) -> dict[str, Any]:
    """Return a member's answer to replSetGetStatus. Raises Refused."""
    try:
        return await send({"replSetGetStatus": 1})
    except PyMongoError as error:
        raise Refused(f"cannot read the state of the members from {address}: {get_error_message(error)}") from None


def lacks_write_majority(members: MemberConfigs, status: dict[str, Any]) -> bool:
    """Whether too few members can acknowledge a new write. One without a vote or with a delay cannot."""
    working = {member["name"] for member in status["members"] if member["state"] in (PRIMARY_STATE, SECONDARY_STATE)}
    copies = sum(member.address in working for member in members if member.votes and not member.delay_s)
    return bool(copies < status["writeMajorityCount"])


async def _send_config(send: CommandSender, address: str, command: dict[str, Any]) -> None:
    try:
        # A concurrent change is not overwritten: it has the same version, so MongoDB refuses this one with error 103.
        await send(command)
    except PyMongoError as error:
        raise convert_reconfigure_error(error, address) from None


def _format_commands(before: MemberConfigs, after: MemberConfigs, options: str, target: str) -> str:
    read = f"config = db.adminCommand({{replSetGetConfig: 1}}).config  on {target}"
    write = f"config.version += 1; db.adminCommand({{replSetReconfig: config, {options}}})"
    return "\n".join((read, *format_edits(before, after), write))
