"""A container as the service of a node, through the command line that docker and podman share."""

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from console.api import MALFORMED, Context, Permission, ServiceState, ServiceView, Use, Verb
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.sudo import Needed

STATES = {
    "running": ServiceState.RUNNING,
    "paused": ServiceState.RUNNING,
    "created": ServiceState.STOPPED,
    "configured": ServiceState.STOPPED,
    "exited": ServiceState.STOPPED,
    "stopped": ServiceState.STOPPED,
    "dead": ServiceState.STOPPED,
}
"""The states for State.Status; `restarting` and `removing` are unknown."""
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
UNIT_LABEL = "PODMAN_SYSTEMD_UNIT"
"""The label of a container that a systemd unit creates, as Quadlet does; podman-compose sets it for all containers."""
STOP_S = 60
FORMER_STOP_OPTIONS = ("--time", "30")
"""The options of `stop` in sudo rules that were written for version 0.1.0."""
ANSWER_S = 10.0
"""Extra seconds for the engine to answer after the container has stopped or was killed."""


class Container(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings common to the service and size of a container."""

    container: str
    """The name of the container."""
    sudo: bool = False
    """Run the commands with `sudo -n`; needed if the user is not in the group of the engine."""
    deadline_s: float = 60.0

    def __post_init__(self) -> None:
        if not NAME.fullmatch(self.container):
            raise ValueError(f"container {self.container!r}: expected a name of letters, digits, `_`, `.` and `-`")


class ContainerService:
    """Starts and stops one container."""

    program = ""

    class Settings(Container, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

        stop_s: int = STOP_S
        """Seconds for the container to stop before the engine kills it; its own `--stop-timeout` applies if longer."""

        def __post_init__(self) -> None:
            super().__post_init__()
            if self.stop_s <= 0:
                raise ValueError("stop_s must be more than 0: the engine kills the container at once otherwise")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._context = context
        self._name = settings.container
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)
        self._stop_s = settings.stop_s
        self._uses_former_rule = False

    async def look(self) -> ServiceView:
        node = self._commands.node
        try:
            container = await inspected(self._commands, self.program, self._name)
            state = container["State"]
            own_stop_s = (container.get("Config") or {}).get("StopTimeout") or 0
            self._stop_s = max(self._settings.stop_s, own_stop_s)
            word = str(state.get("Status", ""))
            reason, lost = _reason(word, state), _lost_when_stopped(container)
            forbidden = lost or await self._check_sudo()
        except Unread as problem:
            return ServiceView(node=node, state=ServiceState.UNKNOWN, reason=str(problem))
        except MALFORMED as problem:
            reason = f"unexpected output of {self.program} inspect: {problem}"
            return ServiceView(node=node, state=ServiceState.UNKNOWN, reason=reason)
        return ServiceView(
            node=node,
            state=STATES.get(word, ServiceState.UNKNOWN),
            restarting=word == "restarting",
            reason=reason,
            forbidden=forbidden,
            stop_s=self._stop_s + ANSWER_S,
        )

    async def turn(self, verb: Verb) -> None:
        commands = self._commands
        if verb == "stop":
            deadline_s = max(self._settings.deadline_s, self._stop_s + ANSWER_S)
            commands = Commands(self._context, deadline_s, sudo=self._settings.sudo)
        await commands.change(self._allowed_words(verb))

    def command(self, verb: Verb) -> str:
        return self._commands.line(self._allowed_words(verb))

    async def log(self, lines: int) -> str:
        """The last lines of stdout and stderr, by time. Raises ShellError with the fix."""
        done = await self._commands.log(self._commands.words(self._log_words(lines)))
        if not done.stderr.strip():
            return done.stdout
        both = [*done.stdout.splitlines(), *done.stderr.splitlines()]
        return "\n".join(sorted(both, key=lambda line: line.partition(" ")[0])[-lines:])

    def log_command(self, lines: int) -> str:
        return self._commands.line(self._log_words(lines))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        await self.look()  # reads how long it may take to stop
        reads = [Needed(inspecting(self.program, self._name)), Needed.with_numbers(self._log_words(100))]
        verbs: tuple[Verb, ...] = () if use is Use.READ_ONLY else ("stop", "start")
        return await self._commands.permissions([*reads, *(Needed(self._words(verb)) for verb in verbs)])

    async def _check_sudo(self) -> str:
        """Choose the form of `stop` that sudo allows; return the missing rule, if any. Raises Unread."""
        start = self._words("start")
        problem = await self._commands.forbidden([self._words("stop"), start])
        may_fall_back = bool(problem) and self._settings.stop_s == STOP_S  # a configured time is never replaced
        self._uses_former_rule = may_fall_back and not await self._commands.forbidden([self._former_stop, start])
        return "" if self._uses_former_rule else problem

    @property
    def _former_stop(self) -> list[str]:
        return [self.program, "stop", *FORMER_STOP_OPTIONS, self._name]

    def _allowed_words(self, verb: Verb) -> list[str]:
        return self._former_stop if verb == "stop" and self._uses_former_rule else self._words(verb)

    def _log_words(self, lines: int) -> list[str]:
        return [self.program, "logs", "--timestamps", "--tail", str(lines), self._name]

    def _words(self, verb: Verb) -> list[str]:
        # `-t`, because docker 28 renamed the long option and podman did not.
        limit = ["-t", str(self._stop_s)] if verb == "stop" else []
        return [self.program, verb, *limit, self._name]


def _lost_when_stopped(container: Mapping[str, Any]) -> str:
    """Why the container could not be started again after a stop, with the fix; empty: it can."""
    if not container["HostConfig"].get("AutoRemove"):
        return ""
    unit = ((container.get("Config") or {}).get("Labels") or {}).get(UNIT_LABEL)
    if unit:
        return f'systemd runs this container: use `plugin = "systemd"` with `unit = "{unit}"` for it'
    return "the container was created with `--rm` and is deleted when it stops: create it again without `--rm`"


def _reason(word: str, state: dict[str, Any]) -> str:
    if word == "running":
        health = str((state.get("Health") or {}).get("Status", ""))
        return f"its own health check reports {health}" if health not in ("", "none", "healthy") else ""
    said = [word]
    if state.get("OOMKilled"):
        said.append("killed: out of memory (OOMKilled)")
    if state.get("ExitCode"):
        said.append(f"exit status {state['ExitCode']}")
    if state.get("Error"):
        said.append(str(state["Error"]))
    return ", ".join(said)


def inspecting(program: str, name: str) -> list[str]:
    """The command that reads a container."""
    return [program, "inspect", "--type", "container", "--format", "{{json .}}", name]


async def inspected(commands: Commands, program: str, name: str) -> dict[str, Any]:
    """The output of `inspect` for a container. Raises Unread."""
    text = await commands.read(commands.words(inspecting(program, name)))
    try:
        found = msgspec.json.decode(text.encode())
    except (msgspec.DecodeError, RecursionError):
        raise Unread(f"{program} on {commands.where} printed no JSON: {text[:60]!r}") from None
    document: Any = found[0] if isinstance(found, list) and found else found  # podman 4 prints a list with one element
    if not isinstance(document, dict) or not {"State", "HostConfig"} <= document.keys():
        raise Unread(f"{program} inspect {name} printed no State and HostConfig")
    return document
