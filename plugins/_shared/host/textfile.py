"""Reads a text file on a host, and replaces its text.

The new text is completed and tested in a folder outside of /etc, which also has the previous text. replace_file.sh then
gives it to the file, which keeps its attributes, mounts and hard links.
"""

import base64
import difflib
import shlex
import zlib
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import PurePosixPath

from msgspec.structs import replace

from console import api
from console.internal_api import KEY_MASK, get_after_edit, report_edit
from plugins._shared.host import sudo
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, reject_malformed
from plugins._shared.host.output import describe_failure, override_output_limit
from plugins._shared.host.scripts import REPLACE_FILE_PATH, load_functions, load_script
from plugins._shared.host.sudo import SudoCommand

COMMAND_TIMEOUT_S = 10.0
OVERWRITE_TIMEOUT_S = 20.0
REPLACE_PART_SCRIPT = load_script(__file__, "replace_part.sh")
OVERWRITE_SCRIPT = load_functions(REPLACE_FILE_PATH) + 'sudo=$1; shift; replace_text "$@"'
UNCHANGED_STATUS = 1
ROOT_FOLDER = "/var/backups/watchkeeper"
"""The folder for the copies of an edit with sudo. Only root can change its parents, so rules may name its files."""
MAKE_ROOT_FOLDER_ARGV = ("mkdir", "-p", "-m", "700", "--", ROOT_FOLDER)
OWN_FOLDER_SCRIPT = """\
folder=${TMPDIR:-/var/tmp}/watchkeeper-edits-$(id -u)
[ -d "$folder" ] || mkdir -m 700 -- "$folder" || exit
if [ -L "$folder" ] || [ ! -O "$folder" ]; then echo "cannot use $folder: another user owns it" >&2; exit 1; fi
find "$folder" -mindepth 1 -mtime +30 -delete 2>/dev/null
folder=$folder/$(stat -L -c %d-%i -- "$(dirname -- "$1")") && mkdir -p -- "$folder" || exit
printf %s "$folder"
"""
"""Creates and prints the folder for the copies of an edit without sudo.

Each edited folder has its own copies, because machines that share /var/tmp can have different files at one path.
"""
ENCODE_SCRIPT = '{ cat -- "$2" 2>/dev/null || $1 cat -- "$2"; } | base64'
ROOT_ACCESS_NOTE = (
    "The rules for {path} allow ANY command as root: they can replace that file, and root loads it. Without the "
    "lines that contain `.watchkeeper-`, only changes to the file are refused."
)
AFTER_EDIT_NOTE = "The rule for `after_edit` allows any further arguments, so it can give root access too."


class Copies(api.Immutable):
    """The files that an edit of one file needs."""

    new: str
    spare: str
    """The new text with the attributes of the file, or blank lines with which two texts become equally long."""
    backup: str


Validator = Callable[[Copies], Awaitable[str]]
"""Checks the new file: returns the error, or an empty string."""


