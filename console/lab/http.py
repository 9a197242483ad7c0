"""HTTP/1.1 with keep-alive: a server that answers in JSON, and a client with cookies."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from http.cookies import SimpleCookie
from typing import Any, NamedTuple

import h11

CHUNK_BYTES = 64 * 1024


class Request(NamedTuple):
    """A request to the server."""

    method: str
    target: str  # the path with its query
    body: bytes


class Response(NamedTuple):
    """A response to the client."""

    status: int
    body: bytes


RequestHandler = Callable[[Request], Awaitable[tuple[int, object]]]


class _Connection:
    """One connection; `http` has the state of the protocol, of a server or a client."""

    def __init__(self, http: h11.Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.http = http
        self.writer = writer
        self._reader = reader

    @property
    def reusable(self) -> bool:
        """Whether another request can follow."""
        return self.http.our_state in (h11.IDLE, h11.DONE)

    async def send(self, head: h11.Request | h11.Response, body: bytes) -> None:
        """Send a message. Raises OSError."""
        self._start_cycle()
        parts = (head, h11.Data(data=body), h11.EndOfMessage())
        self.writer.write(b"".join(self.http.send(part) or b"" for part in parts))
        await self.writer.drain()

    async def receive(self) -> tuple[Any, bytes]:
        """Return the head and the body of the next message. Raises OSError if there is none."""
        self._start_cycle()
        head = await self._read_event()
        body = bytearray()
        while isinstance(event := await self._read_event(), h11.Data):
            body += event.data
        return head, bytes(body)

    def _start_cycle(self) -> None:
        """Begin the next request, if the one before has its answer."""
        if self.http.our_state is self.http.their_state is h11.DONE:
            self.http.start_next_cycle()

    async def _read_event(self) -> object:
        try:
            while (event := self.http.next_event()) is h11.NEED_DATA:
                self.http.receive_data(await self._reader.read(CHUNK_BYTES))
        except h11.RemoteProtocolError as error:
            raise ConnectionError(str(error)) from error
        if isinstance(event, h11.ConnectionClosed):
            raise ConnectionError("the connection was closed")
        return event


class Server:
    """Answers requests, and can stop without failing one."""

    def __init__(self, name: str, handler: RequestHandler) -> None:
        self._name = name
        self._handler = handler
        self._stopping = False
        self._connections: dict[asyncio.Task[None], _Connection] = {}
        self._listener: asyncio.Server | None = None

    async def listen(self, address: str, port: int) -> None:
        """Accept connections. Raises OSError if the port is taken."""
        self._listener = await asyncio.start_server(self._serve, address, port, backlog=512)

    async def stop(self, timeout_s: float) -> None:
        """Refuse new connections, close idle ones, and let requests in progress finish."""
        self._stopping = True
        if self._listener:
            self._listener.close()
        for connection in self._connections.values():
            if connection.http.their_state is h11.IDLE and not connection.http.trailing_data[0]:
                connection.writer.close()
        if self._connections:
            await asyncio.wait(self._connections, timeout=timeout_s)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        connection = _Connection(h11.Connection(h11.SERVER), reader, writer)
        self._connections[task] = connection
        with suppress(OSError):
            while connection.reusable and not self._stopping:
                head, body = await connection.receive()
                request = Request(head.method.decode(), head.target.decode(), body)
                status, answer = await self._handler(request)
                body = json.dumps(answer, separators=(",", ":")).encode()
                headers = {
                    "Content-Type": "application/json",
                    "Content-Length": str(len(body)),
                    "X-Served-By": self._name,
                }
                if self._stopping:
                    headers["Connection"] = "close"  # type: ignore[unreachable]  # set while the handler runs
                response = h11.Response(status_code=status, headers=list(headers.items()))
                await connection.send(response, b"" if request.method == "HEAD" else body)
        del self._connections[task]
        writer.close()


class Client:
    """One user agent: one kept-alive connection, and the cookies that it was given."""

    def __init__(self, address: str, port: int) -> None:
        self._address = address
        self._port = port
        self._cookies = SimpleCookie()
        self._connection: _Connection | None = None

    async def request(self, method: str, path: str, body: bytes, timeout_s: float) -> Response:
        """Send a request and return its response. Raises OSError if there is no response."""
        try:
            async with asyncio.timeout(timeout_s):
                if self._connection:
                    with suppress(OSError):  # the server had closed the idle connection: retry on a new one
                        return await self._exchange(self._connection, method, path, body)
                    self.close()
                streams = await asyncio.open_connection(self._address, self._port)
                self._connection = _Connection(h11.Connection(h11.CLIENT), *streams)
                return await self._exchange(self._connection, method, path, body)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Close the connection and keep the cookies."""
        if self._connection:
            self._connection.writer.close()
            self._connection = None

    async def _exchange(self, connection: _Connection, method: str, path: str, body: bytes) -> Response:
        headers = [("Host", "lab"), ("Content-Length", str(len(body)))]
        if self._cookies:
            headers.append(("Cookie", self._cookies.output(attrs=[], header="", sep=";").strip()))
        await connection.send(h11.Request(method=method, target=path, headers=headers), body)
        head, answer = await connection.receive()
        for name, value in head.headers:
            if name == b"set-cookie":
                self._cookies.load(value.decode())
        if not connection.reusable:
            self.close()
        return Response(head.status_code, answer)
