"""A server that is too old for the driver, simulated by its answer to the handshake."""

import asyncio
import struct
from collections.abc import AsyncIterator
from contextlib import closing, suppress

import bson
import pytest

from console.cluster.snapshot import Health
from console.ports.plugins import Context
from plugins.mongodb import MongoDB
from plugins.mongodb.discovery import ReplicaSetDiscovery

HELLO = bson.encode({"ok": 1.0, "ismaster": True, "setName": "rs0", "minWireVersion": 0, "maxWireVersion": 8})
MESSAGE = "MongoDB 4.2 is not supported: upgrade it to 4.4 or newer"
HEADER = struct.Struct("<iiii")
OP_REPLY, OP_MSG = 1, 2013


async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
        while True:
            length, request, _, code = HEADER.unpack(await reader.readexactly(HEADER.size))
            await reader.readexactly(length - HEADER.size)
            code, flags = (OP_MSG, bytes(5)) if code == OP_MSG else (OP_REPLY, struct.pack("<iqii", 0, 0, 0, 1))
            writer.write(HEADER.pack(HEADER.size + len(flags + HELLO), 1, request, code) + flags + HELLO)


@pytest.fixture
async def uri() -> AsyncIterator[str]:
    with closing(await asyncio.start_server(answer, "127.0.0.1", 0)) as server:
        yield f"mongodb://127.0.0.1:{server.sockets[0].getsockname()[1]}/?replicaSet=rs0"


async def test_the_member_is_unknown_with_the_version_that_it_needs(uri: str) -> None:
    port = MongoDB(MongoDB.Settings(uri=uri, deadline_s=10), Context(name="rs0"))
    try:
        [view] = await port.look()
    finally:
        await port.close()
    assert (view.itself.health, view.itself.reason) == (Health.UNKNOWN, MESSAGE)


async def test_init_names_the_version_too(uri: str) -> None:
    [note] = (await asyncio.to_thread(ReplicaSetDiscovery.read, uri)).notes
    assert MESSAGE in note
