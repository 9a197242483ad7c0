"""Why a member that has never answered cannot be read."""

import asyncio

import pytest

from console.cluster.snapshot import Health
from plugins.mongodb.client import Login
from plugins.mongodb.member import MemberWatcher

pytestmark = pytest.mark.virtual_time(real_waits=True)

TLS = "connection closed before any answer: the member may require TLS: add tls=true in `uri`"


@pytest.mark.parametrize(
    ("listens", "others_answer", "health", "reason"),
    [
        (True, False, Health.UNKNOWN, TLS),
        (True, True, Health.DOWN, "connection closed"),
        (False, False, Health.DOWN, "connection refused"),
    ],
)
async def test_tls_is_suggested_only_if_the_port_closes_connections_and_no_other_member_answers(
    unused_port: int, listens: bool, others_answer: bool, health: Health, reason: str
) -> None:
    listener = await asyncio.start_server(lambda reader, writer: writer.close(), "127.0.0.1", 0)
    port = listener.sockets[0].getsockname()[1] if listens else unused_port
    watch = MemberWatcher(f"127.0.0.1:{port}", {}, Login(), 1.5, lambda view: None, lambda: others_answer)
    try:
        itself = (await watch.refresh()).itself
        assert (itself.health, itself.reason) == (health, reason)
    finally:
        await watch.close()
        listener.close()


async def test_a_stop_during_the_first_read_ends_the_watch_without_another_wait(unused_port: int) -> None:
    address = f"127.0.0.1:{unused_port}"
    watch = MemberWatcher(address, {}, Login(), 1.5, lambda view: None, lambda: False, interval_s=3600)
    polling = asyncio.create_task(watch.poll())
    await asyncio.sleep(0)
    watch.stop()
    try:
        await asyncio.wait_for(polling, 60)
    finally:
        await watch.close()


async def test_the_read_of_a_stopped_member_does_not_wait_for_the_time_limit(unused_port: int) -> None:
    watch = MemberWatcher(f"127.0.0.1:{unused_port}", {}, Login(), 3600, lambda view: None, lambda: True)
    try:
        for _ in range(2):
            view = await asyncio.wait_for(watch.refresh(), 600)
            assert (view.itself.health, view.itself.reason) == (Health.DOWN, "connection refused")
    finally:
        await watch.close()
