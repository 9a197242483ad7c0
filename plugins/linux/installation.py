"""Reads what must be equal on all application servers. Digests are computed on the host, and contents stay there."""

import hmac
import posixpath
import re
import secrets
import shlex
from contextlib import suppress

import msgspec

from console import api
from plugins._shared.host.connection_filter import make_filter_argv
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.sudo import SudoCommand, allows_everything, list_read_commands

COMMAND_TIMEOUT_S = 5.0
VERSION_PATTERN = "[0-9]+[.][0-9.]+"
DIGEST_PATTERN = re.compile(r"([0-9a-f]{64}) ")
SAFE_PATH_PATTERN = re.compile(r"/[\w./@+-]*")
"""The paths that are accepted. Other characters would need quoting in sudo rules."""
MAX_TASK_LOG_AGE_MINUTES = 24 * 60
DIGEST_HMAC_KEY = secrets.token_bytes(32)
"""The key that disguises the digests of files.

It is never stored: with a plain digest in a recording, a weak password in a file could be guessed.
"""
KEY_MARK_LENGTH = 5
"""The hex digits in the mark of a key file.

Its 20 bits miss one change of a million, and are too few to reveal an encryption key. Other files get no mark.
"""
DENIED_MESSAGE = "Permission denied"
MISSING_MESSAGE = "No such file"
"""Both messages are those of the C locale. The exit status does not tell them apart."""


class MissingFileError(ReadError):
    """The file does not exist."""


