"""systemd: a unit as the service of a node, and its limits as the size."""

import re
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress

from msgspec.structs import replace

from console import api
from console.internal_api import NamedService
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, make_node_runner
from plugins._shared.host.output import get_first_line
from plugins._shared.host.own_rights import make_root_runner
from plugins._shared.host.port_owners import make_taken_port_clue, may_stop
from plugins._shared.host.service_processes import ServiceScope, list_pids, verify_service_process
from plugins._shared.host.sudo import SudoCommand, escape_regex, make_sudoers_place
from plugins._shared.host.units import JOURNAL_GROUP, MatchingUnits

from .boot import BOOT_PROPERTIES, find_boot_problem
from .configuration_check import identify_program, prepare_test
from .next_boot import UnitBoot
from .sizes import SystemdResizer
from .start_command import read_start_command
from .taken_ports import find_taken_port
from .units import RESTART_PROPERTIES, AutomaticRestartReader, UnitNotLoadedError, UnitSettings, read_properties
from .workers import WorkerEnds, find_crash_loop

SERVICE_STATES = {
    "active": api.ServiceState.RUNNING,
    "reloading": api.ServiceState.RUNNING,
    "inactive": api.ServiceState.STOPPED,
    "failed": api.ServiceState.STOPPED,
}
"""The states for ActiveState; `activating` and `deactivating` mean unknown."""
SERVICE_PROPERTIES = ("LoadState", "ActiveState", "SubState", "Result")
PROCESS_PROPERTIES = ("ExecMainStatus", "MainPID", "ControlGroup")
"""The properties of a unit's processes. They are optional, because a socket has no main process."""
REVERSIBLE_BOOT_STATES = ("disabled", "enabled-runtime")
"""The states in which `systemctl enable` is enough, and `disable` restores the state."""
LOG_DENIED_MESSAGES = ("not seeing messages from other users", "insufficient permissions")
"""The messages of journalctl, with exit status 0, for a user who may not read the log of a unit."""
JOURNAL_GROUP_NOTE = "Allows `logs`, and reading the logs of all services of the host."
VERSION_PATTERN = re.compile(r"\d+(?:\.\d+)+")
SERVICE_SUFFIX = ".service"


