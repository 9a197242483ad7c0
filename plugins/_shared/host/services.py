"""The systemd units and the containers of a host."""

import json
import re
from collections.abc import Mapping, Sequence
from itertools import dropwhile
from pathlib import PurePosixPath

from console import api
from plugins._shared.host.hidden_processes import AreProcessesHidden
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import MatchingUnits

DEADLINE_S = 10.0
STOP_DEPENDENCIES = ("PartOf", "BindsTo", "Requires")
UNIT_PROPERTIES = (
    "Id",
    "Names",
    "Slice",
    "RuntimeDirectory",
    *STOP_DEPENDENCIES,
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
    *(".State.Pid", ".NetworkSettings.Networks"),
)
"""What is read about a container. Its environment is left out, because it has secrets."""
CONTAINER_INSPECT_FORMAT = f"[{','.join('{{json ' + name + '}}' for name in CONTAINER_FIELDS)}]"
NOT_INSTALLED_STATUS = 127
USES_PODMAN_SCRIPT = """[ -n "$CONTAINER_HOST$CONTAINER_CONNECTION" ] || [ -d ~/.config/containers ] ||
  grep -lsx conmon /proc/[0-9]*/comm | xargs -r stat -c %u | grep -qx "$(id -u)" """
"""Ends with status 1 for a user without containers.

Podman's first command would create a storage in that user's home.
"""
FIND_CONTAINER_SCRIPT = "grep -qsE '^(conmon|containerd-shim)' /proc/[0-9]*/comm"
CRON_PATTERN = re.compile(r"(?<![a-z])(crond?|supercronic)(?![a-z])")
INIT_WORD_PATTERN = re.compile(r"(?:.*/)?(?:tini|dumb-init|catatonit|docker-init)|-[gsvw]*|--")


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
    """The project of Docker Compose that a container belongs to."""
    container_id: str = ""
    """The first digits of a container's ID."""
    ips: tuple[str, ...] = ()
    """The IP addresses of a container with a network of its own."""
    host_names: tuple[str, ...] = ()
    """The names under which other containers reach it."""
    ports: tuple[tuple[int, int], ...] = ()
    """Each port of the host that a container publishes, with the port in the container."""
    aliases: tuple[str, ...] = ()
    stopped_with: tuple[str, ...] = ()
    """The units whose stop also stops this one."""
    limited_by: tuple[str, ...] = ()
    """The slice of a unit."""
    runtime_folders: tuple[str, ...] = ()
    """The folders in /run that systemd creates for a unit."""
    mounts: tuple[tuple[str, str], ...] = ()
    """Each mounted path in the container, with that on the host."""

    @property
    def own_arguments(self) -> tuple[str, ...]:
        """The arguments without an init program that only starts the real command, as in `tini -- supercronic`."""
        return tuple(dropwhile(INIT_WORD_PATTERN.fullmatch, self.arguments))

    @property
    def runs_cron(self) -> bool:
        """Whether it runs cron, by its name or its command. Its image is usually that of the application."""
        return any(CRON_PATTERN.search(word) for word in (self.name, *self.own_arguments[:1]))

    def matches_program(self, pattern: str) -> bool:
        return any(re.fullmatch(pattern, name) for name in (self.program, self.name.removesuffix(".service")))

    def to_host_path(self, path: str) -> str:
        """Return where the host has a path of this service.

        The result is empty for a relative path, and for one that exists only in a container.
        """
        for inside, outside in sorted(self.mounts, reverse=True):
            if PurePosixPath(path).is_relative_to(inside):
                return str(outside / PurePosixPath(path).relative_to(inside))
        return path if self.plugin == "systemd" and path.startswith("/") else ""


async def read_command_stdout(shell: api.Shell, *argv: str) -> str:
    """What a command prints, with any exit status. Raises ShellError."""
    return (await api.ReadingShell(shell).run(argv)).stdout


async def read_arguments(shell: api.Shell, service: Service) -> Sequence[str]:
    """Return the arguments of a service; for a running unit, those of its process, which may come from a variable."""
    pid = service.process_id if service.plugin == "systemd" else 0
    running = await read_command_stdout(shell, "cat", f"/proc/{pid}/cmdline") if pid else ""
    return running.split("\0") if running else service.arguments


