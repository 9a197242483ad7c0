"""One SSH session that carries all reads of a host, side by side. A read then takes one round trip, and no login shell.

1. Each read has its own exit status, time limit and output limit, and is answered as soon as it has ended.
2. The session gives way when sshd refuses another one, because a change must not wait behind reads for ever.
3. While the session cannot be used, as without Perl or with a forced command, each read is a command of its own.
4. A read can also follow a log. That never keeps the session open.
"""

import asyncio
import base64
import binascii
import re
import secrets
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from math import inf

from console.api import Completed, ShellError, parse_digits
from plugins._shared.host.output import MAX_OUTPUT_BYTES, TRUNCATION_MARK, get_output_limit_bytes
from plugins._shared.host.scripts import load_script

from .connection import HostConnection
from .interpreters import PERL_SETUP, format_perl_command
from .program import SSHProgram

PERL_PROGRAM = load_script(__file__, "read_session.pl").encode()
START_SCRIPT = (
    f"{PERL_SETUP}; "
    'perl -MPOSIX -e 1 2>/dev/null && echo "perl $SHELL" && '
    f"exec {format_perl_command(PERL_PROGRAM, 'watchkeeper-reads')}"
)
READY_PREFIX = b"perl "
MAX_START_WAIT_S = 3.0
"""How long to wait for the session to start. A forced command may hold back all output until it has ended."""
RETRY_AFTER_REFUSAL_S = 60.0
LINE_PATTERN = re.compile(rb"([0-9a-f]{16}) ([1234]) (:?)(\S+)")
STATUS_NUMBER = b"3"
FOLLOWED_LINE_NUMBER = b"4"
MAX_ENDING_BYTES = 32
"""A size that exceeds the ID at the end of an output, and the count of its parts."""


class _Read:
    """One read that has been sent, and the parts of its two outputs."""

    def __init__(self) -> None:
        self.id = secrets.token_hex(8).encode()
        self.limit_bytes = get_output_limit_bytes()
        self.ended = asyncio.Event()
        self._parts: dict[bytes, list[bytes]] = {b"1": [], b"2": []}
        self._counts: dict[bytes, bytes] = {}
        self._status: int | None = None
        self._received_bytes = 0

    def format_request(self, argv: Sequence[str], stdin: bytes, timeout_s: float) -> bytes:
        words = [stdin, *(word.encode(errors="surrogateescape") for word in argv)]
        return b"%s %d %g %s\n" % (self.id, self.limit_bytes + 1, timeout_s, b" ".join(map(binascii.hexlify, words)))

    def add_line(self, output_number: bytes, value: bytes, *, is_last: bool) -> None:
        self._received_bytes += len(value)
        if output_number == STATUS_NUMBER:  # it is sent before the outputs end
            self._status = parse_digits(value.decode(errors="replace"))
        elif is_last:
            self._counts[output_number] = value
        else:
            self._parts[output_number].append(value)
        is_flood = self._received_bytes > 3 * (self.limit_bytes + MAX_ENDING_BYTES)  # two outputs in base64 have less
        if len(self._counts) == len(self._parts) or is_flood:
            self.ended.set()

    def make_result(self) -> Completed:
        """Return the exit status and both outputs. Raises ConnectionAbortedError if a part is missing."""
        if self._status is None:
            raise ConnectionAbortedError
        stdout, stderr = map(self._decode, self._parts)
        return Completed(status=self._status, stdout=stdout, stderr=stderr)

    def _decode(self, output_number: bytes) -> str:
        parts = self._parts[output_number]
        try:
            output = base64.b64decode(b"".join(parts))
        except binascii.Error:
            raise ConnectionAbortedError from None
        if not output.endswith(self.id) or self._counts.get(output_number) != b"%d" % len(parts):
            raise ConnectionAbortedError
        output = output.removesuffix(self.id)
        if len(output) > self.limit_bytes:
            output = TRUNCATION_MARK.encode() + output[len(TRUNCATION_MARK) - self.limit_bytes :]
        return output.decode(errors="replace")


class _FollowedRead(_Read):
    """A read whose lines arrive while it runs."""

    def __init__(self, take_line: Callable[[str], None]) -> None:
        super().__init__()
        self._take_line = take_line

    def format_request(self, argv: Sequence[str], stdin: bytes, timeout_s: float) -> bytes:
        return b"follow " + super().format_request(argv, stdin, timeout_s)

    def add_line(self, output_number: bytes, value: bytes, *, is_last: bool) -> None:
        if output_number == FOLLOWED_LINE_NUMBER:
            with suppress(binascii.Error):
                self._take_line(base64.b64decode(value).decode(errors="replace").removesuffix("\n"))
                return
        self.ended.set()


