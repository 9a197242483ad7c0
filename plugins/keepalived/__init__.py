"""keepalived under systemd: who holds the virtual addresses, and whether they can move."""

import re
import time
from contextlib import suppress

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import InterfaceAddresses, ReadError
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.scripts import load_script
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.host.units import UnitProperties
from plugins.systemd import SERVICE_STATES
from plugins.systemd.boot import find_boot_problem
from plugins.systemd.units import STOP_TIMEOUT_S, UnitSettings

from .configuration_check import list_test_commands, verify_configuration
from .data_file import NON_SECRET_LINE_PATTERN, parse_addresses, parse_routers
from .log_watch import LogWatch
lazy from .new_host import compare_hosts

CACHE_TTL_S = 60.0
FAULT_STATE_CACHE_TTL_S = 10.0
"""How long the routers and the answers of sudo are reused: each read of them adds lines to the host's log."""
QUIET_CACHE_TTL_S = 900.0
"""How long the routers are reused while keepalived has logged no change."""
UNIT_PROPERTIES = ("LoadState", "ActiveState", "UnitFileState", "MainPID", "ExecStart", "BindsTo")
LIST_LISTENERS_SCRIPT = 'PATH="$PATH:/usr/sbin:/sbin"; exec ss -ltn'
READ_SUDO_NOTE = (
    "The rule for `grep` shows the lines that match its pattern, also of any file to which a user links {path}; "
    "in /tmp, the kernel setting fs.protected_symlinks=1 prevents that."
)
DUMP_DATA_FILE_SCRIPT = load_script(__file__, "dump_data_file.sh")


