"""Changes nginx's configuration on a host: a change is loaded, or the file is restored."""

import asyncio
import shlex
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from console import api
from plugins._shared.host.output import TRUNCATED, allow_output, message_of
from plugins._shared.host.sudo import Needed, as_run, literal, permissions
from plugins._shared.host.textfile import TextFile

from .process import SLACK_S, NotRunning, NotSeen, Running, replaced, running
from .upstreams import ParseError, ServerLine, Upstream, files_of, upstreams_of

READ_EVERY_S = 30.0
"""Seconds after which it is read again even if no known file changed, because a file may have been added."""
CHECK_S = 20.0
"""Seconds for nginx to check its configuration, which includes resolving the names of all servers."""
SHOWN_CHARACTERS = 60
DATED = ("stat", "-L", "-c", "%.9Z %n", "--")
"""The command that prints when files were changed."""
ANY_FILES = "( /[^ ]+)+"
MAIN = "/etc/nginx/nginx.conf"
WITHOUT_SUDO = (
    "The user of the commands needs to read every file that `nginx -T` reads, keys included; or set `sudo = true`.",
    "The user of the commands needs to read every file that `nginx -T` reads, keys included, to write the files with "
    "upstreams and their directories, and to signal nginx; or set `sudo = true`.",
)
"""For reading, and for changes."""
UNKNOWN_FILES = "the files with upstreams are not known yet: allow these lines, then run this command again"

Pick = Callable[[Upstream], ServerLine]
"""Selects the server line to edit. Raises Refused."""
Edit = Callable[[str, ServerLine], str]
"""Returns the new text of the file with that line."""


class Written(api.Immutable):
    """The configuration on disk."""

    files: dict[str, str]
    changed_s: dict[str, float]
    """When each file was changed, by the host's wall clock."""
    upstreams: dict[str, Upstream]

    def newer(self, than_s: float) -> list[str]:
        """The files that were changed after that time."""
        return [file for file, changed_s in self.changed_s.items() if changed_s > than_s]


