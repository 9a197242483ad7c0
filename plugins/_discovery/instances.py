"""The instances of a program on a host, and where their files are."""

from collections.abc import Sequence
from contextlib import suppress
from posixpath import join

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, ProcessListError
from plugins._shared.host.services import Service, list_containers, list_units

DEADLINE_S = 10.0


class Instance(api.Immutable, kw_only=True):
    """A main process, or an enabled unit whose process was not seen."""

    arguments: tuple[str, ...]
    """The command line, beginning with the program."""
    pid: int = 0
    is_started_by_root: bool = True
    in_container: bool = False
    container: Service | None = None

    def to_host_path(self, path: str) -> str:
        """Return where the host has a path of this instance.

        What a container does not have from the host can be read below /proc, by root.
        """
        if not self.in_container:
            return path
        return (self.container and self.container.to_host_path(path)) or f"/proc/{self.pid}/root{path}"

    async def make_absolute(self, shell: api.Shell, path: str) -> str:
        if path.startswith("/"):
            return path
        return join((await shell.run(["readlink", f"/proc/{self.pid}/cwd"])).stdout.strip() or "/", path)


class InstanceFiles:
    """The files of a host, under the paths that an instance uses."""

    def __init__(self, files: api.Files, instance: Instance) -> None:
        self.host = files.host
        self.address = files.address
        self._files = files
        self._root = f"/proc/{instance.pid}/root" if instance.in_container else ""
        self._instance = instance

    async def read(self, path: str) -> str:
        return await self._files.read(self._instance.to_host_path(path))

    async def matching(self, pattern: str) -> Sequence[str]:
        return [path.removeprefix(self._root) for path in await self._files.matching(self._root + pattern)]


async def list_instances(shell: api.Shell, program: str, service_pattern: str) -> list[Instance]:
    """Return the main processes of a program on a host, or its units if no process is seen.

    `service_pattern` matches the names of its units and images. Raises ShellError.
    """
    processes = []
    with suppress(ProcessListError):  # the units remain
        processes = await CommandRunner(shell, DEADLINE_S).read_fact(Processes(f"^{program}$"))
    if not processes:
        units = (unit for unit in await list_units(shell, [f"{program}*"]) if unit.matches_program(service_pattern))
        return [Instance(arguments=(program, *unit.arguments)) for unit in units]
    containers = (await list_containers(shell))[0] if any(process.in_container for process in processes) else []
    containers = [container for container in containers if container.matches_program(service_pattern)]
    pids = {process.pid for process in processes}
    return [
        Instance(
            arguments=process.arguments,
            pid=process.pid,
            is_started_by_root=process.uid == "0",
            in_container=process.in_container,
            container=containers[0] if len(containers) == 1 else None,
        )
        for process in processes
        if process.parent_pid not in pids and process.arguments
    ]
