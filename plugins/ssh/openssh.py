"""Reads the SSH configuration with the installed OpenSSH client: `ssh -G HOST`, which opens no connection."""

import asyncio
import os
import shutil
import signal
from asyncio.subprocess import DEVNULL, PIPE
from contextlib import suppress
from pathlib import Path

from console.api import copy_safe_environment

from .configuration import Configuration, get_home

COMMAND_TIMEOUT_S = 5.0
"""The time limit of `ssh -G`, in which `Match exec` runs commands, and CanonicalizeHostname asks the name servers."""
IGNORED_WARNING = "Pseudo-terminal will not be allocated"
DEFAULT_CONFIG_PATH = Path(".ssh/config")


def find_client() -> str:
    """The path of `ssh`. Raises ValueError if it is not installed."""
    program = shutil.which("ssh")
    if program is None:
        raise ValueError(
            "the program ssh is not installed on this machine; install the package openssh-client "
            "(on RHEL: openssh-clients)"
        )
    return program


async def read_config(
    host: str, config: Path, *, user: str = "", port: int | None = None, address: str = ""
) -> Configuration:
    """The configuration of a host; `address` is its HostName if the file has none.

    Raises ValueError with the error of ssh.
    """
    argv = [find_client(), "-G", *make_config_option(config)]
    argv += ["-l", user] if user else []
    argv += ["-p", str(port)] if port else []
    argv += ["-o", f"HostName={address.replace('%', '%%')}"] if address else []
    status, stdout, stderr = await _run([*argv, host])
    if status:
        errors = [line for line in stderr.splitlines() if line.strip() and IGNORED_WARNING not in line]
        # The line with the position in the file is the most useful one.
        with_position = [line for line in errors if " line " in line]
        message = next(iter([*with_position, *errors]), f"ssh -G exited with status {status}")
        fix = "; run: chmod go-w on that file" if "Bad owner or permissions" in stderr else ""
        raise ValueError(message.removeprefix(f"{config} ") + fix)
    return Configuration(host, parse_options(stdout))


def parse_options(text: str) -> dict[str, tuple[str, ...]]:
    """The values by keyword, from the output of `ssh -G`."""
    options: dict[str, tuple[str, ...]] = {}
    for line in text.splitlines():
        keyword, _, value = line.partition(" ")
        options[keyword.lower()] = (*options.get(keyword.lower(), ()), value)
    return options


def make_config_option(config: Path) -> list[str]:
    """The option for the file; without `-F`, ssh also reads the system-wide configuration."""
    if config == get_home() / DEFAULT_CONFIG_PATH:
        return []
    return ["-F", str(config) if config.is_file() else "none"]


async def _run(argv: list[str]) -> tuple[int | None, str, str]:
    # A separate process group, because a command of `Match exec` may continue after ssh has ended.
    process = await asyncio.create_subprocess_exec(
        *argv, stdin=DEVNULL, stdout=PIPE, stderr=PIPE, start_new_session=True, env=copy_safe_environment()
    )
    try:
        async with asyncio.timeout(COMMAND_TIMEOUT_S):
            stdout, stderr = await process.communicate()
    except BaseException as error:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
        if isinstance(error, TimeoutError):
            fix = "check `Match exec` commands and the name servers"
            raise ValueError(f"ssh -G did not finish within {COMMAND_TIMEOUT_S:g} s; {fix}") from None
        raise
    return process.returncode, os.fsdecode(stdout), os.fsdecode(stderr)
