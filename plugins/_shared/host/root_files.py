"""Places files on a host, and reads those that a new host needs from another one, with the operator's own root rights.

The content of a file may be a key. It is therefore only in the input and the output of a command: never in its
arguments, in an error, in a kept answer, or in a file that lasts, other than its destination.
"""

import base64
import re
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console import api
from console.internal_api import FilePlace, FileState, report_edit
from plugins._shared.host import sudo
from plugins._shared.host.node_commands import CommandRunner, reject_malformed
from plugins._shared.host.output import describe_failure, override_output_limit
from plugins._shared.host.own_rights import make_root_runner
from plugins._shared.host.scripts import REPLACE_FILE_PATH, load_functions, load_script

LINK_FUNCTIONS = load_script(__file__, "folder_links.sh")
SCRIPT = load_functions(REPLACE_FILE_PATH) + LINK_FUNCTIONS + load_script(__file__, "root_files.sh")
EXAMINE_SCRIPT = LINK_FUNCTIONS + load_script(__file__, "examine_file.sh")
COMMAND_TIMEOUT_S = 20.0
MIN_BYTES_PER_S = 256 * 1024
"""The slowest connection that is assumed: a large file gets further time at this rate."""
MAX_FILE_BYTES = 2**20
RECORDING_PATTERN = re.compile(r"(?<![!\w])log_(input|output|stdin|stdout)\b")
"""The options with which sudo writes what a command reads or prints to a disk."""


class RootFiles:
    """The `HostFiles` of one host."""

    def __init__(self, shell: api.Shell, host: str) -> None:
        self._commands = CommandRunner(shell, COMMAND_TIMEOUT_S, host=host)

    async def describe(self, path: str) -> FileState:
        root = await self._open()
        output = root.get_output(await root.run(_make_argv("describe", path, MAX_FILE_BYTES), privileged=True))
        with reject_malformed(f"unexpected answer about {path} from {root.host}"):
            number, *properties = output.split()
            return FileState(
                exists="exists" in properties,
                is_public="public" in properties,
                is_copyable="copyable" in properties,
                free_backup_number=int(number),
            )

    async def examine(self, path: str, owner: str) -> FilePlace:
        root = await self._open()
        user, _, group = owner.partition(":")
        result = await root.run(("sh", "-c", EXAMINE_SCRIPT, "sh", path, user, group), privileged=True)
        if result.status:
            raise api.Refused(describe_failure(replace(result, stdout="")))
        with reject_malformed(f"unexpected answer about {path} from {root.host}"):
            wanted_owner, *present = result.stdout.splitlines()
            if not present:
                return FilePlace(wanted_owner=wanted_owner)
            present_owner, mode, age_s, digest = present[0].rsplit(" ", 3)
            changed_at = datetime.now(UTC) - timedelta(seconds=int(age_s) + 1)  # the host counts whole seconds
        rights = api.FileRights(present_owner, mode)
        return FilePlace(wanted_owner=wanted_owner, rights=rights, changed_at=changed_at, digest=digest)

    async def has_backup(self, file: api.NeededFile) -> bool:
        root = await self._open()
        result = await root.run(_make_argv("print_backup", file.path, file.backup_number), privileged=True)
        return root.get_output(result).strip() == "kept"

    async def read(self, path: str) -> bytes:
        """Return the content of a file. It is read like a change, because the answers to reads are shared and kept."""
        try:
            with override_output_limit(2 * MAX_FILE_BYTES):
                output = await self._send("read", _make_argv("read_content", path, MAX_FILE_BYTES), path)
            return base64.b64decode(output, validate=True)
        except api.Unclear as problem:
            raise api.Refused(str(problem)) from None
        except ValueError:
            raise api.Refused(f"cannot read {path} on {self._commands.host}: the answer has other text in it") from None

    async def place(self, file: api.NeededFile, content: bytes) -> None:
        if file.is_folder:
            await self._send("create", _make_argv("make_folder", file.path, file.backup_number, file.owner), file.path)
            return
        argv = _make_argv("place", file.path, file.backup_number, file.owner, file.mode, len(content))
        await self._send("write", argv, file.path, stdin=base64.b64encode(content).decode())

    async def restore(self, file: api.NeededFile) -> None:
        await self._send("restore", _make_argv("restore", file.path, file.backup_number), file.path)

    async def _open(self) -> CommandRunner:
        root = await make_root_runner(self._commands)
        if root.uses_sudo and (option := RECORDING_PATTERN.search((await sudo.read_rules(root)).stdout)):
            raise api.Refused(
                f"sudo on {root.host} has `{option[0]}`, and would record the content of a file, which may be a key"
            )
        return root

    async def _send(self, task: str, argv: tuple[str, ...], path: str, stdin: str = "") -> str:
        root = await self._open()
        failure = f"cannot {task} {path} on {root.host}"
        try:
            result = await root.with_deadline(COMMAND_TIMEOUT_S + len(stdin) / MIN_BYTES_PER_S).send_change(
                argv, stdin=stdin
            )
        except api.Unclear:  # its message can quote the whole script
            raise api.Unclear(api.Reason(f"{failure}: the host has not answered", api.ReasonCode.NO_ANSWER)) from None
        if result.status:
            raise api.Refused(f"{failure}: {describe_failure(replace(result, stdout=''))}")
        if task != "read":
            report_edit(root.host, root.change)
        return result.stdout


def _make_argv(verb: str, path: str, *arguments: object) -> tuple[str, ...]:
    if not path.startswith("/") or path.endswith("/"):
        raise api.Refused(f"{path} is not the absolute path of a file")
    return "sh", "-c", SCRIPT, "sh", verb, path, api.NeededFile(path=path).backup_stem, *map(str, arguments)
