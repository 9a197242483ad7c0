"""The size with which Compose would create a container again; Compose itself applies variables and overrides."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from posixpath import dirname, join

from console import api
from plugins._shared.host.cgroups import get_effective_size
from plugins._shared.host.facts import LASTING_MAX_AGE_S, Fact, ReadError
from plugins._shared.host.node_commands import CommandRunner, reject_malformed
from plugins._shared.host.output import describe_failure
from plugins._shared.host.scripts import load_script
from plugins._shared.host.sudo import SudoCommand

PROJECT_LABEL = "com.docker.compose.project"
SERVICE_LABEL = "com.docker.compose.service"
LIMITS_SCRIPT = load_script(__file__, "compose_limits.sh")
FIND_PROGRAM_SCRIPT = 'for program; do if $program version >/dev/null 2>&1; then echo "$program"; break; fi; done'
MEMORY_PATTERN = re.compile(r"([0-9.]+)([kmgt]?)i?b?", re.IGNORECASE)
DEFAULT_CPU_PERIOD_US = 100_000
"""The scheduler's period in µs if none is set."""
CONFIG_SUDO_NOTE = "`compose config` also shows the variables of all services, which may contain passwords."


class _ComposeProgram(Fact[list[str]]):
    """The command of the Compose that is installed; empty if none is."""

    engine: str

    max_age_s = LASTING_MAX_AGE_S

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", FIND_PROGRAM_SCRIPT, "sh", f"{self.engine} compose", "docker-compose", "podman-compose"

    def parse(self, result: api.Completed) -> list[str]:
        return result.stdout.split()


class ComposeService:
    """The service from which a container was created, according to its labels."""

    def __init__(self, commands: CommandRunner, engine: str, labels: Mapping[str, str]) -> None:
        self._engine = engine
        self._name = labels.get(SERVICE_LABEL, "")
        self._folder = labels.get(f"{PROJECT_LABEL}.working_dir", "")
        self._files, self._variable_files = (
            [join(self._folder, name) for name in labels.get(f"{PROJECT_LABEL}.{key}", "").split(",") if name]
            for key in ("config_files", "environment_file")
        )
        # The folder has the default file with variables, `.env`.
        self._commands = commands.with_watched_file(self._folder, *self._files, *self._variable_files)

    async def read_definition(self, host_size: api.Size) -> api.SizeDefinition:
        """Return the size that the Compose files define, and where to change it.

        A failed read becomes its `problem`, and is not raised: the present size is known without it.
        """
        settings: dict[str, str] = {}
        size = api.Size()
        problem = ""
        try:
            settings = await self._read_settings()
            with reject_malformed("unexpected limit"):
                size = get_effective_size(_parse_size(settings), host_size)
        except ReadError as error:
            problem = str(error)
        if any(name.startswith("limits.") for name in settings):  # Compose rejects the other form beside this one
            memory, cpus = (f"`{name}: {{}}` below deploy.resources.limits" for name in ("memory", "cpus"))
        else:
            memory = "`mem_limit: {}`"
            cpus = "`cpus: {}`"
        if "cpu_quota" in settings:
            cpus += " in place of cpu_quota and cpu_period"
        place = f"the service {self._name} in {', '.join(self._files)}" if self._files else "its Compose file"
        return api.SizeDefinition(
            place=api.clean(place), size=size, problem=problem, memory_setting=memory, cpus_setting=cpus
        )

    async def list_sudo_commands(self) -> list[SudoCommand]:
        """Return the command that needs a sudo rule if one of the files is closed to this user, or else none."""
        with suppress(ReadError):  # the plan of a resize reports it
            argv = await self._make_argv()
            if _is_denied(await self._run(argv)):
                return [SudoCommand(argv, note=CONFIG_SUDO_NOTE)]
        return []

    async def _read_settings(self) -> dict[str, str]:
        argv = await self._make_argv()
        result = await self._run(argv)
        if _is_denied(result) and self._commands.uses_sudo:
            if problem := await self._commands.find_sudo_problem([argv]):
                raise ReadError(problem)
            result = await self._run(self._commands.make_command(argv).full_argv)
        if result.status:
            raise ReadError(describe_failure(result))
        lines = (line.partition(" ") for line in result.stdout.splitlines())
        settings = {name: value.strip("\"'") for name, _, value in lines}
        if "service" not in settings:
            raise ReadError("Compose does not list this service")
        return settings

    async def _make_argv(self) -> list[str]:
        if not self._files or not self._name:
            raise ReadError("the labels of the container do not name its file and its service")
        if not (argv := await self._commands.read_fact(_ComposeProgram(self._engine))):
            raise ReadError(f"Compose is not installed on {self._commands.host_label}")
        if self._folder not in ("", dirname(self._files[0])):
            argv += ["--project-directory", self._folder]
        for option, paths in (("-f", self._files), ("--env-file", self._variable_files)):
            argv += [word for path in paths for word in (option, path)]
        return [*argv, "config"]

    async def _run(self, argv: Sequence[str]) -> api.Completed:
        script_argv = ["sh", "-c", LIMITS_SCRIPT, "sh", self._name, *argv]
        return await self._commands.run(script_argv, calls_sudo=argv[0] == "sudo")


def _is_denied(result: api.Completed) -> bool:
    return bool(result.status) and "permission denied" in result.stderr.lower()


def _parse_size(settings: Mapping[str, str]) -> api.Size:
    """Return the size in the limits of a Compose service, where 0 means no limit. Raises ValueError."""
    memory = settings.get("limits.memory") or settings.get("mem_limit") or "0"
    if not (match := MEMORY_PATTERN.fullmatch(memory)):
        raise ValueError(memory)
    unit_bytes = 1024 ** ("", "k", "m", "g", "t").index(match[2].lower())
    period_us = int(settings.get("cpu_period", 0)) or DEFAULT_CPU_PERIOD_US
    quota_cpus = max(0, int(settings.get("cpu_quota", 0))) / period_us
    cpus = float(settings.get("limits.cpus") or settings.get("cpus") or 0) or quota_cpus
    return api.Size(memory_bytes=int(float(match[1]) * unit_bytes) or None, cpus=cpus or None)
