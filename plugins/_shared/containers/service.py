"""A container as the service of a node, through the command line that docker and podman share."""

import re
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Any

import msgspec

from console import api
from console.internal_api import NamedService
from plugins._shared.containers.configuration_check import ContainerTest, prepare_test
from plugins._shared.containers.mongod_files import find_file_fault
from plugins._shared.containers.next_boot import ContainerBoot, list_mounts
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, make_node_runner, reject_malformed
from plugins._shared.host.programs import MONGOD
from plugins._shared.host.service_processes import ServiceScope, verify_service_process
from plugins._shared.host.services import Service
from plugins._shared.host.sudo import SudoCommand, escape_regex

SERVICE_STATES = {
    "running": api.ServiceState.RUNNING,
    "paused": api.ServiceState.RUNNING,
    "created": api.ServiceState.STOPPED,
    "configured": api.ServiceState.STOPPED,
    "exited": api.ServiceState.STOPPED,
    "stopped": api.ServiceState.STOPPED,
    "dead": api.ServiceState.STOPPED,
}
"""The states for State.Status; `restarting` and `removing` are unknown."""
PODMAN_RESTART_STATUSES = ("stopped", "initialized")
"""What Podman reports between two automatic starts. A container that stays stopped is `exited`."""
NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
SYSTEMD_UNIT_LABEL = "PODMAN_SYSTEMD_UNIT"
"""The label of a container that a systemd unit creates, as Quadlet does; podman-compose sets it for all containers."""
STOP_TIMEOUT_S = 60
INSPECT_SUDO_NOTE = "`inspect` also shows the environment variables of the container, which may contain passwords."
TIMEOUT_MARGIN_S = 10.0
"""Extra seconds for the engine to answer after the container has stopped or was killed."""


class ContainerSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings common to the service and size of a container."""

    container: str
    """The name of the container."""
    sudo: bool = False
    """Run the commands with `sudo -n`; needed if the user is not in the group of the engine."""
    deadline_s: float = 60.0

    def __post_init__(self) -> None:
        if not NAME_PATTERN.fullmatch(self.container):
            raise ValueError(f"container {self.container!r}: expected a name of letters, digits, `_`, `.` and `-`")


class ContainerService:
    """Starts and stops one container."""

    engine_command = ""
    multi_value_setting = "container"

    class Settings(ContainerSettings, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

        stop_s: int = STOP_TIMEOUT_S
        """Seconds for the container to stop before the engine kills it; its own `--stop-timeout` applies if longer."""
        check_application: bool = True
        """Refuse a plan if the requests of a server reach another container."""

        def __post_init__(self) -> None:
            super().__post_init__()
            if self.stop_s <= 0:
                raise ValueError("stop_s must be more than 0: the engine kills the container at once otherwise")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._name = settings.container
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._is_app_server = any(node.name == context.name and "app" in node.roles for node in context.lines)
        self._stop_s = settings.stop_s
        self._has_restarted = False

    @property
    def container_name(self) -> str:
        return self._name

    @property
    def uses_sudo(self) -> bool:
        return self._commands.uses_sudo

    def get_named_service(self) -> NamedService:
        return NamedService(
            plugin=self.engine_command,
            name=self._name,
            uses_sudo=self.uses_sudo,
            checks_application=self._settings.check_application,
        )

    async def look(self) -> api.ServiceView:
        node = self._commands.node
        try:
            with reject_malformed(f"unexpected output of {self.engine_command} inspect"):
                container = await inspect_container(self._commands, self.engine_command, self._name)
                own_stop_s = (container.get("Config") or {}).get("StopTimeout") or 0
                self._stop_s = max(self._settings.stop_s, own_stop_s)
                self._has_restarted = bool(container.get("RestartCount"))
                status = str(container["State"].get("Status", ""))
                if self._has_restarted and status in PODMAN_RESTART_STATUSES:
                    status = "restarting"
                reason = _describe_state(status, container["State"])
                part = api.ServicePart(name=self._name, process_id=int(container["State"].get("Pid") or 0))
                forbidden = _check_auto_remove(container) or await self._check_sudo()
        except ReadError as problem:
            return api.ServiceView(node=node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        return api.ServiceView(
            node=node,
            state=SERVICE_STATES.get(status, api.ServiceState.UNKNOWN),
            restarting=status == "restarting",
            reason=reason,
            forbidden=forbidden or "",
            stop_s=self._stop_s + TIMEOUT_MARGIN_S,
            parts=(part,),
        )

    async def turn(self, verb: api.Verb) -> None:
        """Start or stop the container.

        A start first ends a restart loop: Docker ignores it while it waits for its own next attempt.
        """
        if verb == "stop" or (self._has_restarted and (await self.look()).restarting):
            await self._stop()
        if verb == "start":
            await self._commands.change(self._make_argv("start"))

    def command(self, verb: api.Verb) -> str:
        return self._commands.format_command(self._make_argv(verb))

    async def verify_process(self, process: api.NodeProcess) -> api.Verification:
        with reject_malformed(f"unexpected output of {self.engine_command} inspect"):
            scope = _make_scope(self._name, await inspect_container(self._commands, self.engine_command, self._name))
        return await verify_service_process(self._commands, scope, process)

    async def verify_configuration(self, node: str) -> api.Verification | None:
        """Let the container's program test its configuration; return None if it has no test, or is stopped.

        Nothing can run in a stopped container, and a start that fails takes nothing away.
        """
        with reject_malformed(f"unexpected output of {self.engine_command} inspect"):
            container = await inspect_container(self._commands, self.engine_command, self._name)
            status = str(container["State"].get("Status", ""))
            process_id = int(container["State"].get("Pid") or 0)
            if SERVICE_STATES.get(status) is api.ServiceState.STOPPED:
                return None
            test = prepare_test(self.engine_command, self._name, container)
        if test is None:
            return None
        if status != "running":
            return api.Verification(None, f"{self._name} is {api.clean(status)}", f"read `logs {node}`")
        result = await test.run(self._commands, process_id)
        if test.program_name == MONGOD.name and result.is_passed is not False and (mounts := list_mounts(container)):
            service = Service(plugin=self.engine_command, name=self._name, program=MONGOD.name, mounts=mounts)
            return (
                await find_file_fault(self._commands, container, test.start.arguments, service.to_host_path) or result
            )
        return result

    def make_service_boot(self) -> ContainerBoot:
        inspect = partial(inspect_container, self._commands, self.engine_command, self._name)
        return ContainerBoot(self._commands, self.engine_command, self._name, inspect)

    async def read_program_name(self) -> str:
        test = await self._prepare_test()
        return test.program_name if test else ""

    async def log(self, lines: int) -> str:
        """The last lines of stdout and stderr, by time. Raises ShellError with the fix."""
        result = await self._commands.read_log(self._make_log_argv(lines), privileged=True)
        if not result.stderr.strip():
            return result.stdout
        merged = [*result.stdout.splitlines(), *result.stderr.splitlines()]
        return "\n".join(sorted(merged, key=lambda line: line.partition(" ")[0])[-lines:])

    def log_command(self, lines: int) -> str:
        return self._commands.format_command(self._make_log_argv(lines))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        await self.look()  # reads how long it may take to stop
        log = SudoCommand.with_number_wildcards(self._make_log_argv(100))
        inspect = await make_inspect_argv(self._commands, self.engine_command, self._name)
        reads = [SudoCommand(inspect, note=INSPECT_SUDO_NOTE), log]
        verbs: tuple[api.Verb, ...] = () if use is api.Use.READ_ONLY else ("stop", "start")
        rules = await self._commands.list_permissions([*reads, *(SudoCommand(self._make_argv(verb)) for verb in verbs)])
        if verbs and self.uses_sudo:
            with suppress(ReadError):  # the command of the test is known only when sudo allows `inspect`
                test = await self._prepare_test()
                rules += await test.list_permissions(self._commands) if test else ()
        return rules

    async def _prepare_test(self) -> ContainerTest | None:
        with reject_malformed(f"unexpected output of {self.engine_command} inspect"):
            container = await inspect_container(self._commands, self.engine_command, self._name)
            return prepare_test(self.engine_command, self._name, container)

    async def _stop(self) -> None:
        """Stop the container, and repeat that while it restarts.

        Podman 4.3 confirms a stop between two automatic starts, but ignores it.
        """
        timeout_s = max(self._settings.deadline_s, self._stop_s + TIMEOUT_MARGIN_S)
        end_s = time.monotonic() + timeout_s
        while time.monotonic() < end_s:
            await self._commands.with_deadline(timeout_s).change(self._make_argv("stop"))
            if not self._has_restarted:
                return
            view = await self.look()
            if not view.restarting and view.state is not api.ServiceState.RUNNING:
                return

    async def _check_sudo(self) -> str | None:
        """The missing rule for `stop` or `start`, if any. Raises ReadError."""
        return await self._commands.find_sudo_problem([self._make_argv("stop"), self._make_argv("start")])

    def _make_log_argv(self, lines: int) -> list[str]:
        return [self.engine_command, "logs", "--timestamps", "--tail", str(lines), self._name]

    def _make_argv(self, verb: api.Verb) -> list[str]:
        # `-t`, because docker 28 renamed the long option and podman did not.
        limit = ["-t", str(self._stop_s)] if verb == "stop" else []
        return [self.engine_command, verb, *limit, self._name]


def _make_scope(name: str, container: Mapping[str, Any]) -> ServiceScope:
    """Return what belongs to a container. Both engines name the control group of a container after its ID."""
    bindings = ((container.get("NetworkSettings") or {}).get("Ports") or {}).values()
    return ServiceScope(
        label=f"the container {name}",
        cgroup_pattern=escape_regex(container["Id"]),
        published_ports=frozenset(int(binding["HostPort"]) for group in bindings for binding in group or ()),
        hostname=str((container.get("Config") or {}).get("Hostname", "")),
    )


def _check_auto_remove(container: Mapping[str, Any]) -> str | None:
    """Why the container could not be started again after a stop, with the fix; None: it can."""
    if not container["HostConfig"].get("AutoRemove"):
        return None
    unit = ((container.get("Config") or {}).get("Labels") or {}).get(SYSTEMD_UNIT_LABEL)
    if unit:
        return f'systemd runs this container: use `plugin = "systemd"` with `unit = "{unit}"` for it'
    return "the container was created with `--rm` and is deleted when it stops: create it again without `--rm`"


def _describe_state(status: str, state: dict[str, Any]) -> str:
    if status == "running":
        health = str((state.get("Health") or {}).get("Status", ""))
        return f"its own health check reports {health}" if health not in ("", "none", "healthy") else ""
    parts = [status]
    if state.get("OOMKilled"):
        parts.append("killed: out of memory (OOMKilled)")
    if state.get("ExitCode"):
        parts.append(f"exit status {state['ExitCode']}")
    if state.get("Error"):
        parts.append(str(state["Error"]))
    return ", ".join(parts)


async def make_inspect_argv(commands: CommandRunner, program: str, name: str) -> list[str]:
    output_format = ["--format", "{{json .}}"] if await commands.can_pass_spaces() else []
    return [program, "inspect", "--type", "container", *output_format, name]


async def inspect_container(commands: CommandRunner, program: str, name: str) -> dict[str, Any]:
    """The output of `inspect` for a container. Raises ReadError."""
    text = await commands.read(await make_inspect_argv(commands, program, name), privileged=True)
    try:
        decoded = msgspec.json.decode(text.encode())
    except msgspec.DecodeError, RecursionError:
        raise ReadError(f"{program} on {commands.host_label} printed no JSON: {text[:60]!r}") from None
    # Without `--format`, and in podman 4, it is a list with one element.
    document: Any = decoded[0] if isinstance(decoded, list) and decoded else decoded
    if not isinstance(document, dict) or not {"State", "HostConfig"} <= document.keys():
        raise ReadError(f"{program} inspect {name} printed no State and HostConfig")
    return document
