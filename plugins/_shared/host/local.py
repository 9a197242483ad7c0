"""Runs commands on this machine, with the same interface as a host over SSH."""

import asyncio
from asyncio import StreamReader, StreamWriter
from asyncio.subprocess import PIPE, Process
from collections.abc import Sequence
from contextlib import suppress

from console.api import Completed, Reason, ReasonCode, ShellError, copy_safe_environment, run_together
from plugins._shared.host.output import read_output


class LocalShell:
    """Runs commands on this machine."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        try:
            process = await asyncio.create_subprocess_exec(
                *argv, stdin=PIPE, stdout=PIPE, stderr=PIPE, env={**copy_safe_environment(), "LC_ALL": "C"}
            )
        except OSError as error:
            raise ShellError(f"cannot run {argv[0]} on this machine: {error.strerror}") from None
        try:
            async with asyncio.timeout(timeout_s):
                stdout, stderr = await _communicate(process, stdin)
        except TimeoutError:
            problem = f"{argv[0]} did not finish within {timeout_s:g} s and was killed"
            raise ShellError(Reason(problem, ReasonCode.NO_ANSWER)) from None
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        status = process.returncode or 0
        # Killed by a signal: the same status as in a shell.
        return Completed(status=status if status >= 0 else 128 - status, stdout=stdout, stderr=stderr)

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        try:
            return await asyncio.open_unix_connection(path)
        except OSError as error:
            raise ShellError(f"cannot open {path}: {error.strerror}") from None


async def _communicate(process: Process, stdin: bytes) -> tuple[str, str]:
    """Send the input, and return stdout and stderr. Unlike `Process.communicate`, it truncates a long output."""
    assert process.stdin
    assert process.stdout
    assert process.stderr
    stdout, stderr, _ = await run_together(
        read_output(process.stdout), read_output(process.stderr), _send(process.stdin, stdin)
    )
    await process.wait()
    return stdout, stderr


async def _send(writer: StreamWriter, data: bytes) -> None:
    with suppress(BrokenPipeError, ConnectionResetError):  # the command ended without reading it
        writer.write(data)
        await writer.drain()
    writer.close()
