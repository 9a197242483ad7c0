"""The HTTP server and client of the lab: connections are reused, and no request fails when the server stops."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx
import pytest

from console.lab.http import Client, Request, Server
from tests.plugins.support.http_server import answer, serving

HEAD = b"POST /write HTTP/1.1\r\nHost: lab\r\nContent-Length: 4\r\n\r\n"


class Echo:
    """Answers with what was asked, when it is released."""

    def __init__(self) -> None:
        self.begun = asyncio.Event()
        self.released = asyncio.Event()
        self.released.set()

    async def __call__(self, request: Request) -> tuple[int, object]:
        self.begun.set()
        await self.released.wait()
        return 200, [request.method, request.target, request.body.decode()]


@asynccontextmanager
async def running(handler: Echo) -> AsyncIterator[tuple[Server, int]]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port: int = free.getsockname()[1]
    server = Server("app1", handler)
    await server.listen("127.0.0.1", port)
    yield server, port
    handler.released.set()
    await server.stop(5)


async def test_requests_share_a_connection() -> None:
    async with running(Echo()) as (_, port), httpx.AsyncClient(base_url=f"http://127.0.0.1:{port}") as client:
        found = [await client.post("/write?a=1", content=b"x" * size) for size in (1, 200_000)]
        assert [one.json() for one in found] == [["POST", "/write?a=1", "x" * size] for size in (1, 200_000)]
        streams = {one.extensions["network_stream"].get_extra_info("client_addr") for one in found}
        assert len(streams) == 1
        assert found[0].headers["x-served-by"] == "app1"
        assert (await client.head("/")).status_code == 200
        assert (await client.get("/")).json() == ["GET", "/", ""]


async def test_a_stopping_server_answers_requests_in_progress_and_closes_idle_connections() -> None:
    echo = Echo()
    async with running(echo) as (server, port):
        idle, busy, partial = [await asyncio.open_connection("127.0.0.1", port) for _ in range(3)]
        echo.released.clear()
        busy[1].write(HEAD + b"busy")
        partial[1].write(HEAD + b"pa")
        await echo.begun.wait()
        stopping = asyncio.create_task(server.stop(10))
        assert await idle[0].read() == b""
        partial[1].write(b"rt")
        echo.released.set()
        for (reader, _), body in ((busy, b"busy"), (partial, b"part")):
            found = await reader.read()
            assert b"connection: close" in found.lower()
            assert found.endswith(b'"%s"]' % body)
        await stopping
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection("127.0.0.1", port)
        for _, writer in (idle, busy, partial):
            writer.close()


async def test_a_client_keeps_cookies_and_reconnects() -> None:
    seen: list[bytes] = []
    async with serving(answer(b"{}", headers="Set-Cookie: SERVER=app2; path=/; HttpOnly", seen=seen)) as port:
        client = Client("127.0.0.1", port)
        assert (await client.request("GET", "/", b"", 5)) == (200, b"{}")
        assert (await client.request("GET", "/", b"", 5)) == (200, b"{}")
        client.close()
    assert b"cookie" not in seen[0].lower()
    assert b"\r\ncookie: server=app2\r\n" in seen[2].lower()


async def test_a_client_retries_when_its_idle_connection_was_closed() -> None:
    echo = Echo()
    async with running(echo) as (server, port):
        client = Client("127.0.0.1", port)
        await client.request("GET", "/1", b"", 5)
        await server.stop(5)
        again = Server("app1", echo)
        await again.listen("127.0.0.1", port)
        assert (await client.request("GET", "/2", b"", 5)).status == 200
        client.close()
        await again.stop(5)


async def test_no_answer_is_an_error() -> None:
    async def leave(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"SSH-2.0-OpenSSH\r\n\r\n")
        await reader.read()

    for broken in (leave, greet):
        async with serving(broken) as port:
            client = Client("127.0.0.1", port)
            with pytest.raises(ConnectionError):
                await client.request("GET", "/", b"", 5)
