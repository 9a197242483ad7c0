"""What a unit needs at the next boot."""

from collections.abc import Collection, Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.boot_starters import verify_unit_start
from plugins._shared.host.facts import ReadError
from plugins._shared.host.loaded_files import has_newer_files
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import PHP_FPM
from plugins._shared.host.scripts import load_script
from plugins._shared.host.units import UnitProperties

from .boot import BOOT_PROPERTIES, find_boot_problem
from .configuration_check import UnitConfigurationTest, prepare_test
from .listeners import find_socket_fault
from .php_fpm import find_driver_fault, find_socket_owner_fault
from .start_command import expand_arguments, read_environment, read_start_command
from .unit_files import verify_unit_files

NAMED_PATHS_SCRIPT = load_script(__file__, "named_paths.sh")


class UnitBoot:
    """Checks whether one unit would start at the next boot.

    Each run of the tests makes a new one, and they share what it has read. Its methods raise ReadError.
    """

    def __init__(self, commands: CommandRunner, unit: str) -> None:
        self._commands = commands
        self._unit = unit
        self._test: UnitConfigurationTest | None = None

    async def verify_autostart(self) -> api.Verification:
        names = ("LoadState", "ActiveState", *BOOT_PROPERTIES)
        properties = await self._commands.read_fact(UnitProperties(self._unit, names))
        problem, fix = find_boot_problem(self._unit, properties)
        if problem:
            return api.Verification(False, problem, fix)
        if properties.get("LoadState") == "not-found" and properties.get("ActiveState") == "active":
            return api.Verification(False, f"{self._unit} runs, but its file is gone", "install the unit again")
        if (state := properties.get("LoadState", "unknown")) != "loaded":
            return api.Verification(None, f"the state of {self._unit} is {state}", "run `watchkeeper config test`")
        return await verify_unit_start(self._commands, properties.get("Id") or self._unit, properties)

    async def verify_prerequisites(self, virtual_addresses: Collection[str]) -> api.Verification:
        files, faults = await api.run_together(
            verify_unit_files(self._commands, self._unit), self._find_program_faults(virtual_addresses)
        )
        return min((files, *filter(None, faults)), key=lambda result: (False, None, True).index(result.is_passed))

    async def list_used_paths(self) -> Sequence[str]:
        """Return the paths that the unit needs for its start.

        Of a program without a known test, the files in its arguments are taken for its configuration.
        """
        start, test = await api.run_together(read_start_command(self._commands, self._unit), self._find_test())
        if test:
            files = await test.list_files()
        else:
            arguments = expand_arguments(start, await read_environment(self._commands, start))
            files = [path for word in arguments if (path := word.rpartition("=")[2]).startswith("/")]
        named = await self._commands.read(["sh", "-c", NAMED_PATHS_SCRIPT, "sh", *files])
        return [start.program, start.directory, *(path for path, _ in start.environment_files), *named.splitlines()]

    async def replace_writing_test(self) -> api.Verification | None:
        test = await self._find_test()
        return await test.replace_if_writing() if test else None

    async def find_restart_reason(self) -> str | None:
        start, properties = await api.run_together(
            read_start_command(self._commands, self._unit),
            self._commands.read_fact(UnitProperties(self._unit, ("ActiveState", "NeedDaemonReload"))),
        )
        if properties.get("NeedDaemonReload") == "yes":
            return (
                f"{self._unit} has changed on disk, and its arguments are tested only after `systemctl daemon-reload`"
            )
        is_running = properties.get("ActiveState") == "active"
        if (
            is_running
            and start.program.startswith("/")
            and await has_newer_files(self._commands, self._unit, [start.program])
        ):
            return f"{start.program} has changed since the start of {self._unit}"
        return None

    async def _find_program_faults(self, virtual_addresses: Collection[str]) -> Sequence[api.Verification | None]:
        if not (test := await self._find_test()):
            return ()
        files = await test.list_files()
        searches = [find_socket_fault(self._commands, self._unit, test, virtual_addresses)]
        if PHP_FPM.is_run_by(test.start.program):
            searches.append(find_driver_fault(self._commands, self._unit, files))
            if test.start.user == "root":
                searches.append(find_socket_owner_fault(self._commands, self._unit, files))
        return await api.run_together(*searches)

    async def _find_test(self) -> UnitConfigurationTest | None:
        with suppress(ReadError):  # the test of the configuration reports why there is none
            self._test = self._test or await prepare_test(self._commands, self._unit)
        return self._test
