"""Finds what the next start of HAProxy reads: the files and folders of its `-f` options, and its variables.

1. The command line of the running process decides, with each path translated to that of the host.
2. If the process is stopped or cannot be seen, its last known paths apply, or else the setting `config`.
3. If the process does not see the file of `config`, an edit would change nothing. That is reported as an obstacle.

Example: a container runs `haproxy -f /usr/local/etc/haproxy`, and mounts /srv/lb there. With `config` set to
/srv/lb/haproxy.cfg, all files in /srv/lb are read.
"""

import re
from collections.abc import Collection, Sequence
from posixpath import dirname, join, normpath

from msgspec.structs import replace

from console import api
from plugins._shared.host.mounts import MountView, read_mount_view
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess, Processes, ProcessListError, find_option_values, resolve_paths

from .answers import ProcessInfo
from .runtime import CommandNotSentError, NoAnswerError, RuntimeApi
from .tokenizer import ProcessFacts
from .workers import PROCESS_PATTERN

UNSET_ANSWER = "Variable not found"
NAME_PATTERN = re.compile(r"\w+", re.ASCII)


class LoadedFiles(api.Immutable, kw_only=True):
    """The files and folders that HAProxy loads, in their order."""

    paths: tuple[str, ...]
    """Their paths, as the host names them."""
    obstacle: str | None = None
    """Why HAProxy would not see an edit."""
    has_file_mount: bool = False
    """Whether HAProxy sees a file through a mount of its own, which ends when an editor replaces the file."""
    view: MountView | None = None
    master_pid: int = 0
    """The process that reads the files."""
    has_master: bool = False
    """Whether that is another process than the worker, so that a signal reloads HAProxy."""


class NextStart:
    """What one HAProxy reads when it starts again."""

    def __init__(self, runtime: RuntimeApi, config_paths: Sequence[str], deadline_s: float) -> None:
        self._runtime = runtime
        self._config_paths = tuple(config_paths)
        self._commands = CommandRunner(runtime.file_shell, deadline_s) if runtime.file_shell else None
        self._process: ProcessInfo | None = None
        self._settled_pid: int | None = None
        """The process for which `known_files` cannot change."""
        self._environment: dict[str, str | None] = {}
        self.known_files = LoadedFiles(paths=self._config_paths)

    @property
    def has_process(self) -> bool:
        return self._process is not None

    def record_process(self, process: ProcessInfo) -> None:
        self._process = process

    async def find_files(self, deadline_s: float) -> LoadedFiles:
        """Return the files that the next start loads, by the rules of this module.

        Raises Refused if the host does not answer.
        """
        if self._commands is None or self._process is None or not self._config_paths:
            return self.known_files
        pid = self._process.process_id
        if pid != self._settled_pid:
            try:
                found = await self._inspect(self._commands.with_deadline(deadline_s), pid)
            except ProcessListError:
                found = None
            self.known_files = found or replace(self.known_files, has_master=False)
            self._settled_pid = None if self.known_files.obstacle or self.known_files.has_file_mount else pid
        return self.known_files

    async def read_process_facts(self, names: Collection[str]) -> ProcessFacts:
        """The version, and the values of these variables as far as the stats socket shows them."""
        for name in filter(NAME_PATTERN.fullmatch, names):
            try:
                answer = (await self._runtime.send(f"show env {name}")).removesuffix("\n\n")
            except CommandNotSentError, NoAnswerError:  # a stopped HAProxy keeps its last known values
                break
            if answer.startswith(f"{name}="):
                self._environment[name] = answer.removeprefix(f"{name}=")
            elif answer.startswith(UNSET_ANSWER):
                self._environment[name] = None
        environment = {name: value for name, value in self._environment.items() if name in names}
        return ProcessFacts(self._process.version if self._process else "", environment)

    async def _inspect(self, commands: CommandRunner, pid: int) -> LoadedFiles | None:
        """Return the files of the process with this ID, or None if they are unknown.

        In containers, several processes can have the same ID.
        """
        processes = await commands.read_fact(Processes(PROCESS_PATTERN))
        by_pid = {process.pid: process for process in processes}
        workers = sorted((each for each in processes if each.namespace_pid == pid), key=lambda each: each.in_container)
        found = [await self._translate(commands, worker, by_pid.get(worker.parent_pid, worker)) for worker in workers]
        loading = [files for files in found if files and not files.obstacle]
        if loading:
            return loading[0]
        return found[0] if found and all(found) else None

    async def _translate(self, commands: CommandRunner, worker: HostProcess, master: HostProcess) -> LoadedFiles | None:
        """Return the files of a process under the host's paths, or None if they are unknown.

        The master process is asked, because it reads the files, and unlike its workers never enters a chroot.
        """
        named = list_file_arguments(master.arguments)
        if not named or not all(path.startswith("/") for path in named):
            return None
        view = await read_mount_view(commands, master.pid)
        if view is None and master.in_container:
            return None
        on_host = [path for path in (map(view.to_host_path, named) if view else named) if path]
        main = self._config_paths[0]
        paths = on_host if _includes(on_host, main) else await _match_links(commands, on_host, main)
        if paths is None:
            problem = f"HAProxy does not load {main}, but {api.join_names(named)}"
            fix = "set `config` to the path of that file on the host; mount it there if HAProxy runs in a container"
            obstacle = api.Reason(problem, api.ReasonCode.CONFIGURATION, fix=fix)
            return LoadedFiles(paths=self._config_paths, obstacle=obstacle)
        if outdated := [path for path in named if view and view.is_outdated(path)]:
            problem = f"HAProxy still sees an old copy of {outdated[0]}: the file was replaced after it was mounted"
            obstacle = api.Reason(problem, api.ReasonCode.CONFIGURATION, fix="restart its container")
            return LoadedFiles(paths=tuple(paths), obstacle=obstacle)
        has_file_mount = view is not None and any(map(view.is_mount_point, named))
        return LoadedFiles(
            paths=tuple(paths),
            has_file_mount=has_file_mount,
            view=view,
            master_pid=master.pid,
            has_master=master is not worker,
        )


def list_file_arguments(arguments: Sequence[str]) -> list[str]:
    """The files and folders in a command line of HAProxy; a path is relative unless `-C` names its folder."""
    end = arguments.index("--") if "--" in arguments else len(arguments)
    folder = "".join(find_option_values(arguments[:end], "-C")[-1:])
    named = [*find_option_values(arguments[:end], "-f"), *arguments[end + 1 :]]
    return [normpath(join(folder, name)) for name in named]


def _includes(paths: Collection[str], file: str) -> bool:
    return normpath(file) in paths or dirname(file) in paths


async def _match_links(commands: CommandRunner, paths: Sequence[str], main: str) -> list[str] | None:
    """Return the paths if one of them leads to the main file through a symbolic link, or else None.

    That file gets the name in `main`, because the sudo rules have it.
    """
    if not main.startswith("/"):
        raise ProcessListError(f"the full path of {main} is unknown")
    resolved = await resolve_paths(commands, [*paths, main])
    if not _includes([resolved[path] for path in paths], resolved[main]):
        return None
    return [main if resolved[path] == resolved[main] else path for path in paths]