class TextFile(api.Immutable):
    """One text file; for a symbolic link, its target is edited and the link stays."""

    host: str
    """The name of the host, for messages."""
    shell: api.Shell
    path: str
    sudo: bool = False
    has_secrets: bool = False
    """Whether the file may have secrets, so that errors do not quote its lines."""
    masks_keys: bool = False
    """Whether its private keys stay on the host: `read` returns them masked, and `replace` keeps them as they are."""
    keeps_bytes: bool = False
    """Whether bytes that are not UTF-8 are read as surrogates, and written back as they were.

    Otherwise such a file is refused.
    """

    @property
    def commands(self) -> CommandRunner:
        return CommandRunner(self.shell, COMMAND_TIMEOUT_S, sudo=self.sudo, host=self.host)

    async def read(self) -> str:
        """The whole text. Raises Refused if it could not be written back unchanged."""
        with override_output_limit(api.CONFIG_LIMIT_BYTES):
            status, content = await api.run_together(*map(self._run_read, _list_read_commands(self.path)))
        size = api.parse_digits(self.commands.get_output(status).strip())
        if (size or 0) > api.CONFIG_LIMIT_BYTES:
            limit_kib = api.CONFIG_LIMIT_BYTES // 1024
            raise api.Refused(f"cannot edit {self.path} on {self.host}: it is larger than {limit_kib} KiB")
        text = self.commands.get_output(content)
        is_damaged = "\ufffd" in text
        if is_damaged and self.keeps_bytes:
            text = await self._read_bytes()
        if (is_damaged and not self.keeps_bytes) or len(text.encode(errors="surrogateescape")) != size:
            problem = f"cannot edit {self.path} on {self.host}: it is not UTF-8 text, or is too large"
            raise api.Refused(api.Reason(problem, api.ReasonCode.CONFIGURATION, fix="save the file as UTF-8"))
        return text

    async def find_write_problem(self) -> str | None:
        """Why the file cannot be replaced, from a dry run; None: it can."""
        try:
            target, _, is_read_only = await api.run_together(self._resolve_path(), self.read(), self._is_read_only())
            if is_read_only:
                problem = f"{self.path} on {self.host} is on a read-only file system"
                return api.Reason(problem, api.ReasonCode.CONFIGURATION, fix="mount it writable")
            if self.sudo:
                return await self._find_sudo_problem(target)
            if (await self.commands.run(argv := ("test", "-w", target))).status:
                fix = "set `sudo = true` if sudo is allowed there"
                return api.Reason(f"'{shlex.join(argv)}' failed: this user has no write permission", fix=fix)
        except api.Refused as problem:
            return str(problem)
        return None

    async def replace(self, before: str, after: str, validate: Validator | None = None) -> None:
        """Replace the text if it is still `before` and `validate` returns no error for the new file.

        Raises Refused (nothing changed) or Unclear.
        """
        target, copies = await self._prepare_copies()
        try:
            await api.run_together(
                self._change_copy(*_make_copy_argv(target, copies.backup)), self._write(copies.new, before, after)
            )
            if await replace(self, path=copies.new).read() != after:
                raise api.Refused(f"{copies.new} on {self.host} differs from what was written: check for a full disk")
            if validate and (reason := await validate(copies)):
                raise api.Refused(reason)
            if (current := await self.read()) != before:
                detail = "make a new plan" if self.has_secrets else _format_diff(before, current)
                raise api.Refused(f"{target} on {self.host} was changed in the meantime: {detail}")
        except api.Refused:
            with suppress(api.Refused):  # the error that led here is more useful
                await self._change_copy(*_make_removal_argv(copies))
            raise
        await self._overwrite(target, copies)

    async def restore(self) -> None:
        """Restore the text from before the last `replace`. Raises Unclear with the path of the backup."""
        target, copies = await self._prepare_copies()
        try:
            await self._change_copy(*_make_copy_argv(copies.backup, copies.new))
            await self._overwrite(target, copies)
        except (api.Refused, api.Unclear) as problem:
            raise api.Unclear(f"cannot restore {target} on {self.host} from {copies.backup}: {problem}") from None

    async def list_sudo_commands(
        self, *, restores: bool = False, list_checks: Callable[[Copies], Sequence[Sequence[str]]] | None = None
    ) -> list[SudoCommand]:
        """Every command that reads, replaces, restores and checks the file; none without sudo."""
        if not self.sudo:
            return []
        target = self.path
        with suppress(ReadError):
            result = await self.commands.run(("readlink", "-f", "--", self.path))
            target = result.stdout.rstrip("\n") or target
        copies = _name_copies(target, ROOT_FOLDER)
        commands = [
            ("readlink", "-f", "--", self.path),
            *_list_read_commands(self.path),
            *_list_write_commands(target, copies),
            *([_make_copy_argv(copies.backup, copies.new)] if restores else []),
            *(list_checks(copies) if list_checks else []),
        ]
        note = ROOT_ACCESS_NOTE.format(path=self.path)
        needed = [SudoCommand(command, note=note, checks_paths=False) for command in commands]
        if after_edit := get_after_edit():
            needed.append(SudoCommand(after_edit, note=AFTER_EDIT_NOTE, takes_more_arguments=True))
        return needed

    @property
    def _sudo_prefix(self) -> str:
        return "sudo -n" if self.sudo else ""

    async def _read_bytes(self) -> str:
        argv = ("sh", "-c", ENCODE_SCRIPT, "sh", self._sudo_prefix, self.path)
        with override_output_limit(2 * api.CONFIG_LIMIT_BYTES):
            encoded = await self.commands.read(argv, calls_sudo=self.sudo)
        with reject_malformed(f"unexpected output of base64 on {self.host}"):
            return base64.b64decode(encoded).decode(errors="surrogateescape")

    async def _is_read_only(self) -> bool:
        result = await self.commands.run(("findmnt", "--noheadings", "--output", "OPTIONS", "--target", self.path))
        return "".join(result.stdout.split()[-1:]).split(",")[0] == "ro"

    async def _prepare_copies(self) -> tuple[str, Copies]:
        """Return the file behind any links, and its copies. Raises Refused."""
        target, folder = await api.run_together(self._resolve_path(), self._create_folder())
        return target, _name_copies(target, folder)

    async def _create_folder(self) -> str:
        """Return the folder for the copies, which no other user can open. Raises Refused."""
        if not self.sudo:
            return await self._change_copy("sh", "-c", OWN_FOLDER_SCRIPT, "sh", self.path)
        await self._change_copy(*MAKE_ROOT_FOLDER_ARGV)
        return ROOT_FOLDER

    async def _overwrite(self, target: str, copies: Copies) -> None:
        """Give the file the text of the new copy.

        The script ends on the host even if the connection is lost. Raises Refused or Unclear.
        """
        argv = ("sh", "-c", OVERWRITE_SCRIPT, "sh", self._sudo_prefix, copies.new, target, copies.spare)
        command = api.HostCommand(argv=argv, timeout_s=OVERWRITE_TIMEOUT_S, calls_sudo=self.sudo)
        unconfirmed = f"cannot confirm that {target} on {self.host} was written; its old text is in {copies.backup}"
        try:
            result = await api.send_change(self.shell, command)
        except api.ShellError as problem:
            raise api.Unclear(f"{unconfirmed}: {problem}") from None
        if result.status == UNCHANGED_STATUS:
            raise api.Refused(f"cannot write {target} on {self.host}: {describe_failure(result)}")
        if result.status:
            raise api.Unclear(f"{unconfirmed}: {describe_failure(result)}")
        report_edit(self.host, self.commands.with_deadline(OVERWRITE_TIMEOUT_S).change)

    async def _write(self, new: str, before: str, after: str) -> None:
        """Write the text `after` into the copy `new`.

        If a key is masked, only the changed part is sent, and the host copies the rest. Raises Refused.
        """
        if KEY_MASK not in before:
            await self._change_copy(*_make_write_argv(new), stdin=after)
            return
        head = _find_common_start(before, after)
        tail = _find_common_start(before.removeprefix(head)[::-1], after.removeprefix(head)[::-1])[::-1]
        removed, added = (text.removeprefix(head).removesuffix(tail) for text in (before, after))
        if KEY_MASK in removed + added:
            fix = "move the key into a file of its own"
            raise api.Refused(f"cannot edit {self.path} on {self.host}: the changed part has a private key; {fix}")
        sizes = (str(len(text.encode())) for text in (head, tail))
        prefix = self._sudo_prefix
        argv = ("sh", "-c", REPLACE_PART_SCRIPT, "sh", prefix, self.path, *sizes, added, *_make_write_argv(new))
        command = api.HostCommand(argv=argv, timeout_s=COMMAND_TIMEOUT_S, calls_sudo=self.sudo)
        try:
            self.commands.get_output(await api.send_change(self.shell, command))
        except api.ShellError as problem:  # the file itself stays as it is
            raise api.Refused(str(problem)) from None

    async def _find_sudo_problem(self, target: str) -> str | None:
        denied = await sudo.find_denied_command(
            self.commands, _list_write_commands(target, _name_copies(target, ROOT_FOLDER))
        )
        if not denied:
            return None
        rule = await sudo.make_sudoers_line(self.commands, denied[0]) or sudo.format_sudoers_rule(denied[0])
        return api.Reason(f"sudo requires a password for '{shlex.join(denied[0])}'", fix=f"add `{rule}` to sudoers")

    async def _resolve_path(self) -> str:
        return (await self._read_output("readlink", "-f", "--", self.path)).rstrip("\n")

    async def _read_output(self, *argv: str) -> str:
        """Return the output of a command that only reads. Raises Refused if it fails."""
        return self.commands.get_output(await self._run_read(argv))

    async def _run_read(self, argv: Sequence[str]) -> api.Completed:
        """Run a command that only reads, and repeat it with sudo if it fails without. Raises Refused."""
        commands = self.commands.with_masked_keys() if self.masks_keys and argv[0] == "cat" else self.commands
        result = await commands.run(argv)
        if not (result.status and self.sudo):
            return result
        if argv in _list_read_commands(self.path):  # the others also depend on the links to the file
            commands = commands.with_watched_file(self.path)
        return await commands.run(argv, privileged=True)

    async def _change_copy(self, *argv: str, stdin: str = "") -> str:
        """Run a command that changes only the copies, and return its output.

        It raises Refused even without an answer, because the file itself stays as it is.
        """
        try:
            return self.commands.get_output(await self.commands.send_change(argv, stdin=stdin))
        except api.Unclear as problem:
            raise api.Refused(str(problem)) from None


