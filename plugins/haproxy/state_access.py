"""Reads and replaces a state file on its host: as the user where that is possible, and otherwise with sudo."""

from collections.abc import Sequence

from console import api
from console.internal_api import report_edit
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit
from plugins._shared.host.scripts import load_script

from .state_lines import OWN_FILE_SUFFIX, OWNER_MARK, format_state_lines

WRITE_TIMEOUT_S = 10.0
READ_SCRIPT = """\
folder=${1%/*}
[ -e "$folder" ] || folder=${folder%/*}
if [ -L "$1" ]; then echo link; elif [ -w "$folder" ]; then echo writable; else echo read-only; fi
cat -- "$1"
"""
WRITE_SCRIPT = load_script(__file__, "write_state_file.sh")


class StateFileAccess:
    """Reads and writes the state files of one host.

    Only an account that may run a shell as root uses sudo, so restricted accounts need no new rule.
    """

    def __init__(self, host: str, shell: api.Shell, deadline_s: float, *, sudo: bool) -> None:
        self.commands = CommandRunner(shell, deadline_s, host=host)
        self._root = CommandRunner(shell, WRITE_TIMEOUT_S, sudo=sudo, host=host)
        self._sudo_paths: set[str] = set()

    async def read(self, path: str) -> tuple[str | None, str]:
        """Return the text of a file, or None, and why it cannot be read or written.

        Raises Refused if the host does not answer.
        """
        with override_output_limit(api.CONFIG_LIMIT_BYTES):
            result = await self.commands.run(["sh", "-c", READ_SCRIPT, "sh", path])
            access, _, text = result.stdout.partition("\n")
            if result.status and "No such file" in result.stderr and path.endswith(OWN_FILE_SUFFIX):
                text = format_state_lines({})  # the first write creates it
                result = api.Completed(status=0, stdout=text, stderr="")
            is_closed = "Permission denied" in result.stderr and bool(result.status)
            if access == "writable" and not is_closed:
                self._sudo_paths.discard(path)
            elif await self._can_use_sudo(path, text, is_closed=is_closed) and is_closed:
                argv = ["dd", f"if={path}", "iflag=nofollow", "status=none"]
                result = await self._root.with_watched_file(path).run(argv, privileged=True)
                text = result.stdout
        if result.status or TRUNCATION_MARK in text:
            return None, describe_failure(result) if result.status else f"{path} is too large"
        if access == "link":
            return text, f"{path} is a symbolic link: replace it with a file"
        if access == "writable" or path in self._sudo_paths:
            return text, ""
        other_way = "use an account with full sudo" if self._root.uses_sudo else "set `sudo = true` in [[balancers]]"
        return text, f"this user may not write to the folder of {path}: join the group of that folder, or {other_way}"

    async def write(self, path: str, text: str) -> str | None:
        """Replace the file; return why that has failed, or None."""
        commands = self._root if path in self._sudo_paths else self.commands.with_deadline(WRITE_TIMEOUT_S)
        try:
            result = await commands.send_change(_make_write_argv(path, text), stdin=text)
        except api.Unclear:
            return f"the write of {path} was not confirmed"
        if result.status:
            self._sudo_paths.discard(path)
            return f"cannot write {path}: {describe_failure(result)}"
        report_edit(self._root.host, self._root.change)
        return None

    async def _can_use_sudo(self, path: str, text: str, *, is_closed: bool) -> bool:
        """Whether sudo may write this file.

        sudo is not asked about a file of the site, and its consent is kept until a write fails.
        """
        must_ask = self._root.uses_sudo and path not in self._sudo_paths and (is_closed or OWNER_MARK in text)
        if must_ask and await self._root.is_allowed_by_sudo(_make_write_argv(path, text)):
            self._sudo_paths.add(path)
        return path in self._sudo_paths


def _make_write_argv(path: str, text: str) -> Sequence[str]:
    return ["sh", "-ec", WRITE_SCRIPT, "sh", path, OWNER_MARK, str(len(text.encode()))]