class Keepalived:
    """The keepalived of one load balancer's host."""

    class Settings(UnitSettings, kw_only=True, forbid_unknown_fields=True):
        """The `failover` table of a node."""

        addresses: list[str]
        """The virtual addresses that clients use."""
        unit: str = "keepalived.service"
        data_file: str = "/tmp/keepalived.data"
        deadline_s: float = 10.0

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._addresses = parse_addresses(settings.addresses)
        if not self._addresses or len(set(self._addresses)) != len(settings.addresses):
            raise ValueError(
                f'addresses: expected different IP addresses, such as ["10.0.0.9"], got {settings.addresses}'
            )
        if not re.fullmatch(r"/[\w./@+-]+", settings.data_file):
            raise ValueError(f"data_file: expected an absolute path without spaces, got {settings.data_file!r}")
        self._settings = settings
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._change_argvs = {
            "stop": ("systemctl", "disable", "--now", settings.unit),
            "start": ("systemctl", "enable", "--now", settings.unit),
        }
        self._cached: tuple[object, float, api.FailoverStatus] | None = None
        """The state of unit and addresses, when the view was read for it, and the view."""
        self._log = LogWatch(self._commands, settings.unit)
        self._allowed_until_s = 0.0

    async def look(self, *, thorough: bool = False) -> api.FailoverStatus:
        view = api.FailoverStatus(node=self._commands.node, addresses=self._addresses)
        try:
            properties, addresses = await api.run_together(
                self._commands.read_fact(UnitProperties(self._settings.unit, UNIT_PROPERTIES)),
                self._commands.read_fact(InterfaceAddresses()),
            )
            present = parse_addresses([address.ip for address in addresses])
            view = replace(
                view,
                state=self._parse_state(properties),
                starts_at_boot=properties.get("UnitFileState") == "enabled",
                boot_fix=find_boot_problem(self._settings.unit, properties)[1],
                held_addresses=tuple(address for address in self._addresses if address in present),
            )
            key = (view, properties.get("MainPID"))
            if self._cached:  # a command that looks only once has no use for the log
                self._log.start()
            if thorough or not self._cached or self._cached[0] != key or self._has_expired(*self._cached):
                self._log.note_read()
                self._cached = None  # the read may be cancelled
                view = await self._add_details(view, properties)
                self._cached = key, time.monotonic(), view
        except ReadError as problem:
            self._cached = None
            return replace(view, reason=str(problem))
        return self._cached[2]

    @property
    def is_unchanged(self) -> bool:
        view = self._cached[2] if self._cached else None
        return bool(view and view.routers and not view.forbidden and self._log.is_quiet)

    def _has_expired(self, key: object, read_s: float, view: api.FailoverStatus) -> bool:
        age_s = time.monotonic() - read_s
        if self.is_unchanged:
            return age_s > QUIET_CACHE_TTL_S
        return age_s > (FAULT_STATE_CACHE_TTL_S if _is_faulty(view) else CACHE_TTL_S)

    async def close(self) -> None:
        await self._log.close()

    async def list_listeners(self, port: int) -> tuple[str, ...] | None:
        try:
            output = await self._commands.read(["sh", "-c", LIST_LISTENERS_SCRIPT])
        except ReadError:
            return None
        # ss prints `10.0.0.9:443`, `[::]:443`, `0.0.0.0%eth0:443`, and `*:443` for both versions of IP.
        hosts = re.findall(rf" \[?(?:::ffff:)?([\da-f.:*]+)\]?(?:%\S+)?:{port} ", output)
        return parse_addresses([*hosts, "0.0.0.0", "::"] if "*" in hosts else hosts)

    async def verify_configuration(self, node: str) -> api.Verification:
        return await verify_configuration(self._commands, self._settings.unit)

    async def turn(self, verb: api.Verb) -> None:
        await self._commands.with_deadline(STOP_TIMEOUT_S).change(self._change_argvs[verb])

    def command(self, verb: api.Verb) -> str:
        return self._commands.format_command(self._change_argvs[verb])

    async def compare_new_balancer(self, new: api.NewBalancer) -> api.Preparation:
        return await compare_hosts(self._commands.node, new, self._settings.unit, sudo=self._settings.sudo)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        signal, read = await self._make_read_argvs()
        note = READ_SUDO_NOTE.format(path=self._settings.data_file)
        commands = [SudoCommand(signal), SudoCommand(read, note=note, checks_paths=False)]
        changes = () if use is api.Use.READ_ONLY else self._change_argvs.values()
        if changes and self._commands.uses_sudo:
            with suppress(ReadError):  # the other rules report it
                commands += await list_test_commands(self._commands, self._settings.unit)
        return await self._commands.list_permissions([*commands, *map(SudoCommand, changes)])

    async def _find_read_problem(self) -> str | None:
        """Why sudo does not allow reading the state; None if it does. Raises ReadError."""
        return await self._commands.find_sudo_problem(await self._make_read_argvs())

    async def _make_read_argvs(self) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """The command that makes keepalived write its data file, and the one that reads it."""
        space = " " if await self._commands.can_pass_spaces() else "[[:space:]]"
        return (
            ("systemctl", "kill", "--kill-who=main", "--signal=SIGUSR1", self._settings.unit),
            ("grep", "-aE", NON_SECRET_LINE_PATTERN.replace(" ", space), self._settings.data_file),
        )

    def _parse_state(self, properties: dict[str, str]) -> api.ServiceState:
        """Return the state of the unit. Raises ReadError if it is unknown, or if the unit does not run keepalived."""
        unit = self._settings.unit
        state = properties.get("ActiveState", "unknown")
        if properties.get("LoadState") != "loaded":
            raise ReadError(f"unit {unit} is {properties.get('LoadState', 'unknown')}: check `unit` in `failover`")
        if not re.match(r"{ path=\S*keepalived ", properties.get("ExecStart", "")):  # SIGUSR1 ends most other programs
            raise ReadError(f"unit {unit} does not run keepalived directly: check `unit` in `failover`")
        if state not in SERVICE_STATES:
            raise ReadError(f"unit {unit} is {state}")
        return SERVICE_STATES[state]

    async def _add_details(self, view: api.FailoverStatus, properties: dict[str, str]) -> api.FailoverStatus:
        """Return the view with the virtual routers from the data file, and with what sudo forbids.

        sudo is asked first, because it reports a refused command to root. Raises ReadError.
        """
        if time.monotonic() > self._allowed_until_s:
            change_problem, read_problem = await api.run_together(
                self._commands.find_sudo_problem(list(self._change_argvs.values())),
                self._find_read_problem(),
            )
            view = replace(view, forbidden=change_problem or "")
            if read_problem:
                reason = "sudo does not allow reading it; `watchkeeper config roles` prints the rules"
                return replace(view, reason=reason if view.is_running else "", forbidden=view.forbidden or reason)
            self._allowed_until_s = 0.0 if view.forbidden else time.monotonic() + CACHE_TTL_S
        if not view.is_running:
            return view
        signal, read = map(self._commands.format_command, await self._make_read_argvs())
        argv = ["sh", "-c", DUMP_DATA_FILE_SCRIPT, "sh", self._settings.data_file, signal, read]
        try:
            routers = parse_routers(await self._commands.read(argv, calls_sudo=self._commands.uses_sudo))
        except ValueError as problem:
            raise ReadError(f"cannot read {self._settings.data_file}: {problem}") from None
        if ".service" in properties.get("BindsTo", ""):  # systemd stops it together with that service
            routers = tuple(replace(router, check_weights=(*router.check_weights, 0)) for router in routers)
        return replace(view, routers=routers)


def _is_faulty(view: api.FailoverStatus) -> bool:
    return any(router.failing_checks or not router.can_become_master for router in view.routers)


PROVIDES = {"failover": Keepalived}
