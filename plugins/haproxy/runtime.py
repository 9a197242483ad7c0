"""The stats socket: one connection per command, with one line sent and the answer read to the end."""

import asyncio
import re
import socket
from asyncio import StreamReader, StreamWriter
from contextlib import suppress
from ipaddress import ip_address
from urllib.parse import urlsplit

from console import api
from console.api import Reason, ReasonCode
from console.internal_api import ReasonError
from plugins._shared.closing import CLOSED_REASON
from plugins._shared.host.closed_files import ClosedFiles
from plugins._shared.host.local import LocalShell
from plugins._shared.tunnel import fail_on_tunnel_loss

from .relay import RelayConnectError, SocketRelay
from .team_socket import SocketChoice

MAX_RESPONSE_BYTES = 8 * 1024 * 1024
CHUNK_BYTES = 65536
SAFE_NAME_PATTERN = re.compile(r"[A-Za-z0-9_.:-]+")
SAFE_WORD_PATTERN = re.compile(r"[A-Za-z0-9_.:/@,=%()*+\[\]-]+")
SOCKET_ACCESS_FIX = "add this user to the group of the socket, or use `watchkeeper config roles --scripts`"


class CommandNotSentError(ReasonError):
    """The command was not sent; the message has the reason."""

    def __init__(self, reason: str, health: api.Health = api.Health.UNKNOWN, *, may_be_stopped: bool = False) -> None:
        super().__init__(reason)
        self.health = health
        self.may_be_stopped = may_be_stopped
        """Whether a stopped HAProxy would cause this failure."""


class NoAnswerError(ReasonError):
    """The command was sent, but there was no complete answer."""


def require_valid_name(name: str) -> str:
    """Return the name unchanged. Raises Refused for one that could contain another command."""
    if not SAFE_NAME_PATTERN.fullmatch(name):
        raise api.Refused(f"{name!r} is not a valid name in HAProxy: use letters, digits, '_', '.', ':' and '-'")
    return name


def format_entry(backend: str, server: str) -> str:
    """Return `backend/server`. Raises Refused for a name that could contain another command."""
    return f"{require_valid_name(backend)}/{require_valid_name(server)}"


def split_options(options: str) -> list[str]:
    """The separate parameters. Raises Refused for one that could contain another command."""
    words = options.split()
    for word in words:
        if not SAFE_WORD_PATTERN.fullmatch(word):
            raise api.Refused(f"the parameter {word!r} contains characters that cannot be sent to HAProxy")
    return words


def require_valid_address(address: str) -> str:
    """Return the address unchanged. Raises Refused for one that HAProxy does not accept."""
    host, _, port = address.rpartition(":")
    try:
        # The zone of an IPv6 address can be any text, and a digit can be of any script.
        if not SAFE_WORD_PATTERN.fullmatch(address):
            raise ValueError
        ip_address(host.strip("[]"))
    except ValueError:
        raise api.Refused(
            f"'{address}' is not an IP address with a port: HAProxy does not resolve host names of servers added at "
            "run time; set `address` in the cluster file to the IP address"
        ) from None
    if not 0 < (api.parse_digits(port) or 0) < 65536:
        raise api.Refused(f"'{address}': expected a port from 1 to 65535")
    return address


