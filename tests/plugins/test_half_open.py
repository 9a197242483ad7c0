"""A connection that stays open and delivers nothing any more, as after a firewall has forgotten it."""

import asyncio

import pytest

from plugins._shared.http.client import Client
from plugins._shared.http.settings import ClientSettings, RequestError
from tests.plugins.support.http_server import serving

ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


async def test_a_dead_connection_ends_at_the_deadline_and_is_not_used_again() -> None:
    connections = 0

    async def once(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal connections
        connections += 1
        await reader.readuntil(b"\r\n\r\n")
        writer.write(ANSWER)
        await reader.read()  # later requests on this connection are lost

    async with serving(once) as port:
        url = f"http://127.0.0.1:{port}/"
        client = Client(ClientSettings(deadline_s=1.0), "http")
        assert (await client.request("GET", url)).raw_body == b"ok"
        with pytest.raises(RequestError, match="no answer within 1 s"):
            await client.request("GET", url)
        assert connections == 1
        assert (await client.request("GET", url)).raw_body == b"ok"
        assert connections == 2
        await client.close()
