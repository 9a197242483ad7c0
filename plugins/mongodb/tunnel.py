"""Lets PyMongo connect through a tunnel. It adds TLS itself, so it still checks the name of each member.

PyMongo has no option for this, so its function that opens sockets is replaced. The tunnel of a client is attached to
its option `driver`, which also reaches the connections of its monitors.
"""

import asyncio
import socket
from collections.abc import Iterable
from contextlib import AbstractAsyncContextManager, nullcontext
from errno import EMULTIHOP, ENOLINK
from functools import cache

import pymongo
from pymongo import pool_shared
from pymongo.driver_info import DriverInfo
from pymongo.pool_options import PoolOptions

from console.api import TaskOwner, Tunnel, TunnelError, split
from console.internal_api import ForwardingForbidden

from .client import ClientOptions
from .uri import DEFAULT_PORT


class _TunnelledDriver(DriverInfo):
    tunnel: Tunnel


def add_tunnel(options: ClientOptions, tunnel: Tunnel | None) -> ClientOptions:
    """The options of clients that use this tunnel. Raises ValueError if this version of PyMongo cannot."""
    if tunnel is None:
        return options
    _replace_socket_function()
    driver = _TunnelledDriver("ssh-tunnel")
    assert isinstance(driver, _TunnelledDriver)
    driver.tunnel = tunnel
    return {**options, "driver": driver}


def get_tunnel(options: ClientOptions) -> Tunnel | None:
    return getattr(options.get("driver"), "tunnel", None)


def detect_member_tunnel_failure(tunnel: Tunnel | None, address: str) -> AbstractAsyncContextManager[None]:
    """Return `Tunnel.detect_tunnel_failure` for a member's address; without a tunnel, a block that does nothing."""
    return tunnel.detect_tunnel_failure(*_split_address(address)) if tunnel else nullcontext()


def get_tunnel_failure(tunnel: Tunnel | None, address: str) -> str | None:
    if tunnel is None:
        return None
    return tunnel.get_failure(*_split_address(address)) or None


async def wait_for_tunnel(tunnel: Tunnel | None, addresses: Iterable[str]) -> None:
    """Wait until the tunnel is open to one of these members, or has failed for all.

    Its login is no part of any deadline.
    """

    async def log_in(address: str) -> bool:
        try:
            async with detect_member_tunnel_failure(tunnel, address):
                return True
        except TunnelError:
            return False

    if tunnel is None:
        return
    async with TaskOwner() as tasks:
        logins = [tasks.start_shared(log_in(address)) for address in addresses]
        for login in asyncio.as_completed(logins):
            if await login:
                return


def _split_address(address: str) -> tuple[str, int]:
    host, port = split(address)
    return host, port or DEFAULT_PORT


@cache
def _replace_socket_function() -> None:
    if not hasattr(pool_shared, "_async_create_connection"):
        raise ValueError(f"`tunnel` does not work with PyMongo {pymongo.version}; install the one in constraints.txt")
    connect_directly = pool_shared._async_create_connection

    async def connect(address: tuple[str, int | None], options: PoolOptions) -> socket.socket:
        host, port = address
        if port is None or not isinstance(options.driver, _TunnelledDriver):
            return await connect_directly(address, options)
        try:
            async with asyncio.timeout(options.connect_timeout):
                return await options.driver.tunnel.open_socket(host, port)
        except TunnelError as error:
            number = EMULTIHOP if isinstance(error, ForwardingForbidden) else ENOLINK
            raise OSError(number, str(error)) from None  # PyMongo keeps only the text, which contains this number
        except TimeoutError:
            raise TimeoutError("timed out") from None

    pool_shared._async_create_connection = connect
