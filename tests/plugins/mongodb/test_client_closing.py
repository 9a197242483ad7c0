"""A client is closed even if its task is cancelled meanwhile."""

import asyncio

import pytest
from pymongo import AsyncMongoClient

from plugins.mongodb.client import Client


async def test_a_cancellation_during_close_does_not_leave_the_client_open(monkeypatch: pytest.MonkeyPatch) -> None:
    is_ending_sessions = asyncio.Event()
    closed: list[object] = []

    async def close(client: object) -> None:
        if not is_ending_sessions.is_set():
            is_ending_sessions.set()
            await asyncio.Future()  # the member does not answer
        closed.append(client)

    monkeypatch.setattr(AsyncMongoClient, "close", close)
    closing = asyncio.create_task(Client("mongodb://127.0.0.1:1/", connect=False).close())
    await is_ending_sessions.wait()
    closing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await closing
    assert len(closed) == 1