async def list_units(shell: api.Shell, names: Sequence[str] = ("*",)) -> list[Service]:
    """Return the service units that run, or that are started with the host. The names may have wildcards."""
    fact = MatchingUnits([f"{name}.service" for name in names], UNIT_PROPERTIES)
    units = await CommandRunner(shell, DEADLINE_S).read_fact(fact)
    in_use = (unit for unit in units if unit.get("ActiveState") == "active" or unit.get("UnitFileState") == "enabled")
    return sorted(map(_parse_unit, in_use), key=lambda unit: unit.name)


def _parse_unit(unit: Mapping[str, str]) -> Service:
    command = unit.get("ExecStart", "").partition("argv[]=")[2].partition(" ; ")[0].split() or [""]
    quota = re.fullmatch(r"(\d+(?:\.\d+)?)(m?s)", unit.get("CPUQuotaPerSecUSec", ""))
    cpus = float(quota[1]) / (1000 if quota[2] == "ms" else 1) if quota else None
    return Service(
        plugin="systemd",
        name=unit.get("Id", ""),
        program=PurePosixPath(command[0]).name,
        arguments=tuple(command[1:]),
        limits=api.Size(cpus=cpus, memory_bytes=api.parse_digits(unit.get("MemoryMax", ""))),
        process_id=api.parse_digits(unit.get("MainPID", "")) or 0,
        user_id=api.parse_digits(unit.get("UID", "")) or 0,
        aliases=tuple(unit.get("Names", "").split()),
        stopped_with=tuple(name for key in STOP_DEPENDENCIES for name in unit.get(key, "").split()),
        limited_by=tuple(unit.get("Slice", "").split()),
        runtime_folders=tuple(f"/run/{folder}" for folder in unit.get("RuntimeDirectory", "").split()),
    )


async def has_running_container(shell: api.Shell, root: api.Shell | None = None) -> bool:
    """Whether any container runs on the host.

    No engine is asked, because the question would start an idle one. With `hidepid`, only root sees the processes.
    """
    is_hidden = await CommandRunner(shell, DEADLINE_S).read_fact(AreProcessesHidden())
    viewer = root if root and is_hidden else api.ReadingShell(shell)
    return not (await viewer.run(["sh", "-c", FIND_CONTAINER_SCRIPT])).status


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
        ids = listed.stdout.split()
        text = await read_command_stdout(shell, engine, "inspect", "--format", CONTAINER_INSPECT_FORMAT, *ids)
        rows = text.splitlines()
        ids = ids if len(ids) == len(rows) else [""] * len(rows)  # one has ended meanwhile
        try:
            found = [_parse_container(engine, *each) for each in zip(ids, rows, strict=True)]
            containers |= {container.name: container for container in found}
        except api.MALFORMED:
            notes.append(f"the answer of `{engine} inspect` cannot be read")
    return list(containers.values()), notes


def _parse_container(engine: str, container_id: str, line: str) -> Service:
    name, image, labels, arguments, mounts, ports, memory_bytes, nano_cpus, process_id, by_network = json.loads(line)
    networks = (by_network or {}).values()
    name = name.removeprefix("/")
    return Service(
        plugin=engine,
        name=name,
        program=re.split("[:@]", image.rpartition("/")[2])[0],
        arguments=tuple(arguments or ()),
        limits=api.Size(cpus=nano_cpus / 1e9 or None, memory_bytes=memory_bytes or None),
        process_id=process_id,
        compose_project=(labels or {}).get("com.docker.compose.project", ""),
        container_id=container_id,
        ips=tuple(network["IPAddress"] for network in networks if network.get("IPAddress")),
        host_names=(name, *(alias for network in networks for alias in network.get("Aliases") or ())),
        ports=tuple(
            (int(binding["HostPort"]), int(port.partition("/")[0]))
            for port, bindings in (ports or {}).items()
            for binding in bindings or ()
        ),
        mounts=tuple((mount["Destination"], mount["Source"]) for mount in mounts or ()),
    )