def _list_read_commands(path: str) -> list[tuple[str, ...]]:
    return [("stat", "-L", "-c", "%s", "--", path), ("cat", "--", path)]


def _make_write_argv(path: str) -> tuple[str, ...]:
    """The command that writes its input to a file and flushes it to disk."""
    return ("dd", f"of={path}", "conv=fsync", "status=none")


def _find_common_start(first: str, second: str) -> str:
    equal_pairs = takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False))
    return "".join(character for character, _ in equal_pairs)


def _make_copy_argv(source: str, copy: str) -> tuple[str, ...]:
    return ("dd", f"if={source}", f"of={copy}", "iflag=nofollow", "conv=fsync", "status=none")


def _make_removal_argv(copies: Copies) -> tuple[str, ...]:
    return ("rm", "-f", "--", copies.new, copies.spare)


def _list_write_commands(target: str, copies: Copies) -> list[tuple[str, ...]]:
    """The commands that `replace` runs with sudo, with those of replace_file.sh."""
    append = ("oflag=append,nofollow", "conv=notrunc,nocreat", "status=none")
    overwrite = ("bs=16M", "iflag=fullblock", "oflag=nofollow", "conv=notrunc,nocreat,fsync", "status=none")
    return [
        _make_copy_argv(target, copies.backup),
        MAKE_ROOT_FOLDER_ARGV,
        *map(_make_write_argv, (copies.new, copies.spare)),
        *_list_read_commands(copies.new),
        *(("stat", "-L", "-c", field, "--", target) for field in ("%d", "%h", "%s")),
        ("cp", "-a", "-T", "--remove-destination", "--", target, copies.spare),
        ("dd", f"if={copies.new}", f"of={copies.spare}", "oflag=nofollow", "conv=fsync", "status=none"),
        ("mv", "-f", "-T", "--", copies.spare, target),
        *(("dd", f"if={copies.spare}", f"of={path}", *append) for path in (target, copies.new)),
        ("setsid", "-w", "dd", f"if={copies.new}", f"of={target}", *overwrite),
        ("truncate", f"--reference={copies.spare}", "--", target),
        ("rm", "-f", "--", copies.spare),
        _make_removal_argv(copies),
    ]


def _name_copies(target: str, folder: str) -> Copies:
    """Return the paths of a file's copies in this folder. A checksum of its path tells files of the same name apart."""
    start = f"{folder}/{PurePosixPath(target).name}.{zlib.crc32(target.encode()):08x}.watchkeeper-"
    return Copies(new=f"{start}new", spare=f"{start}spare", backup=f"{start}before")


def _format_diff(before: str, current: str) -> str:
    lines = [line for line in difflib.ndiff(before.splitlines(), current.splitlines()) if line[:1] in "+-"]
    return api.clean("; ".join(lines[:4]))
