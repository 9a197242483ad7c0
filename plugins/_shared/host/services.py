"""The systemd units and the containers of a host."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import MatchingUnits

DEADLINE_S = 10.0
UNIT_PROPERTIES = (
    "Id",
    "ActiveState",
    "UnitFileState",
    "MainPID",
    "UID",
    "ExecStart",
    "MemoryMax",
    "CPUQuotaPerSecUSec",
)
CONTAINER_FIELDS = (
    *(".Name", ".Config.Image", ".Config.Labels", ".Args", ".Mounts"),
    *(".NetworkSettings.Ports", ".HostConfig.Memory", ".HostConfig.NanoCpus"),
)
"""Not the environment, which has secrets."""
CONTAINER_INSPECT_FORMAT = f"[{','.join('{{json ' + name + '}}' for name in CONTAINER_FIELDS)}]"
NOT_INSTALLED_STATUS = 127
USES_PODMAN_SCRIPT = """[ -n "$CONTAINER_HOST$CONTAINER_CONNECTION" ] || [ -d ~/.config/containers ] ||
  grep -lsx conmon /proc/[0-9]*/comm | xargs -r stat -c %u | grep -qx "$(id -u)" """
"""Its status is 1 for a user without containers. Podman's first command would create a storage in that user's home."""
CRON_PATTERN = re.compile(r"(?<![a-z])(crond?|supercronic)(?![a-z])")


class Service(api.Immutable, kw_only=True):
    """A unit or a container."""

    plugin: str
    name: str
    program: str
    """The name of its program, or of its image."""
    arguments: tuple[str, ...] = ()
    limits: api.Size = api.Size()
    process_id: int = 0
    user_id: int = 0
    compose_project: str = ""
    """Of Docker Compose."""
    ports: tuple[int, ...] = ()
    """The ports of the host that a container publishes."""
    mounts: tuple[tuple[str, str], ...] = ()
    """Path in the container, and path on the host."""

    @property
    def runs_cron(self) -> bool:
        """By its name or its command: a container for cron usually has the image of the application."""
        return any(CRON_PATTERN.search(word) for word in (self.name, *self.arguments[:1]))

    def matches_program(self, pattern: str) -> bool:
        return any(re.fullmatch(pattern, name) for name in (self.program, self.name.removesuffix(".service")))

    def to_host_path(self, path: str) -> str:
        """Empty for a relative path, and for one that exists only in a container."""
        for inside, outside in sorted(self.mounts, reverse=True):
            if PurePosixPath(path).is_relative_to(inside):
                return str(outside / PurePosixPath(path).relative_to(inside))
        return path if self.plugin == "systemd" and path.startswith("/") else ""


async def read_command_stdout(shell: api.Shell, *argv: str) -> str:
    """What a command prints, with any exit status. Raises ShellError."""
    return (await api.ReadingShell(shell).run(argv)).stdout


async def read_arguments(shell: api.Shell, service: Service) -> Sequence[str]:
    """Those of its process if it runs, because a unit often takes them from a variable."""
    pid = service.process_id
    running = await read_command_stdout(shell, "cat", f"/proc/{pid}/cmdline") if pid else ""
    return running.split("\0") if running else service.arguments


async def list_units(shell: api.Shell, names: Sequence[str] = ("*",)) -> list[Service]:
    """Those that run, or that are started with the host. The names may have wildcards."""
    fact = MatchingUnits([f"{name}.service" for name in names], UNIT_PROPERTIES)
    units = await CommandRunner(shell, DEADLINE_S).read_fact(fact)
    in_use = (unit for unit in units if unit.get("ActiveState") == "active" or unit.get("UnitFileState") == "enabled")
    return sorted(map(_parse_unit, in_use), key=lambda unit: unit.name)


def _parse_unit(unit: Mapping[str, str]) -> Service:
    command = unit.get("ExecStart", "").partition("argv[]=")[2].partition(" ; ")[0].split() or [""]
    quota = re.fullmatch(r"(\d+(?:\.\d+)?)(m?s)", unit.get("CPUQuotaPerSecUSec", ""))
    cpus = float(quota[1]) / (1000 if quota[2] == "ms" else 1) if quota else None
    program = PurePosixPath(command[0]).name
    return Service(
        plugin="systemd",
        name=unit.get("Id", ""),
        program="" if program == "php" else program,  # a script, and not PHP-FPM
        arguments=tuple(command[1:]),
        limits=api.Size(cpus=cpus, memory_bytes=api.parse_digits(unit.get("MemoryMax", ""))),
        process_id=api.parse_digits(unit.get("MainPID", "")) or 0,
        user_id=api.parse_digits(unit.get("UID", "")) or 0,
    )


async def list_containers(shell: api.Shell) -> tuple[list[Service], list[str]]:
    """The running containers, and notes on engines that cannot be read."""
    containers: dict[str, Service] = {}  # `docker` may be another name of podman
    notes = []
    uses_podman = (await api.ReadingShell(shell).run(["sh", "-c", USES_PODMAN_SCRIPT])).status != 1
    for engine in ("docker", "podman") if uses_podman else ("docker",):
        listed = await api.ReadingShell(shell).run([engine, "ps", "--quiet"])
        if listed.status not in (0, NOT_INSTALLED_STATUS):
            notes.append(f"`{engine} ps` fails for this user, so containers are unknown")
        if listed.status or not listed.stdout.strip():
            continue
        text = await read_command_stdout(
            shell, engine, "inspect", "--format", CONTAINER_INSPECT_FORMAT, *listed.stdout.split()
        )
        try:
            containers |= {found.name: found for found in (_parse_container(engine, row) for row in text.splitlines())}
        except api.MALFORMED:
            notes.append(f"the answer of `{engine} inspect` cannot be read")
    return list(containers.values()), notes


def _parse_container(engine: str, line: str) -> Service:
    name, image, labels, arguments, mounts, ports, memory_bytes, nano_cpus = json.loads(line)
    return Service(
        plugin=engine,
        name=name.removeprefix("/"),
        program=re.split("[:@]", image.rpartition("/")[2])[0],
        arguments=tuple(arguments or ()),
        limits=api.Size(cpus=nano_cpus / 1e9 or None, memory_bytes=memory_bytes or None),
        compose_project=(labels or {}).get("com.docker.compose.project", ""),
        ports=tuple(int(binding["HostPort"]) for bindings in (ports or {}).values() for binding in bindings or ()),
        mounts=tuple((mount["Destination"], mount["Source"]) for mount in mounts or ()),
    )


async def find_service_on_port(shell: api.Shell, services: Sequence[Service], port: int | None) -> Service | None:
    """The one service that has this port: by its published ports, or by the control group or user of the socket."""
    sockets = await read_command_stdout(shell, "ss", "-Hltne", f"sport = :{port}") if port else ""
    units = set(re.findall(r"cgroup:\S*/(\S+\.service)\s", sockets))
    units = {unit for unit in units if not re.search("docker|containerd|podman", unit)}  # they forward for containers
    users = set(re.findall(r"uid:([1-9]\d*)", sockets))
    owners = (
        [service for service in services if port in service.ports]
        or [service for service in services if service.name in units]
        or [service for service in services if str(service.user_id) in users and not service.name.startswith("user@")]
    )
    return owners[0] if len(owners) == 1 else None