class _RemoteShell:
    """One running shell, and its unanswered reads."""

    def __init__(self, program: SSHProgram) -> None:
        self.has_answered = asyncio.Event()
        """Set when it is ready, or has ended."""
        self.was_ready = False
        self.login_shell = ""
        self.is_ending = False
        self._program = program
        self._reads: dict[bytes, _Read] = {}
        self._unsent: list[bytes] = []

    async def run(self, argv: Sequence[str], stdin: bytes, timeout_s: float) -> Completed:
        """Send one read, and return its result. Raises ConnectionAbortedError."""
        read = _Read()
        self._reads[read.id] = read
        try:
            self._send_soon(read.format_request(argv, stdin, timeout_s))
            await read.ended.wait()
            return read.make_result()
        finally:
            del self._reads[read.id]
            if self.is_ending:
                self.end_when_idle()

    async def follow(self, read: _FollowedRead, argv: Sequence[str], stdin: bytes, timeout_s: float) -> None:
        if not self.was_ready or self.is_ending:
            return
        self._reads[read.id] = read
        try:
            self._send_soon(read.format_request(argv, stdin, timeout_s))
            await read.ended.wait()
        finally:
            del self._reads[read.id]
            self._send_soon(b"end %s\n" % read.id)

    def end_when_idle(self) -> None:
        self.is_ending = True
        if all(isinstance(read, _FollowedRead) for read in self._reads.values()):
            self._program.close()

    async def receive(self) -> None:
        try:
            with suppress(ShellError):  # each of its reads reports that
                while True:
                    self._take_line(await self._program.read_line(MAX_OUTPUT_BYTES))
        finally:
            self.is_ending = True
            self.has_answered.set()
            self._program.close()
            for read in self._reads.values():
                read.ended.set()

    def _take_line(self, line: bytes) -> None:
        if not self.was_ready:
            if not line.startswith(READY_PREFIX):
                raise ShellError("the host cannot run the program")
            self._send_soon(PERL_PROGRAM)
            self.login_shell = line.partition(b" ")[2].decode(errors="replace")
            self.was_ready = True
            self.has_answered.set()
        elif (match := LINE_PATTERN.search(line)) and (read := self._reads.get(match[1])):
            read.add_line(match[2], match[4], is_last=bool(match[3]))

    def _send_soon(self, request: bytes) -> None:
        """Queue a request, so that all which are made at the same time travel together."""
        if not self._unsent:
            asyncio.get_running_loop().call_soon(self._send)
        self._unsent.append(request)

    def _send(self) -> None:
        with suppress(ShellError):  # `receive` notices the end
            self._program.write(b"".join(self._unsent))
        self._unsent.clear()


class ReadSession:
    """Starts the shell of one host when it is needed, and again after its end."""

    def __init__(self, connection: HostConnection) -> None:
        self._connection = connection
        self._tasks = connection.tasks
        self._shell: _RemoteShell | None = None
        self._starting: asyncio.Task[None] | None = None
        self._refusal = (0, -inf)
        """The number of the connection on which the shell did not start, and the time."""
        connection.on_session_shortage = self._give_way

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        """Run a command that only reads: in the shared shell or, without one, in a session of its own."""
        await self.open()
        shell = self._shell
        if shell is None or not shell.was_ready or shell.is_ending:
            return await self._connection.run(argv, timeout_s=timeout_s, stdin=stdin)
        sent_s = time.monotonic()
        async with self._connection.wait_for_answer(argv[0], timeout_s):
            result = await shell.run(argv, stdin, timeout_s)
        self._connection.reject_killed(argv[0], result, sent_s, timeout_s)
        return result

    async def follow(
        self, argv: Sequence[str], stdin: bytes, timeout_s: float, take_line: Callable[[str], None]
    ) -> None:
        """Pass on each line of a command until it or the session ends; without a session, none. Raises ShellError."""
        await self.open()
        if self._shell:
            await self._shell.follow(_FollowedRead(take_line), argv, stdin, timeout_s)

    async def open(self) -> None:
        """Wait for the connection, and a short time for the shell. Raises ShellError."""
        await self._connection.get_connection()
        if self._starting is None or self._starting.done():
            number, refused_s = self._refusal
            is_refused = number == self._connection.login_count and time.monotonic() < refused_s + RETRY_AFTER_REFUSAL_S
            if is_refused or (self._shell and not self._shell.is_ending):
                return
            self._starting = self._tasks.start_shared(self._start())
        await asyncio.wait([self._starting], timeout=MAX_START_WAIT_S)

    async def _start(self) -> None:
        """Start the shared shell. A failure is reported by the single command that is sent instead."""
        shell = _RemoteShell(await self._connection.start(["sh", "-c", START_SCRIPT], gives_way=True))
        number = self._connection.login_count
        self._shell = shell
        self._tasks.start(f"reading {self._connection.name}", shell.receive())
        async with asyncio.timeout(MAX_START_WAIT_S):
            await shell.has_answered.wait()
        if shell.was_ready:
            self._connection.login_shell = shell.login_shell
        else:
            self._refusal = number, time.monotonic()

    def _give_way(self) -> None:
        """End the shell when it is idle, to free its session.

        One that is just starting first takes the waiting reads.
        """
        if self._shell and self._starting and self._starting.done():
            self._shell.end_when_idle()
