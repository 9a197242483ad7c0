"""Reaches a stats socket that only root may open, through one small program that sudo starts for the whole session.

The program reads commands from its input and ends with it. It has no file and no port that others could use.
"""

import asyncio
import math
import time

from console.api import Shell, ShellError, TaskOwner, wait_for_shared
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.running_program import RunningProgram, StartsPrograms
from plugins._shared.host.scripts import load_script
from plugins._shared.host.sudo import PASSWORD_FIX, TERMINAL_ERROR, make_terminal_line, read_rules

START_TIMEOUT_S = 20.0
ANSWER_MARGIN_S = 5.0
RECHECK_INTERVAL_S = 3.0
FAILED_INTERVAL_S = 15.0
REFUSED_INTERVAL_S = 300.0
"""The pause after sudo could not be used. It is long, because each question to sudo adds a line to the host's log."""
FIND_INTERPRETER_SCRIPT = load_script(__file__, "find_interpreter.sh")
PERL_PROGRAM = (
    r'use Socket; ($path, $seconds) = @ARGV; $| = 1; $SIG{PIPE} = "IGNORE"; $SIG{ALRM} = sub { die }; print "ready\n"; '
    r"while ($line = <STDIN>) { last unless $line =~ /\n/; $result = eval { alarm $seconds; "
    r'socket(my $socket, AF_UNIX, SOCK_STREAM, 0); connect($socket, pack_sockaddr_un($path)) or return "error $^E"; '
    r'syswrite($socket, $line); local $/; "answer " . unpack("H*", <$socket> . "") }; '
    r'alarm 0; print $result || "timeout", "\n" }'
)
PYTHON_PROGRAM = r"""import socket, sys
def exchange(connection, line):
    connection.settimeout(int(sys.argv[2]))
    try:
        connection.connect(sys.argv[1])
    except OSError as error:
        return "error %s" % error.strerror
    try:
        connection.sendall(line)
        return "answer " + b"".join(iter(lambda: connection.recv(65536), b"")).hex()
    except OSError as error:
        return "answer " if error.errno else "timeout"
print("ready", flush=True)
for line in sys.stdin.buffer:
    if line.endswith(b"\n"):
        with socket.socket(socket.AF_UNIX) as connection:
            print(exchange(connection, line), flush=True)
"""
"""Both print one line for each complete line of input: `answer HEX`, `timeout`, or `error TEXT` if it was not sent."""
OPTIONS_BY_INTERPRETER = {
    "/usr/bin/perl": ("-e", PERL_PROGRAM),
    "/usr/bin/python3": ("-IBc", PYTHON_PROGRAM),
    "/usr/libexec/platform-python": ("-IBc", PYTHON_PROGRAM),
}


class RelayConnectError(ShellError):
    """The relay could not open the socket, so the command was not sent."""


class SocketRelay:
    """The relay for one socket. It carries one command at a time."""

    def __init__(self, shell: Shell, path: str, deadline_s: float, limit_bytes: int) -> None:
        self.problem: str | None = None
        """Why sudo cannot be used for a closed socket, with the fix."""
        self._commands = CommandRunner(shell, START_TIMEOUT_S, sudo=True)
        self._path = path
        self._deadline_s = math.ceil(deadline_s)
        self._line_limit_bytes = 2 * limit_bytes
        self._program: RunningProgram | None = None
        self._tasks = TaskOwner()
        self._starting: asyncio.Task[None] | None = None
        self._reading: asyncio.Task[bytes] | None = None
        self._retry_at_s = -math.inf

    @property
    def is_running(self) -> bool:
        return self._program is not None and not self._program.has_ended

    async def start(self) -> bool:
        """Start the relay if the socket is closed to this user, and return whether it runs.

        The start outlasts a caller's deadline.
        """
        if self._starting is None or self._starting.done():
            if self.is_running or time.monotonic() < self._retry_at_s:
                return self.is_running
            self._starting = self._tasks.start_shared(self._start())
        await wait_for_shared(self._starting)
        return self.is_running

    async def send(self, line: bytes) -> asyncio.Task[bytes]:
        """Send a command, and return the task that reads its answer. Raises ShellError if nothing was sent.

        An answer is read even if its caller has given up, so that it is never taken for that of the next command.
        """
        while self._reading and not self._reading.done():
            await asyncio.wait([self._reading])
        if self._program is None:
            raise ShellError(f"the relay to {self._path} has ended")
        self._program.write(line)
        self._reading = self._tasks.start_shared(self._read_answer(self._program))
        return self._reading

    async def close(self) -> None:
        await self._tasks.close()
        self._retry_at_s = math.inf
        self._end_program()

    def _end_program(self) -> None:
        if self._program:
            self._program.close()
            self._program = None

    async def _start(self) -> None:
        self._end_program()
        self.problem = None
        interval_s = RECHECK_INTERVAL_S
        try:
            facts = (await self._commands.run(["sh", "-c", FIND_INTERPRETER_SCRIPT, "sh", self._path])).stdout.split()
            if "closed" in facts:
                interval_s = FAILED_INTERVAL_S
                self.problem = await self._start_program([name for name in OPTIONS_BY_INTERPRETER if name in facts])
                interval_s = REFUSED_INTERVAL_S if self.problem else 0.0
        except (ShellError, TimeoutError) as error:
            self.problem = f"find out why sudo failed ({str(error) or 'no answer'})"
        self._retry_at_s = time.monotonic() + interval_s

    async def _start_program(self, interpreters: list[str]) -> str | None:
        """Start the relay with sudo; return why this host cannot run it, or None.

        Raises ShellError or TimeoutError.
        """
        shell = self._commands.shell
        if not isinstance(shell, StartsPrograms):
            return "to open it with sudo, use the plugin `ssh` in [shell]"
        if not interpreters:
            return "to open it with sudo, install Perl or Python 3 there"
        if not await self._commands.is_allowed_by_sudo(interpreters[:1]):
            if TERMINAL_ERROR in (await read_rules(self._commands)).stderr:
                return f"sudo requires a terminal: add `{await make_terminal_line(self._commands)}` to sudoers"
            return f"check your sudo rights; {PASSWORD_FIX}"
        argv = [interpreters[0], *OPTIONS_BY_INTERPRETER[interpreters[0]], self._path, str(self._deadline_s)]
        async with asyncio.timeout(START_TIMEOUT_S):
            program = await shell.start(self._commands.make_command(argv))
            try:
                while await program.read_line(self._line_limit_bytes) != b"ready":
                    pass  # a message of PAM
            except BaseException:
                program.close()
                raise
        self._program = program
        return None

    async def _read_answer(self, program: RunningProgram) -> bytes:
        try:
            async with asyncio.timeout(self._deadline_s + ANSWER_MARGIN_S):
                line = await program.read_line(self._line_limit_bytes)
        except ShellError, TimeoutError:
            program.close()
            raise
        kind, _, value = line.decode(errors="replace").partition(" ")
        if kind == "error":
            raise RelayConnectError(f"cannot open {self._path} with sudo: {value}")
        if kind != "answer":
            raise TimeoutError
        return bytes.fromhex(value)
