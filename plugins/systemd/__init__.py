"""systemd: a unit as the service of a node, and its limits as the size."""

import shlex

from console.api import Context, Permission, Refused, ServiceState, ServiceView, ShellError, Use, Verb
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.output import first_line
from plugins._shared.host.sudo import Needed

from .sizes import SystemdSize
from .units import Unit, shown

STATES = {
    "active": ServiceState.RUNNING,
    "reloading": ServiceState.RUNNING,
    "inactive": ServiceState.STOPPED,
    "failed": ServiceState.STOPPED,
}
"""The states for ActiveState; `activating` and `deactivating` mean unknown."""
SERVICE = ("LoadState", "ActiveState", "SubState", "Result", "ExecMainStatus")
NOT_READABLE = ("not seeing messages from other users", "insufficient permissions")
"""The messages of journalctl, with exit status 0, for a user who may not read the log of a unit."""


class SystemdService:
    """Starts and stops one unit."""

    class Settings(Unit, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._unit = settings.unit
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)

    async def look(self) -> ServiceView:
        """The state from ActiveState; for a failed unit, with the last line of its log if that is readable."""
        node = self._commands.node
        try:
            properties = await shown(self._commands, self._unit, SERVICE)
            state, reason = STATES.get(properties["ActiveState"], ServiceState.UNKNOWN), _reason(properties)
            if properties["ActiveState"] == "failed":
                reason += await self._last_words()
            forbidden = await self._commands.forbidden([self._words("stop"), self._words("start")])
        except Unread as problem:
            return ServiceView(node=node, state=ServiceState.UNKNOWN, reason=str(problem))
        restarting = properties["SubState"].startswith("auto-restart")
        return ServiceView(node=node, state=state, reason=reason, forbidden=forbidden, restarting=restarting)

    async def turn(self, verb: Verb) -> None:
        try:
            await self._commands.change(self._words(verb))
        except Refused as refusal:
            raise Refused(f"{refusal}{await self._last_words()}") from None

    def command(self, verb: Verb) -> str:
        return self._commands.line(self._words(verb))

    async def log(self, lines: int) -> str:
        """The log of the unit, with sudo only if the user may not read the journal. Raises ShellError with the fix."""
        words = self._log_words(lines)
        done = await self._commands.log(words)
        if any(hint in done.stderr for hint in NOT_READABLE):
            try:
                done = await self._commands.log(self._commands.words(words))
            except ShellError as problem:
                raise ShellError(f"{problem}; or add this user to the group systemd-journal there") from None
            if any(hint in done.stderr for hint in NOT_READABLE):
                where = self._commands.where
                raise ShellError(
                    f"this user may not read the journal of {where}: add the user to the group systemd-journal"
                )
        return done.stdout

    def log_command(self, lines: int) -> str:
        return shlex.join(self._log_words(lines))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        verbs: tuple[Verb, ...] = () if use is Use.READ_ONLY else ("stop", "start")
        allowed = await self._commands.permissions([Needed(self._words(verb)) for verb in verbs])
        return (*await self._commands.membership("systemd-journal", "Allows `logs`."), *allowed)

    def _log_words(self, lines: int) -> list[str]:
        form = ["--output=short-iso", "--utc", "--no-pager"]
        return ["journalctl", f"--unit={self._unit}", f"--lines={lines}", *form]

    def _words(self, verb: Verb) -> list[str]:
        return ["systemctl", verb, self._unit]

    async def _last_words(self) -> str:
        """The last line of the unit's log; empty where it cannot be read."""
        try:
            log = await self._commands.read(
                ["journalctl", f"--unit={self._unit}", "--lines=1", "--output=cat", "--quiet", "--no-pager"]
            )
        except Unread:
            return ""
        return f"; last log line: {line}" if (line := first_line(log)) else ""


def _reason(properties: dict[str, str]) -> str:
    if properties["ActiveState"] == "active":
        return ""
    words = properties["ActiveState"]
    if properties["SubState"] not in (words, "dead"):
        words += f" ({properties['SubState']})"
    if properties["Result"] not in ("success", ""):
        words += f": {properties['Result']}"
        if properties["Result"] == "exit-code":
            words += f", status {properties['ExecMainStatus']}"
    return words


PROVIDES = {"service": SystemdService, "size": SystemdSize}
