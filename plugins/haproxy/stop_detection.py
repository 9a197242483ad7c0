"""Decides whether HAProxy is stopped when its socket file cannot be opened.

sshd reports the same error for every cause, and HAProxy keeps serving clients without its socket file.
"""

import asyncio
import re
import time
from collections.abc import Mapping
from pathlib import PurePosixPath

from console.api import Health, Reason, ReasonCode
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess, Processes, resolve_paths
from plugins._shared.host.scripts import load_script
from plugins.haproxy.runtime import CommandNotSentError, RuntimeApi
from plugins.haproxy.workers import PROCESS_PATTERN

CACHE_TTL_S = 3.0
"""How long a result is reused while the socket fails in the same way."""
MIN_READ_TIMEOUT_S = 6.0
"""The shortest time limit: three commands over SSH take much longer than an answer on the socket."""
INSPECT_SOCKET_SCRIPT = load_script(__file__, "inspect_socket.sh")
LISTENER_PATTERN = re.compile(r" 00010000 0001 01 +\d+ (.+?)(?:\.\d+\.tmp)?$", re.MULTILINE)
"""A listening socket in /proc/net/unix. HAProxy binds to `PATH.PID.tmp` and renames that file."""


class ConnectFailureDiagnoser:
    """Reads the host of one HAProxy after a failed connection."""

    def __init__(self, runtime: RuntimeApi, config: str, deadline_s: float) -> None:
        self._runtime = runtime
        self._shell = runtime.file_shell
        self._config = config
        self._deadline_s = max(deadline_s, MIN_READ_TIMEOUT_S)
        self._has_answered = False
        self._cached: tuple[str, float, CommandNotSentError] | None = None

    def record_response(self) -> None:
        """Note that the socket has answered, which proves that it belongs to this host."""
        self._has_answered = True
        self._cached = None

    async def explain_failure(self, failure: CommandNotSentError) -> CommandNotSentError:
        """The failure with its cause and health; unchanged if the host shows nothing more."""
        if self._shell is None or not failure.may_be_stopped:
            return failure
        if self._cached is None or self._cached[0] != str(failure) or time.monotonic() - self._cached[1] > CACHE_TTL_S:
            try:
                async with asyncio.timeout(self._deadline_s):
                    result = await self._read_host(CommandRunner(self._shell, self._deadline_s), failure)
            except ReadError, TimeoutError:
                result = failure
            self._cached = str(failure), time.monotonic(), result
        return self._cached[2]

    async def _read_host(self, commands: CommandRunner, failure: CommandNotSentError) -> CommandNotSentError:
        path = self._runtime.socket.path
        processes = await commands.read_fact(Processes(PROCESS_PATTERN))
        tables = ["/proc/net/unix", *(f"/proc/{process.pid}/net/unix" for process in processes)]
        argv = ["sh", "-c", INSPECT_SOCKET_SCRIPT, "sh", path, self._config, *tables]
        output = (await commands.run(argv)).stdout
        facts = set(output.splitlines())
        listeners = LISTENER_PATTERN.findall(output)
        configs = [file for process in processes for file in process.get_option_values("-f")]
        resolved = await resolve_paths(commands, [path, self._config, *listeners, *configs])
        if resolved[path] in map(resolved.get, listeners):
            if failure.reason.code is ReasonCode.TUNNEL_LOST:  # the socket was not even tried
                return failure
            return CommandNotSentError(self._describe_listener(facts) or str(failure))
        matches = [_uses_config(process, self._config, resolved) for process in processes]
        if any(matches):
            return CommandNotSentError(failure.reason.add_context("HAProxy is running, but"))
        if failure.health is Health.DOWN:
            return failure
        # A listener in a container, or with a relative path such as `admin.sock`, may be this socket by another name.
        are_paths_comparable = not any(p.in_container for p in processes) and all(n[0] in "/@" for n in listeners)
        if "socket" in facts and are_paths_comparable:
            return CommandNotSentError(f"HAProxy is not running: no process listens on {path}", Health.DOWN)
        if None not in matches and self._is_expected_host(facts):
            reason = f"HAProxy is not running: it has no process, and {path} cannot be opened"
            return CommandNotSentError(reason, Health.DOWN)
        return failure

    def _is_expected_host(self, facts: set[str]) -> bool:
        """Whether HAProxy normally runs on this host: the cluster file may be wrong, or that of another machine."""
        if self._has_answered or "socket" in facts:
            return True
        if "config" in facts:  # on this machine, it may be a copy
            return not self._runtime.is_local_file or bool({"directory", "program"} & facts)
        # A directory such as /run/haproxy exists only where HAProxy has run; /run or /tmp proves nothing.
        own_directory = re.match(PROCESS_PATTERN, PurePosixPath(self._runtime.address).parent.name)
        return not self._runtime.is_local_file and bool(own_directory) and "directory" in facts

    def _describe_listener(self, facts: set[str]) -> str | None:
        """Why a socket on which a process listens cannot be opened; None: unknown."""
        path = self._runtime.socket.path
        if "socket" not in facts and "searchable" in facts:
            return f"HAProxy is running, but its socket {path} was deleted: reload HAProxy to create it again"
        if "writable" not in facts and "directory" in facts:
            return Reason(
                f"permission denied on {path}",
                ReasonCode.PERMISSION_DENIED,
                fix=self._runtime.access_fix,
                separator=": ",
            )
        if "writable" in facts and not self._runtime.is_local_file:
            return (
                f"HAProxy is running, but sshd does not forward to {path}: check `AllowStreamLocalForwarding`, "
                "`AllowTcpForwarding` and `DisableForwarding` in sshd_config, SELinux, and the authorized key; "
                "or set `relay = true` in [shell]"
            )
        return None


def _uses_config(process: HostProcess, config: str, resolved: Mapping[str, str]) -> bool | None:
    """Whether a process was started with this file or its directory; None: unknown."""
    files = process.get_option_values("-f")
    if process.in_container or not files or any(file not in resolved for file in (config, *files)):
        return None
    return any(resolved[file] in (resolved[config], str(PurePosixPath(resolved[config]).parent)) for file in files)
