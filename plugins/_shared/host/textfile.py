"""Reads a text file on a host, and replaces it atomically, with a backup in the same directory."""

import difflib
import shlex
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import PurePosixPath

from console import api
from plugins._shared.host.output import allow_output, message_of
from plugins._shared.host.sudo import Needed, as_run, sudoers_line, sudoers_rule, unallowed

COMMAND_S = 10.0
"""Seconds for one command."""

Check = Callable[[str], Awaitable[str]]
"""Checks a new file by its path: returns the error, or an empty string."""


class TextFile(api.Immutable):
    """One text file; for a symbolic link, its target is edited and the link stays."""

    host: str
    """The name of the host, for messages."""
    shell: api.Shell
    path: str
    sudo: bool = False

    async def read(self) -> str:
        """The whole text. Raises Refused if it could not be written back unchanged."""
        size = await self._must("stat", "-L", "-c", "%s", "--", self.path)
        if (api.parse_digits(size.strip()) or 0) > api.CONFIG_LIMIT_BYTES:
            raise api.Refused(
                f"cannot edit {self.path} on {self.host}: it is larger than {api.CONFIG_LIMIT_BYTES // 1024} KiB"
            )
        with allow_output(api.CONFIG_LIMIT_BYTES):
            text = await self._must("cat", "--", self.path)
        if "\ufffd" in text or len(text.encode()) != api.parse_digits(size.strip()):
            raise api.Refused(f"cannot edit {self.path} on {self.host}: it is not UTF-8 text, or is too large")
        return text

    async def refuses_edits(self) -> str:
        """Why the file cannot be replaced, from a dry run; empty: it can."""
        try:
            target = await self._target()
            await self.read()
            if self.sudo:
                found = await unallowed(self._tried, self._commands(target))
                if not found:
                    return ""
                allowed = await sudoers_line(self._tried, found[0]) or sudoers_rule(found[0])
                return api.Reason(
                    f"sudo requires a password for '{shlex.join(found[0])}'", fix=f"add `{allowed}` to sudoers"
                )
            for argv in (("test", "-w", target), ("test", "-w", str(PurePosixPath(target).parent))):
                if (await self._tried(argv)).status:
                    fix = "set `sudo = true` if sudo is allowed there"
                    return api.Reason(f"'{shlex.join(argv)}' failed: this user has no write permission", fix=fix)
        except (api.Refused, api.ShellError) as problem:
            return str(problem)
        return ""

    async def replace(self, before: str, after: str, checked: Check | None = None) -> None:
        """Replace the text if it is still `before` and `checked` returns no error for the new file.

        Raises Refused (nothing changed) or Unclear.
        """
        target = await self._target()
        new, kept = _beside(target, "new"), _beside(target, "before")
        try:
            await self._must("cp", "-p", "--", target, new)
            await self._must("cp", "-p", "--", target, kept)
            await self._must(*_writing(new), stdin=after.encode())
            if await self._owner(new) != await self._owner(target):
                raise api.Refused(
                    f"the new {target} on {self.host} would have a different owner or mode: set `sudo = true`"
                )
            if await TextFile(self.host, self.shell, new, self.sudo).read() != after:
                raise api.Refused(f"{new} on {self.host} differs from what was written: check for a full disk")
            if checked and (why := await checked(new)):
                raise api.Refused(why)
            if (now := await self.read()) != before:
                raise api.Refused(f"{target} on {self.host} was changed in the meantime: {_difference(before, now)}")
        except api.Refused:
            await self._away(new)
            raise
        await self._renamed(new, target)

    async def restore(self) -> None:
        """Restore the text from before the last `replace`. Raises Unclear with the path of the backup."""
        target = await self._target()
        new, kept = _beside(target, "new"), _beside(target, "before")
        try:
            await self._must("cp", "-p", "--", kept, new)
            await self._renamed(new, target)
        except (api.Refused, api.Unclear) as problem:
            raise api.Unclear(f"cannot restore {target} on {self.host} from {kept}: {problem}") from None

    async def needed(self, *, restores: bool = False) -> list[Needed]:
        """Every command that reads and replaces the file, and restores it; none without sudo."""
        if not self.sudo:
            return []
        target = self.path
        with suppress(api.ShellError):
            found = await self._tried(("readlink", "-f", "--", self.path))
            target = found.stdout.rstrip("\n") or target
        new, kept = _beside(target, "new"), _beside(target, "before")
        commands = [
            ("readlink", "-f", "--", self.path),
            *(("stat", "-L", "-c", "%s", "--", path) for path in (self.path, new)),
            *(("cat", "--", path) for path in (self.path, new)),
            *self._commands(target),
            *(("stat", "-c", "%u %g %a", "--", path) for path in (new, target)),
            ("rm", "-f", "--", new),
            *([("cp", "-p", "--", kept, new)] if restores else []),
        ]
        return [Needed(command) for command in commands]

    async def _tried(self, argv: Sequence[str]) -> api.Completed:
        return await self.shell.run(argv, timeout_s=COMMAND_S)

    def _commands(self, target: str) -> list[tuple[str, ...]]:
        """Every command of a replacement."""
        new, kept = _beside(target, "new"), _beside(target, "before")
        copies = [("cp", "-p", "--", target, copy) for copy in (new, kept)]
        return [*copies, _writing(new), ("mv", "-f", "-T", "--", new, target)]

    async def _target(self) -> str:
        return (await self._must("readlink", "-f", "--", self.path)).rstrip("\n")

    async def _owner(self, path: str) -> str:
        return await self._must("stat", "-c", "%u %g %a", "--", path)

    async def _renamed(self, new: str, target: str) -> None:
        try:
            done = await self._run(("mv", "-f", "-T", "--", new, target))
        except api.ShellError as problem:
            raise api.Unclear(f"cannot confirm that {new} was renamed to {target} on {self.host}: {problem}") from None
        if done.status:
            await self._away(new)
            raise api.Refused(f"cannot rename {new} to {target} on {self.host}: {message_of(done)}")

    async def _away(self, path: str) -> None:
        with suppress(api.ShellError):  # the error that led here is more useful
            await self._run(("rm", "-f", "--", path))

    async def _must(self, *argv: str, stdin: bytes = b"") -> str:
        """The output of a command. Raises Refused, because none of these commands changes the file itself."""
        try:
            done = await self._run(argv, stdin)
        except api.ShellError as problem:
            raise api.Refused(str(problem)) from None
        if done.status:
            raise api.Refused(f"{self.host}: {message_of(done) or f'{argv[0]} exited with status {done.status}'}")
        return done.stdout

    async def _run(self, argv: Sequence[str], stdin: bytes = b"") -> api.Completed:
        return await self.shell.run(as_run(argv, sudo=self.sudo), timeout_s=COMMAND_S, stdin=stdin)


def _writing(path: str) -> tuple[str, ...]:
    """The command that writes its input to an existing file and flushes it to disk."""
    return ("dd", f"of={path}", "conv=fsync", "status=none")


def _beside(target: str, word: str) -> str:
    """A hidden name in the same directory: not matched by `include *`, and atomic to rename."""
    path = PurePosixPath(target)
    return str(path.with_name(f".{path.name}.watchkeeper-{word}"))


def _difference(before: str, now: str) -> str:
    lines = [line for line in difflib.ndiff(before.splitlines(), now.splitlines()) if line[:1] in "+-"]
    return api.clean("; ".join(lines[:4]))
