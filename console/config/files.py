"""Reads text files of this machine, or of a host through its shell."""

import asyncio
from base64 import b64decode
from collections.abc import Sequence
from pathlib import Path

from console.base.system.files import read_limited
from console.base.toml.textfile import TextError, decode_text
from console.base.values.text import clean, parse_digits
from console.ports.host_commands import ReadingShell
from console.ports.key_masking import read_masking_functions
from console.ports.protocols import Shell, ShellError
from console.ports.protocols.written import CONFIG_LIMIT_BYTES, Unread

GLOB_SCRIPT = 'IFS=; for file in $1; do if [ -f "$file" ]; then printf "%s\\n" "$file"; fi; done'
"""Prints the files that match the pattern `$1`.

Although it is unquoted, `$1` is only matched against file names: nothing in it is run, and it is not split at spaces.
"""
READ_CHUNK_SCRIPT = 'exec <"$1" || exit; mask_keys | tail -c "+$2" | head -c "$3" | base64'
"""Prints some bytes of a file, from a position that counts from 1. Private keys stay on the host."""
CHUNK_BYTES = 180_000
"""How much of a file one command reads. Shells return at most 256 KiB, and base64 needs a third more."""
COPY_FILE_HINT = "copy it to this machine, and give the path of the copy"
TOO_LARGE_MESSAGE = f"larger than {CONFIG_LIMIT_BYTES // 1024} KiB: check that this is the right file, or shorten it"
FIX_BY_ERROR = {
    "No such file or directory": "check the path on that host",
    "Permission denied": f"make it readable for this user there, or {COPY_FILE_HINT}",
}


class LocalFiles:
    """The files of this machine."""

    host = ""
    address = "127.0.0.1"

    async def read(self, path: str) -> str:
        try:
            raw = await asyncio.to_thread(read_limited, Path(path), CONFIG_LIMIT_BYTES)
        except OSError as error:
            raise Unread(f"{path} cannot be read: {error.strerror}") from None
        except ValueError as error:
            raise Unread(f"{path}: {error}") from None
        return _decode(path, raw)

    async def matching(self, pattern: str) -> Sequence[str]:
        return await asyncio.to_thread(_glob, pattern)


class RemoteFiles:
    """The files of a host that its shell's user may read."""

    def __init__(self, host: str, address: str, shell: Shell) -> None:
        self.host = host
        self.address = address
        self._shell = ReadingShell(shell)

    async def read(self, path: str) -> str:
        size = parse_digits((await self._run(path, "stat", "-L", "-c", "%s", "--", path)).strip())
        if size is None:
            raise Unread(f"{path} on {self.host} cannot be read: `stat` printed no size there; {COPY_FILE_HINT}")
        if size > CONFIG_LIMIT_BYTES:
            raise Unread(f"{path} on {self.host}: {TOO_LARGE_MESSAGE}")
        script = read_masking_functions() + READ_CHUNK_SCRIPT
        raw = bytearray()
        while len(raw) < size:
            position = str(len(raw) + 1)
            encoded = await self._run(path, "sh", "-c", script, "sh", path, position, str(CHUNK_BYTES))
            try:
                chunk = b64decode(encoded)
            except ValueError:
                chunk = b""
            if not chunk:
                raise Unread(f"{path} on {self.host} was only read in part: {COPY_FILE_HINT}")
            raw += chunk
        return _decode(f"{path} on {self.host}", bytes(raw))

    async def matching(self, pattern: str) -> Sequence[str]:
        return sorted((await self._run(pattern, "sh", "-c", GLOB_SCRIPT, "sh", pattern)).splitlines())

    async def _run(self, path: str, *argv: str) -> str:
        try:
            result = await self._shell.run(argv)
        except ShellError as error:
            raise Unread(str(error)) from None
        if result.status:
            reason = clean(result.stderr.strip().rpartition(": ")[2] or f"{argv[0]} ended with status {result.status}")
            raise Unread(f"{path} on {self.host} cannot be read: {reason}; {FIX_BY_ERROR.get(reason, COPY_FILE_HINT)}")
        return result.stdout


def _glob(pattern: str) -> Sequence[str]:
    path = Path(pattern)
    files = Path(path.anchor or ".").glob(str(path.relative_to(path.anchor)))
    hidden = path.name.startswith(".")
    return sorted(str(file) for file in files if file.is_file() and (hidden or not file.name.startswith(".")))


def _decode(path: str, raw: bytes) -> str:
    """The text of a vendor's file. Raises Unread."""
    try:
        return decode_text(raw, errors="replace")
    except TextError as error:
        raise Unread(f"{path}: {error}") from None