class SystemdService:
    """Starts and stops one unit."""

    multi_value_setting = "unit"

    class Settings(UnitSettings, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

        check_application: bool = True
        """Refuse a plan if the requests of a server reach another unit."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._unit = settings.unit
        self._checks_application = settings.check_application
        self._context = context
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._restarts = AutomaticRestartReader(self._commands)
        self._worker_ends = WorkerEnds()
        self._may_reach_start_limit = False
        self._cgroup = ""
        """The unit's last seen control group.

        Older versions of systemd forget it at a stop, even if it has processes.
        """

    def get_named_service(self) -> NamedService:
        return NamedService(plugin="systemd", name=self._unit, checks_application=self._checks_application)

    def _has_role(self, role: str) -> bool:
        return any(node.name == self._context.name and role in node.roles for node in self._context.lines)

    async def look(self) -> api.ServiceView:
        """The state from ActiveState; for a failed unit, with the last line of its log if that is readable."""
        node = self._commands.node
        try:
            optional = (*PROCESS_PROPERTIES, *RESTART_PROPERTIES, *BOOT_PROPERTIES)
            properties, forbidden = await api.run_together(
                read_properties(self._commands, self._unit, SERVICE_PROPERTIES, optional),
                self._commands.find_sudo_problem([self._make_argv("stop"), self._make_argv("start")]),
            )
            state = SERVICE_STATES.get(properties["ActiveState"], api.ServiceState.UNKNOWN)
            reason = _describe_state(properties)
            if properties["ActiveState"] == "failed":
                reason += await self._read_last_log_line()
            part = await self._read_processes(state, properties)
        except UnitNotLoadedError as problem:
            return await self._describe_unloaded_unit(problem)
        except ReadError as problem:
            return api.ServiceView(node=node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        self._may_reach_start_limit = _has_restarted(properties) or properties["Result"] == "start-limit-hit"
        view = api.ServiceView(
            node=node,
            state=state,
            reason=reason,
            forbidden=forbidden or "",
            restarting=_is_restarting(properties),
            automatic_restart=await self._restarts.read(properties),
            parts=(part,),
        )
        return self._add_boot_problem(view, properties)

    async def turn(self, verb: api.Verb) -> None:
        advice = await self._reset_start_limit() if verb == "start" and self._may_reach_start_limit else ""
        try:
            await self._commands.change(self._make_argv(verb))
        except api.Refused as refusal:
            raise api.Refused(f"{refusal}{await self._read_last_log_line()}{advice}") from None

    def command(self, verb: api.Verb) -> str:
        return self._commands.format_command(self._make_argv(verb))

    @property
    def unit(self) -> str:
        return self._unit

    async def is_disabled_at_boot(self) -> bool:
        properties = await read_properties(self._commands, self._unit, ("LoadState",), BOOT_PROPERTIES)
        problem, _ = find_boot_problem(self._unit, properties)
        if not problem:
            return False
        is_alias = properties.get("Id") not in (self._unit, f"{self._unit}.service")
        if is_alias or properties.get("UnitFileState") not in REVERSIBLE_BOOT_STATES:
            raise api.Refused(problem)
        await make_root_runner(self._commands)
        return True

    async def set_start_at_boot(self, *, is_enabled: bool) -> None:
        root = await make_root_runner(self._commands)
        root.get_output(await root.send_change(self._make_boot_argv(is_enabled=is_enabled)))

    def start_at_boot_command(self, *, is_enabled: bool) -> str:
        return f"as root, {shlex.join(self._make_boot_argv(is_enabled=is_enabled))}"

    def _make_boot_argv(self, *, is_enabled: bool) -> list[str]:
        return self._make_argv("enable" if is_enabled else "disable")

    async def verify_process(self, process: api.NodeProcess) -> api.Verification:
        scope = self._make_scope(await self._read_property("ControlGroup"))
        return await verify_service_process(self._commands, scope, process)

    def _make_scope(self, cgroup: str) -> ServiceScope:
        return ServiceScope(label=self._unit, cgroup_pattern=cgroup and f"(^|:){escape_regex(cgroup)}(/|$)")

    async def _read_processes(self, state: api.ServiceState, properties: Mapping[str, str]) -> api.ServicePart:
        """Return the unit's main process, and the processes that a stopped application has left.

        With `KillMode=process` or `none`, the workers of an application can outlive their unit. Raises ReadError.
        """
        self._cgroup = properties.get("ControlGroup") or self._cgroup
        may_have_left = state is api.ServiceState.STOPPED and self._has_role("app")
        left = await list_pids(self._commands, self._make_scope(self._cgroup)) if may_have_left else set()
        process_id = api.parse_digits(properties.get("MainPID", "")) or 0
        return api.ServicePart(name=self._unit, process_id=process_id, left_process_ids=tuple(sorted(left)))

    async def verify_configuration(self, node: str) -> api.Verification | None:
        try:
            test = await prepare_test(self._commands, self._unit)
        except UnitNotLoadedError as problem:
            raise ReadError((await self._describe_unloaded_unit(problem)).reason) from None
        if test is None:
            return None
        result, clue = await api.run_together(test.run(), self._find_taken_port())
        if clue is None or result.is_passed is False:
            return result
        fix = f"stop {clue.unit_to_stop}, or change its port" if clue.unit_to_stop else "change the port of one of them"
        return api.Verification(False, f"{self._unit} cannot start: {clue.text}", fix)

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[api.Clue]:
        return list(filter(None, await api.run_together(self._find_taken_port(), self._find_crash_loop())))

    async def _find_crash_loop(self) -> api.Clue | None:
        """Return a clue if the workers of an application keep ending. Other programs are managed by systemd itself."""
        if self._has_role("app"):
            with suppress(ReadError):  # the other clues must not get lost
                return await find_crash_loop(self._commands, self._unit, self._worker_ends)
        return None

    async def _find_taken_port(self) -> api.Clue | None:
        if (port := await find_taken_port(self._commands, self._unit)) is None:
            return None
        may_be_stopped = may_stop(port.owner, self._context.name, self._context.lines)
        return make_taken_port_clue(port.owner, port.number, may_be_stopped=may_be_stopped)

    async def read_certificates(self, names: Sequence[str]) -> Sequence[api.OfferedCertificate]:
        test = await prepare_test(self._commands, self._unit)
        certificates = await test.find_certificates() if test else None
        return await certificates.read(CertificateReader.for_service(self._commands), names) if certificates else []

    def make_service_boot(self) -> UnitBoot:
        return UnitBoot(self._commands, self._unit)

    async def read_program_name(self) -> str:
        program = identify_program(self._unit, await read_start_command(self._commands, self._unit))
        return program.name if program else ""

    async def require_reload_permission(self) -> None:
        await self._commands.require_sudo(self._make_argv("reload"))

    async def reload(self) -> None:
        await self._commands.change(self._make_argv("reload"))

    def reload_command(self) -> str:
        return self._commands.format_command(self._make_argv("reload"))

    async def log(self, lines: int) -> str:
        """The log of the unit, with sudo only if the user may not read the journal. Raises ShellError with the fix."""
        argv = self._make_log_argv(lines)
        result = await self._commands.read_log(argv)
        if any(hint in result.stderr for hint in LOG_DENIED_MESSAGES):
            try:
                result = await self._commands.read_log(argv, privileged=True)
            except api.ShellError as problem:
                raise api.ShellError(f"{problem}; or add this user to the group systemd-journal there") from None
            if any(hint in result.stderr for hint in LOG_DENIED_MESSAGES):
                fix = "add the user to the group systemd-journal"
                raise api.ShellError(f"this user may not read the journal of {self._commands.host_label}: {fix}")
        return result.stdout

    def log_command(self, lines: int) -> str:
        return shlex.join(self._make_log_argv(lines))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        changes = ("stop", "start", "reload") if self._has_role("balancer") else ("stop", "start")
        verbs = () if use is api.Use.READ_ONLY else changes
        rules = await self._commands.list_permissions([SudoCommand(self._make_argv(verb)) for verb in verbs])
        if any(rule.text for rule in rules):
            rules += await self._list_test_permissions()
            further = await self._list_certificate_permissions() if self._has_role("app") else []
            rules += tuple(rule for rule in further if rule not in rules)
        return (*await self._commands.list_group_permissions(JOURNAL_GROUP, JOURNAL_GROUP_NOTE), *rules)

    async def _reset_start_limit(self) -> str:
        """Reset the unit's count of starts, which automatic restarts use up.

        Return advice if sudo does not allow that.
        """
        argv = self._make_argv("reset-failed")
        with suppress(api.Refused, api.Unclear):  # the start may work without it
            if await self._commands.find_sudo_problem([argv]):
                return f"; if the unit has reached its start limit, run `sudo {shlex.join(argv)}` there first"
            await self._commands.change(argv)
        return ""

    async def _describe_unloaded_unit(self, problem: UnitNotLoadedError) -> api.ServiceView:
        node = self._commands.node
        view = api.ServiceView(node=node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        # A package that is removed, but not purged, may leave its unit masked.
        may_be_removed = problem.properties["LoadState"] in ("not-found", "masked")
        if may_be_removed and (name := await find_new_name(self._commands, self._unit)):
            reason = f"unit {self._unit} is now {name}; run `watchkeeper config update {node}`"
            return replace(view, reason=reason, renamed_units=((self._unit, name),))
        return self._add_boot_problem(view, problem.properties)

    def _add_boot_problem(self, view: api.ServiceView, properties: Mapping[str, str]) -> api.ServiceView:
        problem, fix = find_boot_problem(self._unit, properties)
        return replace(view, boot_problem=problem, boot_fix=fix)

    async def _list_test_permissions(self) -> tuple[api.Permission, ...]:
        try:
            test = await prepare_test(self._commands, self._unit)
            return await test.list_permissions() if test else ()
        except ReadError as problem:
            note = f"No rule is printed for a test of {self._unit}: {problem}."
            return (replace(make_sudoers_place(self._commands.host), note=note),)

    async def _list_certificate_permissions(self) -> list[api.Permission]:
        with suppress(api.Refused):  # they are optional, and a renewal reports the reason
            test = await prepare_test(self._commands, self._unit)
            if test and (certificates := await test.find_certificates()):
                return await certificates.list_permissions(CertificateReader.for_service(self._commands))
        return []

    async def _read_property(self, name: str) -> str:
        return (await read_properties(self._commands, self._unit, ("LoadState",), (name,))).get(name, "")

    def _make_log_argv(self, lines: int) -> list[str]:
        options = ["--output=short-iso", "--utc", "--no-pager"]
        return ["journalctl", f"--unit={self._unit}", f"--lines={lines}", *options]

    def _make_argv(self, verb: str) -> list[str]:
        return ["systemctl", verb, self._unit]

    async def _read_last_log_line(self) -> str:
        """The last line of the unit's log; empty where it cannot be read."""
        argv = ["journalctl", f"--unit={self._unit}", "--lines=1", "--output=cat", "--quiet", "--no-pager"]
        try:
            log = await self._commands.read(argv)
        except ReadError:
            return ""
        return f"; last log line: {line}" if (line := get_first_line(log)) else ""


def _has_restarted(properties: Mapping[str, str]) -> bool:
    return bool(api.parse_digits(properties.get("NRestarts", "")))


def _is_restarting(properties: Mapping[str, str]) -> bool:
    """Whether systemd waits for its next attempt to start the unit, or is in the middle of one."""
    is_trying = properties["ActiveState"] == "activating" and _has_restarted(properties)
    return is_trying or properties["SubState"].startswith("auto-restart")


def _describe_state(properties: dict[str, str]) -> str:
    if properties["ActiveState"] == "active":
        return ""
    text = properties["ActiveState"]
    if properties["SubState"] not in (text, "dead"):
        text += f" ({properties['SubState']})"
    if properties["Result"] not in ("success", ""):
        text += f": {properties['Result']}"
        if properties["Result"] == "exit-code" and "ExecMainStatus" in properties:
            text += f", status {properties['ExecMainStatus']}"
    return text


PROVIDES = {"service": SystemdService, "size": SystemdResizer}


async def find_new_name(commands: CommandRunner, unit: str) -> str | None:
    """The only unit whose name differs by nothing but a version, as php8.3-fpm does from php8.2-fpm; else None.

    A number without a dot is no version: mongod2 is another member than mongod1.
    """
    parts = VERSION_PATTERN.split(unit.removesuffix(SERVICE_SUFFIX))
    if len(parts) == 1 or "@" in unit:
        return None
    try:
        found = await commands.read_fact(MatchingUnits(("*".join(parts) + SERVICE_SUFFIX,), ("Id", "LoadState")))
    except ReadError:
        return None
    loaded = {each.get("Id", "").removesuffix(SERVICE_SUFFIX) for each in found if each.get("LoadState") == "loaded"}
    names = [name for name in loaded if VERSION_PATTERN.split(name) == parts]
    return names[0] + (SERVICE_SUFFIX if unit.endswith(SERVICE_SUFFIX) else "") if len(names) == 1 else None