class RuntimeApi:
    """The Runtime API of one process, over a local, TCP or SSH connection."""

    def __init__(
        self,
        address: str,
        shells: api.Shells | None,
        deadline_s: float,
        tunnel: api.Tunnel | None = None,
        *,
        sudo: bool = False,
    ) -> None:
        parts = urlsplit(address)
        self.is_local_file = parts.scheme == "unix"
        self.address = parts.path if parts.scheme != "tcp" else parts.netloc
        self.socket = SocketChoice(self.address)
        self.shell_name = parts.netloc if parts.scheme == "ssh" else ""
        self.shell: api.Shell | None = None
        self._deadline_s = deadline_s
        self._is_closed = False
        self._host = parts.hostname or ""
        self._port = parts.port or 0
        self._tunnel = tunnel if parts.scheme == "tcp" else None
        valid = {
            "unix": not parts.netloc and len(parts.path) > 1,
            "tcp": bool(parts.hostname and parts.port),
            "ssh": bool(parts.netloc and len(parts.path) > 1),
        }
        if not valid.get(parts.scheme):
            raise ValueError(f"socket {address!r}: expected unix:///path, tcp://host:port or ssh://node/path")
        if parts.scheme == "ssh":
            if shells is None:
                raise ValueError(f"socket {address!r} needs a [shell] table")
            self.shell = shells.on(parts.netloc)
        self.closed_files: ClosedFiles | None = None
        self._relay: SocketRelay | None = None
        if sudo and self.shell:
            self.closed_files = ClosedFiles(self.shell, deadline_s)
            self._relay = SocketRelay(self.shell, self.address, deadline_s, MAX_RESPONSE_BYTES)

    @property
    def access_fix(self) -> str:
        """What to do if this user may not open the socket."""
        if self._relay and self._relay.problem:
            return f"{self._relay.problem}, or see `watchkeeper config roles`"
        if self.shell and not self._relay:
            return f"set `sudo = true` in [[balancers]], or {SOCKET_ACCESS_FIX}"
        return SOCKET_ACCESS_FIX

    @property
    def is_local(self) -> bool:
        """Whether the socket is a local file or a loopback port."""
        is_loopback = self._host in ("localhost", "::1") or self._host.startswith("127.")
        return self.is_local_file or (self.shell is None and is_loopback)

    @property
    def file_shell(self) -> api.Shell | None:
        """The shell of the host that has the socket file; None for a TCP socket."""
        return LocalShell() if self.is_local_file else self.shell

    async def wait_for_tunnel(self) -> None:
        """Wait until the tunnel is open, so that its login is no part of a deadline. Raises CommandNotSentError."""
        try:
            async with fail_on_tunnel_loss(self._tunnel, self._host, self._port):
                return
        except api.TunnelError as error:
            raise CommandNotSentError(str(error)) from None

    def make_deadline(self) -> float:
        """The deadline, by the event loop's clock, for an operation that starts now."""
        return asyncio.get_running_loop().time() + self._deadline_s

    async def send(self, command: str, deadline: float | None = None) -> str:
        """The complete answer to one command. Raises CommandNotSentError before it was sent, NoAnswerError after."""
        line = f"{command}\n".encode("ascii")
        writer: StreamWriter | None = None
        sent = False
        try:
            async with asyncio.timeout_at(deadline or self.make_deadline()):
                connection = await self._open()
                if isinstance(connection, SocketRelay):
                    answer = await connection.send(line)
                    sent = True
                    return _decode(await api.wait_for_shared(answer))
                reader, writer = connection
                writer.write(line)
                sent = True
                await writer.drain()
                return await _read_all(reader)
        except TimeoutError:
            reason = api.describe_timeout(self._deadline_s)
            raise (NoAnswerError(reason) if sent else CommandNotSentError(reason)) from None
        except CommandNotSentError, NoAnswerError:
            raise
        except Exception as error:  # noqa: BLE001 - a stream over SSH raises errors of its library
            if sent and not isinstance(error, RelayConnectError):
                raise NoAnswerError(f"the connection was lost: {error or type(error).__name__}") from None
            raise self._convert_error(error) from None
        finally:
            if writer is not None:
                writer.close()  # without waiting: the other side may hang

    async def close(self) -> None:
        self._is_closed = True
        if self._relay:
            await self._relay.close()

    async def _open(self) -> tuple[StreamReader, StreamWriter] | SocketRelay:
        if self._is_closed:
            raise CommandNotSentError(CLOSED_REASON)
        if self._relay and self._relay.is_running:
            return self._relay
        if shell := self.file_shell:
            return await self._open_allowed_file(shell)
        return await api.open_connection(self._host, self._port, tunnel=self._tunnel)

    async def _open_allowed_file(self, shell: api.Shell) -> tuple[StreamReader, StreamWriter] | SocketRelay:
        """Open the socket file: the configured one, a team's socket, or through the relay with sudo.

        A team's socket comes before sudo, which its members do not have, unless it allows no changes.
        """
        path = self.socket.path
        try:
            return await self._open_file(path)
        except api.ShellError, PermissionError:
            if await self.socket.find_other(shell, path):
                if self.socket.is_read_only and self._relay and await self._relay.start():
                    return self._relay
                with suppress(api.ShellError):
                    return await self._open_file(self.socket.path)
            if self._relay and await self._relay.start():
                return self._relay
            raise

    async def _open_file(self, path: str) -> tuple[StreamReader, StreamWriter]:
        return await (self.shell.open_unix(path) if self.shell else asyncio.open_unix_connection(path))

    def _convert_error(self, error: Exception) -> CommandNotSentError:
        match error:
            case api.TunnelError():
                return CommandNotSentError(str(error))
            case RelayConnectError() if str(error).endswith("Connection refused"):
                return self._convert_error(ConnectionRefusedError())
            case api.ShellError():
                return CommandNotSentError(str(error), may_be_stopped=True)
            case FileNotFoundError():
                message = f"no such socket {self.address}: compare `socket` with the `stats socket` line in haproxy.cfg"
                return CommandNotSentError(Reason(message, ReasonCode.NO_SUCH_FILE), may_be_stopped=True)
            case PermissionError():
                reason = Reason(
                    f"permission denied on {self.address}: {SOCKET_ACCESS_FIX}", ReasonCode.PERMISSION_DENIED
                )
                return CommandNotSentError(reason)
            case ConnectionRefusedError():
                reason = Reason(f"connection refused on {self.address}", ReasonCode.CONNECTION_REFUSED)
                return CommandNotSentError(reason, api.Health.DOWN, may_be_stopped=True)
            case socket.gaierror():
                reason = Reason(f"host name {self._host} cannot be resolved", ReasonCode.UNRESOLVED_NAME)
                return CommandNotSentError(reason)
        return CommandNotSentError(f"cannot open {self.address}: {getattr(error, 'strerror', None) or error}")


async def _read_all(reader: StreamReader) -> str:
    answer = bytearray()
    while chunk := await reader.read(CHUNK_BYTES):
        answer += chunk
        if len(answer) > MAX_RESPONSE_BYTES:
            raise NoAnswerError(f"the answer is larger than {MAX_RESPONSE_BYTES // 1024**2} MiB")
    return _decode(answer)


def _decode(answer: bytes | bytearray) -> str:
    if not answer:
        raise NoAnswerError(Reason("HAProxy closed the connection without an answer", ReasonCode.CONNECTION_CLOSED))
    return answer.decode("utf-8", "replace")