class Configuration:
    """The files of one nginx, and whether its workers have loaded them."""

    def __init__(
        self, host: str, shell: api.Shell, program: Sequence[str], pid_file: str, *, sudo: bool, deadline_s: float
    ) -> None:
        self._host = host
        self._shell = shell
        self._program = tuple(program)
        self._pid_file = pid_file
        self._sudo = sudo
        self._deadline_s = deadline_s
        self._written: Written | None = None
        self._read_at_s = float("-inf")
        self._loaded: tuple[frozenset[int], dict[str, str]] | None = None
        """The workers, and the files that they have loaded."""
        self._editing = asyncio.Lock()

    @property
    def reload_command(self) -> str:
        """The command as typed on the host."""
        return shlex.join(as_run((*self._program, "-s", "reload"), sudo=self._sudo))

    async def version(self) -> str:
        """As `nginx -v` prints it, e.g. `nginx/1.29.6`; empty when it fails. Raises ShellError."""
        done = await self._shell.run((*self._program, "-v"), timeout_s=self._deadline_s)
        return message_of(done).partition("version: ")[2] if not done.status else ""

    async def processes(self) -> Running:
        """The running processes. Raises NotSeen, NotRunning or ShellError."""
        return await running(self._shell, self._pid_file, self._deadline_s)

    async def written(self) -> Written:
        """The configuration on disk now. Raises NotSeen or ShellError."""
        known = self._written
        if known and time.monotonic() < self._read_at_s + READ_EVERY_S:
            changed_s = await self._changed_s(known.files)
            if changed_s == known.changed_s:
                return known
        with allow_output(api.CONFIG_LIMIT_BYTES):
            dump = await self._nginx("-T")
        if dump.status:
            raise NotSeen(f"`nginx -T` failed: {message_of(dump)}")
        if TRUNCATED in dump.stdout:
            raise NotSeen(
                f"the configuration is larger than {api.CONFIG_LIMIT_BYTES // 1024} KiB, as `nginx -T` prints it"
            )
        try:
            files = files_of(dump.stdout)
            changed_s = await self._changed_s(files)
            if known and known.files == files:
                found = replace(known, changed_s=changed_s)
            else:
                found = Written(files, changed_s, await asyncio.to_thread(upstreams_of, files))
        except (ParseError, KeyError) as problem:
            raise NotSeen(f"cannot read the configuration: {problem}") from None
        self._written, self._read_at_s = found, time.monotonic()
        return found

    def not_loaded(self, process: Running, written: Written) -> list[str]:
        """The files that were changed after the workers had started."""
        if self._loaded == (process.workers, written.files):
            return []  # touched, or rewritten with the same text
        newer = written.newer(process.since_s + SLACK_S)
        if not newer:
            self._loaded = process.workers, written.files
        return newer

    async def refuses_edits(self, upstreams: Sequence[Upstream]) -> str:
        """Why the files cannot be changed, by a dry run; empty: they can."""
        files = dict.fromkeys(file for upstream in upstreams for file in upstream.files)
        for file in files:
            if why := await self._file(file).refuses_edits():
                return why
        if self._sudo:
            asked = ("sudo", "-n", "-l", *self._program, "-s", "reload")
            try:
                if (await self._shell.run(asked, timeout_s=self._deadline_s)).status:
                    return f"sudo does not allow this user to run '{shlex.join(asked[3:])}' without a password"
            except api.ShellError as problem:
                return str(problem)
        return ""

    async def permissions(self, use: api.Use, wanted: Sequence[str]) -> tuple[api.Permission, ...]:
        """The lines for sudoers to read the configuration, and to change the files with these upstreams."""
        if not self._sudo:
            return (
                api.Permission(
                    where=f"files of nginx on {self._host}", note=WITHOUT_SUDO[use is not api.Use.READ_ONLY]
                ),
            )
        with suppress(NotSeen, api.ShellError):
            await self.written()
        files = self._written.files if self._written else [MAIN]
        needed = [Needed((*self._program, "-T")), Needed((*DATED, *files), literal(" ".join(DATED[1:])) + ANY_FILES)]
        if use is api.Use.READ_ONLY:
            return await permissions(self._shell.run, self._host, needed)
        edited = self._edited(wanted)
        for file in edited:
            needed += await self._file(file).needed(restores=True)
        needed += [Needed((*self._program, *words)) for words in (("-t",), ("-s", "reload"))]
        found = await permissions(self._shell.run, self._host, needed)
        return found if edited else (*found, replace(found[0], text="", problem=UNKNOWN_FILES))

    def _edited(self, wanted: Sequence[str]) -> list[str]:
        """The files that contain these upstreams, or any if none are given; empty while they are unknown."""
        upstreams = self._written.upstreams.values() if self._written else ()
        return list(dict.fromkeys(file for one in upstreams if not wanted or one.name in wanted for file in one.files))

    async def edit(self, name: str, pick: Pick, change: Edit, within_s: float) -> None:
        """Change one file and reload nginx; on failure restore the file. Raises Refused or Unclear."""
        async with self._editing:
            try:
                process = await self.processes()
                self._written = None
                written = await self.written()
            except (NotSeen, NotRunning, api.ShellError) as problem:
                raise api.Refused(f"{self._host}: {problem}; nothing was changed") from None
            if late := self.not_loaded(process, written):
                raise api.Refused(f"{self._host}: {said_not_loaded(late)}; nothing was changed")
            file = self._file(pick(await self._upstream(written.files, name)).file)
            before = await file.read()
            after = change(before, pick(await self._upstream({**written.files, file.path: before}, name)))
            if after != before:
                await file.replace(before, after)
                await self._take(file, within_s)
            self._written = None

    async def _upstream(self, files: dict[str, str], name: str) -> Upstream:
        try:
            upstream = (await asyncio.to_thread(upstreams_of, files)).get(name)
        except ParseError as problem:
            raise api.Refused(f"{self._host}: {problem}; nothing was changed") from None
        if upstream is None or not upstream.servers:
            raise api.Refused(f"{self._host}: no upstream '{name}' with servers")
        return upstream

    async def _take(self, file: TextFile, within_s: float) -> None:
        """Load the new text; if that fails, restore and load the old one."""
        why = await self._load(within_s)
        if not why:
            return
        try:
            await file.restore()
        except (api.Refused, api.Unclear) as problem:
            raise api.Unclear(f"{self._host}: {why}; {problem}") from None
        if not_back := await self._load(within_s):
            raise api.Unclear(f"{self._host}: {why}; {file.path} was restored, but not loaded: {not_back}")
        raise api.Refused(f"{self._host}: {why}; {file.path} was restored")

    async def _load(self, within_s: float) -> str:
        """Why no new workers started; empty: they did."""
        try:
            workers = (await self.processes()).workers
            for words in (("-t",), ("-s", "reload")):
                done = await self._nginx(*words)
                if done.status:
                    return f"`nginx {' '.join(words)}` failed: {message_of(done)}"
            if await replaced(self._shell, self._pid_file, workers, within_s, self._deadline_s):
                return ""
        except (NotSeen, NotRunning, api.ShellError) as problem:
            return str(problem)
        return f"no new worker processes started within {within_s:g} s of the reload"

    def _file(self, path: str) -> TextFile:
        return TextFile(self._host, self._shell, path, self._sudo)

    async def _changed_s(self, files: dict[str, str]) -> dict[str, float]:
        # Of the inode: a file that was moved into its place keeps the time at which it was written.
        argv = as_run((*DATED, *files), sudo=self._sudo)
        done = await self._shell.run(argv, timeout_s=self._deadline_s)
        lines = (line.partition(" ") for line in done.stdout.splitlines())
        try:
            return {name: float(changed) for changed, _, name in lines}
        except ValueError:
            raise NotSeen(f"unexpected output of `stat`: {api.clean(done.stdout, SHOWN_CHARACTERS)!r}") from None

    async def _nginx(self, *options: str) -> api.Completed:
        argv = as_run((*self._program, *options), sudo=self._sudo)
        return await self._shell.run(argv, timeout_s=CHECK_S)


def said_not_loaded(files: Sequence[str]) -> str:
    """What to do about files that were changed and not loaded."""
    fix = "run `nginx -s reload`, or restore the file and reload"
    return api.Reason(f"nginx has not loaded the changes in {', '.join(files)}", fix=fix, separator=": ")
