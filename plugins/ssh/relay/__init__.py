"""Carries all connections of a host through one SSH session, where sshd forwards none.

A small program runs there as the SSH user. It has no file, listens on no port, and ends with its input. It reads the
lines `open ID HOST PORT`, `data ID BYTES`, `close ID` and `ping ID`. HOST and BYTES are in hex, and with the port 0,
HOST is the path of a socket. It prints `opened ID`, `data ID BYTES`, `closed ID ERROR` and `pong ID`.
"""

import asyncio
import itertools
import socket
from collections.abc import Callable
from contextlib import suppress

from console.api import Reason, ReasonCode, ShellError
from plugins._shared.host.output import MAX_OUTPUT_BYTES
from plugins._shared.host.scripts import load_script
from plugins.ssh.connection import HostConnection
from plugins.ssh.interpreters import PERL_SETUP, format_perl_command, format_python_arguments
from plugins.ssh.library import asyncssh
from plugins.ssh.program import SSHProgram

LABEL = "watchkeeper-relay"
PERL_PROGRAM = load_script(__file__, "program.pl").encode()
PYTHON_PROGRAM = load_script(__file__, "program.py").encode()
START_SCRIPT = (
    f"{PERL_SETUP}; perl -MErrno -MFcntl -MSocket=getaddrinfo -e 1 2>/dev/null && "
    f"echo perl && exec {format_perl_command(PERL_PROGRAM, LABEL)}; "
    'for python in python3 /usr/libexec/platform-python; do "$python" -IBc "import asyncio" 2>/dev/null && '
    f'echo python && exec "$python" {format_python_arguments(PYTHON_PROGRAM, LABEL)}; done; '
    "echo it needs Perl or Python 3 there >&2; exit 1"
)
ANSWER_TIMEOUT_S = 10.0
"""The time after which a silent relay is replaced."""
MAX_UNREAD_BYTES = 64 * 2**20
"""The unread data at which a connection is closed, because all share one stream. It exceeds a message of MongoDB."""


class _LocalEnd(asyncio.Protocol):
    """Passes on what the console writes into its socket."""

    def __init__(self, key: bytes, send: Callable[..., None], on_end: Callable[[bytes], None]) -> None:
        self._key = key
        self._send = send
        self._on_end = on_end

    def data_received(self, data: bytes) -> None:
        self._send(b"data", self._key, data.hex().encode())

    def connection_lost(self, exc: Exception | None) -> None:
        self._on_end(self._key)


class Relay:
    """One running program; a `Carrier`."""

    def __init__(self, program: SSHProgram) -> None:
        self._program = program
        self._keys = (b"%d" % number for number in itertools.count())
        self._transports: dict[bytes, asyncio.Transport] = {}
        self._answers: dict[bytes, asyncio.Future[str]] = {}
        """The awaited answers by their ID. The result of each is an error, or an empty text."""
        self._is_closed = False

    def is_closed(self) -> bool:
        return self._is_closed

    async def ping(self) -> None:
        try:
            async with asyncio.timeout(ANSWER_TIMEOUT_S):
                await self._ask(b"ping", next(self._keys))
        except TimeoutError:
            self._close()

    async def open_socket(self, host: str, port: int) -> socket.socket:
        key = next(self._keys)
        client_socket, relayed_socket = socket.socketpair()
        with client_socket:
            client_socket.setblocking(False)
            self._transports[key], _ = await asyncio.get_running_loop().connect_accepted_socket(
                lambda: _LocalEnd(key, self._send, self._forget), relayed_socket
            )
            if error := await self._ask(b"open", key, host.encode().hex().encode(), b"%d" % port):
                raise asyncssh.ChannelOpenError(asyncssh.OPEN_CONNECT_FAILED, error)
            return client_socket.dup()

    async def receive(self) -> None:
        try:
            with suppress(ShellError, ValueError):  # each of its connections reports the end
                while True:
                    verb, key, value = (await self._program.read_line(MAX_OUTPUT_BYTES)).split(b" ", 2)
                    self._take_answer(verb, key, value.decode())
        finally:
            self._close()

    def _take_answer(self, verb: bytes, key: bytes, value: str) -> None:
        if (answer := self._answers.get(key)) and not answer.done():
            answer.set_result(value)
        transport = self._transports.get(key)
        if transport is None or transport.is_closing():
            return
        if verb == b"closed":
            transport.close()
        elif transport.get_write_buffer_size() > MAX_UNREAD_BYTES:
            transport.abort()
        elif verb == b"data":
            transport.write(bytes.fromhex(value))

    async def _ask(self, verb: bytes, key: bytes, *values: bytes) -> str:
        self._answers[key] = asyncio.get_running_loop().create_future()
        try:
            self._send(verb, key, *values)
            return await self._answers[key]
        finally:
            del self._answers[key]

    def _send(self, *words: bytes) -> None:
        try:
            self._program.write(b" ".join(words) + b"\n")
        except ShellError:
            self._close()

    def _forget(self, key: bytes) -> None:
        self._transports.pop(key, None)
        self._send(b"close", key)

    def _close(self) -> None:
        self._is_closed = True
        self._program.close()
        for key in {*self._answers, *self._transports}:
            self._take_answer(b"closed", key, "the relay has ended")


async def start_relay(host: HostConnection) -> Relay:
    """Raises ShellError."""
    program = await host.start(["sh", "-c", START_SCRIPT])
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT_S):
            interpreter = await program.read_line(MAX_OUTPUT_BYTES)
        program.write(PERL_PROGRAM if interpreter == b"perl" else PYTHON_PROGRAM)
    except (ShellError, TimeoutError) as error:
        program.close()
        problem = f"the relay on {host.name} did not start: {str(error) or 'no answer'}"
        raise ShellError(Reason(problem, ReasonCode.TUNNEL_LOST)) from None
    relay = Relay(program)
    host.tasks.start(f"relaying through {host.name}", relay.receive())
    await relay.ping()  # its start is no part of the deadline of a connection
    if relay.is_closed():
        problem = f"the relay on {host.name} has ended at once: check for a forced command there"
        raise ShellError(Reason(problem, ReasonCode.TUNNEL_LOST))
    return relay