class LinuxInstallation:
    """The application's files on one server."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `[application]` table; docs/reference/cluster-file.md explains it."""

        directory: str = ""
        key_files: tuple[str, ...] = ()
        equal_files: tuple[str, ...] = ()
        connection_files: tuple[str, ...] | None = None
        version_file: str = ""
        optional_files: tuple[str, ...] = ()
        task_servers: tuple[str, ...] | None = None
        cron_command: str = ""
        tasks_directory: str = ""
        sudo: bool = True

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._commands = make_node_runner(context, COMMAND_TIMEOUT_S, sudo=settings.sudo)
        self._files = [
            *((api.ComparedItemKind.KEY_FILE, path) for path in settings.key_files),
            *((api.ComparedItemKind.FILE, path) for path in settings.equal_files),
            *([(api.ComparedItemKind.VERSION, settings.version_file)] if settings.version_file else []),
        ]
        self._argvs = [self._make_argv(kind, path) for kind, path in self._files]
        self.directory = settings.directory.replace("{node}", context.name)
        self.uses_sudo = settings.sudo
        searched = settings.equal_files if settings.connection_files is None else settings.connection_files
        self.connection_files = [self._resolve(path) for path in searched]
        self._argvs += map(make_filter_argv, self.connection_files)
        if settings.tasks_directory and settings.task_servers is None:
            self._argvs.append(self._make_tasks_argv())
        if unknown := set(settings.task_servers or ()) - context.nodes.keys():
            raise ValueError(f"task_servers: no node is named {api.join_names(unknown, 'or')}")

    async def look(self) -> api.Installation:
        reads = api.run_together(*(self._read_item(kind, path) for kind, path in self._files))
        items, runs_tasks = await api.run_together(reads, self._detect_tasks())
        return api.Installation(node=self._commands.node, items=tuple(items), runs_background_tasks=runs_tasks)

    def list_paths(self) -> list[str]:
        directory = self._settings.directory
        return [directory, *(posixpath.join(directory, path) for _, path in self._files)]

    def replace_host_command(self, old_host: str, new_host: str) -> str:
        """Return the `sed` command that replaces a host in the connection strings.

        A host follows the login, which ends at the `@`, and precedes the database and the options.
        """
        old = old_host.replace(".", r"\.")
        edits = (
            r"s%mongodb://([^/[:space:],;<|]*@)?%&\n%g",  # marks where the hosts begin
            rf"s%\n([][[:alnum:]_.:,-]*,)?{old}([^-._[:alnum:]]|$)%\1{new_host}\2%Ig",
            r"s%\n%%g",
        )
        program = "".join(f"\n  {edit}" for edit in edits)
        return shlex.join(["sed", "-i", "-E", "--follow-symlinks", *self.connection_files, "-e", program])

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        """A sudo rule for each file that the user may not read."""
        needed = []
        for argv in self._argvs:
            try:
                if DENIED_MESSAGE in (await self._run_in_c_locale(argv)).stderr:
                    needed += await self._list_sudo_commands(argv)
            except ReadError:  # `list_permissions` reports it
                needed.append(SudoCommand(argv))
        return await self._commands.list_permissions(needed)

    async def _read_item(self, kind: api.ComparedItemKind, path: str) -> api.ComparedItem:
        shown = posixpath.join(self._settings.directory, path)
        try:
            output = await self._read(self._make_argv(kind, path))
        except ReadError as problem:
            is_optional = isinstance(problem, MissingFileError) and path in self._settings.optional_files
            return api.ComparedItem(
                kind=kind, path=shown, read_error=problem.reason, is_default_path_missing=is_optional
            )
        if kind is api.ComparedItemKind.VERSION and (match := re.match(VERSION_PATTERN, output)):
            return api.ComparedItem(kind=kind, path=shown, value=match[0])
        if match := DIGEST_PATTERN.match(output):
            label = hmac.digest(DIGEST_HMAC_KEY, match[1].encode(), "sha256").hex()[:16]
            mark = _make_key_mark(match[1]) if kind is api.ComparedItemKind.KEY_FILE else ""
            return api.ComparedItem(kind=kind, path=shown, value=label, key_mark=mark)
        missing = "version number" if kind is api.ComparedItemKind.VERSION else "digest"
        return api.ComparedItem(kind=kind, path=shown, read_error=api.Reason(f"no {missing} was found"))

    async def _detect_tasks(self) -> bool | None:
        settings = self._settings
        if settings.task_servers is not None:
            return self._commands.node in settings.task_servers
        with suppress(ReadError):
            argv = ["grep", "-RqsE", f"^[^#]*({settings.cron_command})", "/etc/crontab", "/etc/cron.d"]
            if settings.cron_command and (await self._run_in_c_locale(argv)).status == 0:
                return True
            if settings.tasks_directory:
                return bool(await self._read(self._make_tasks_argv()))
        return None

    async def _read(self, argv: list[str]) -> str:
        """Return the output of a command.

        sudo is used only if it is needed and allowed: it reports a refused command to root. Raises ReadError.
        """
        result = await self._run_in_c_locale(argv)
        if DENIED_MESSAGE in result.stderr and self._settings.sudo:
            result = await self._run_with_sudo(argv)
        if result.status and result.stderr:
            if MISSING_MESSAGE in result.stderr and result.status != 127:
                raise MissingFileError("no such file")
            raise ReadError(describe_failure(result))
        return result.stdout

    async def _run_with_sudo(self, argv: list[str]) -> api.Completed:
        for command in await self._list_sudo_commands(argv):
            if command.is_unwanted and not await allows_everything(self._commands):
                continue
            owner = self._commands.as_user(command.run_as).with_watched_file(_find_path(argv))
            if await owner.is_allowed_by_sudo(argv):
                return await owner.run(argv, privileged=True)
        problem = "permission denied; `watchkeeper config roles` prints the sudo rule, or type `:sudo`"
        raise ReadError(api.Reason(problem, api.ReasonCode.PERMISSION_DENIED))

    async def _list_sudo_commands(self, argv: list[str]) -> list[SudoCommand]:
        return await list_read_commands(self._commands, argv, _find_path(argv))

    async def _run_in_c_locale(self, argv: list[str]) -> api.Completed:
        return await self._commands.run(["env", "LC_ALL=C", *argv])

    def _make_argv(self, kind: api.ComparedItemKind, path: str) -> list[str]:
        program = ["grep", "-oEm1", VERSION_PATTERN] if kind is api.ComparedItemKind.VERSION else ["sha256sum"]
        return [*program, self._resolve(path)]

    def _make_tasks_argv(self) -> list[str]:
        folder = self._resolve(self._settings.tasks_directory)
        return ["find", "-H", folder, "-type", "f", "-mmin", f"-{MAX_TASK_LOG_AGE_MINUTES}", "-print", "-quit"]

    def _resolve(self, path: str) -> str:
        full = posixpath.join(self._settings.directory, path).replace("{node}", self._commands.node)
        if not path or not SAFE_PATH_PATTERN.fullmatch(full):
            expected = "an absolute path, or one below an absolute `directory`, without spaces or wildcards"
            raise ValueError(f"expected {expected}, got {full!r}")
        return full


def _make_key_mark(digest: str) -> str:
    return hmac.digest(b"watchkeeper key mark", digest.encode(), "sha256").hex()[:KEY_MARK_LENGTH]


def _find_path(argv: list[str]) -> str:
    return next(argument for argument in argv if argument.startswith("/"))
