"""A real HAProxy with a health check that returns 404: the server gets no new clients."""

import asyncio
from asyncio import StreamReader, StreamWriter

import pytest

from console.cluster.snapshot import Health
from tests.plugins.support.haproxy_process import running_haproxy

pytestmark = pytest.mark.live


async def test_a_server_that_asks_for_no_new_clients_does_not_serve() -> None:
    status = "200 OK"

    async def talk(reader: StreamReader, writer: StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(f"HTTP/1.0 {status}\r\nContent-Length: 0\r\n\r\n".encode())
        await writer.drain()
        writer.close()

    async with await asyncio.start_server(talk, "127.0.0.1", 0) as listener:
        port = listener.sockets[0].getsockname()[1]
        async with running_haproxy(f"""\
backend shop
    option httpchk GET /alive
    http-check disable-on-404
    server web1 127.0.0.1:{port} check inter 100ms
""") as haproxy:

            async def becomes(check: str, code: str) -> bool:
                """Whether the server gets traffic, once its health check has this result."""
                for _ in range(200):
                    [web1] = (await haproxy.look()).servers
                    if web1.check_says.startswith(f"{check}/{code}"):
                        assert web1.check is Health.UP
                        return web1.serving
                    await asyncio.sleep(0.05)
                raise AssertionError(web1)

            assert await becomes("L7OK", "200")
            status = "404 Not Found"
            assert not await becomes("L7OKC", "404")
