"""Reads the SSH configuration with the installed OpenSSH client: `ssh -G HOST`, which opens no connection."""

import asyncio
import os
import signal
from asyncio.subprocess import DEVNULL, PIPE
from contextlib import suppress
from pathlib import Path

from console.api import copy_safe_environment

from .configuration import Configuration, home

DEADLINE_S = 5.0
"""`Match exec` runs commands, and CanonicalizeHostname asks the name servers."""
NOISE = "Pseudo-terminal will not be allocated"
DEFAULT = Path(".ssh/config")


async def read(
    program: str, host: str, config: Path, *, user: str = "", port: int | None = None, address: str = ""
) -> Configuration:
    """The configuration of a host; `address` is its HostName if the file has none.

    Raises ValueError with the error of ssh.
    """
    argv = [program, "-G", *_file(config)]
    argv += ["-l", user] if user else []
    argv += ["-p", str(port)] if port else []
    argv += ["-o", f"HostName={address.replace('%', '%%')}"] if address else []
    status, stdout, stderr = await _run([*argv, host])
    if status:
        complaints = [line for line in stderr.splitlines() if line.strip() and NOISE not in line]
        # The line with the position in the file is the most useful one.
        placed = [line for line in complaints if " line " in line]
        said = next(iter([*placed, *complaints]), f"ssh -G exited with status {status}")
        raise ValueError(said.removeprefix(f"{config} ") + _fix(complaints))
    return Configuration(host, lines_of(stdout))


def lines_of(text: str) -> dict[str, tuple[str, ...]]:
    """The values by keyword, from the output of `ssh -G`."""
    lines: dict[str, tuple[str, ...]] = {}
    for line in text.splitlines():
        keyword, _, value = line.partition(" ")
        lines[keyword.lower()] = (*lines.get(keyword.lower(), ()), value)
    return lines


def _file(config: Path) -> list[str]:
    """The option for the file; without `-F`, ssh also reads the system-wide configuration."""
    if config == home() / DEFAULT:
        return []
    return ["-F", str(config) if config.is_file() else "none"]


def _fix(complaints: list[str]) -> str:
    return "; run: chmod go-w on that file" if any("Bad owner or permissions" in line for line in complaints) else ""


async def _run(argv: list[str]) -> tuple[int | None, str, str]:
    # A separate process group, because a command of `Match exec` may continue after ssh has ended.
    process = await asyncio.create_subprocess_exec(
        *argv, stdin=DEVNULL, stdout=PIPE, stderr=PIPE, start_new_session=True, env=copy_safe_environment()
    )
    try:
        async with asyncio.timeout(DEADLINE_S):
            stdout, stderr = await process.communicate()
    except BaseException as stopped:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
        if isinstance(stopped, TimeoutError):
            late = f"ssh -G did not finish within {DEADLINE_S:g} s; check `Match exec` commands and the name servers"
            raise ValueError(late) from None
        raise
    return process.returncode, os.fsdecode(stdout), os.fsdecode(stderr)
