"""Resolves host names and connects to them, also if a name server is silent or a name has several addresses."""

import asyncio
import errno
import os
import re
import socket
import threading
from contextlib import suppress
from typing import Any, Protocol

from console.base.system.waiting import wait_for_shared
from console.base.values.address import is_ip

AddressInfoList = list[tuple[Any, ...]]


class Resolver:
    """Looks up host names for an event loop in threads of their own.

    By default, asyncio uses the few threads that it shares with all other work, and waits for them at its end. A lookup
    cannot be cancelled and takes 10 s or more if no name server answers.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._pending: dict[tuple[Any, ...], asyncio.Future[AddressInfoList]] = {}

    @staticmethod
    def install() -> None:
        """Make the running event loop look up host names with a Resolver."""
        loop = asyncio.get_running_loop()
        if "getaddrinfo" not in vars(loop):
            setattr(loop, "getaddrinfo", Resolver(loop).getaddrinfo)  # noqa: B010 - it replaces a method

    async def getaddrinfo(
        self, host: Any, port: Any, *, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
    ) -> AddressInfoList:
        """Look up a host like `asyncio.loop.getaddrinfo`.

        Callers that ask the same at the same time share one lookup.
        """
        lookup = (host, port, family, type, proto, flags)
        if lookup not in self._pending:
            self._pending[lookup] = self._loop.create_future()
            threading.Thread(target=self._look_up, args=(lookup,), name=f"resolve {host}", daemon=True).start()
        return await wait_for_shared(self._pending[lookup])

    def _look_up(self, lookup: tuple[Any, ...]) -> None:
        result: AddressInfoList | Exception
        try:
            result = socket.getaddrinfo(*lookup)
        except (OSError, UnicodeError) as error:
            result = error
        with suppress(RuntimeError):  # the loop has ended
            self._loop.call_soon_threadsafe(self._complete, lookup, result)

    def _complete(self, lookup: tuple[Any, ...], result: AddressInfoList | Exception) -> None:
        future = self._pending.pop(lookup)
        if isinstance(result, Exception):
            future.set_exception(result)
            future.exception()  # nobody may be waiting any more
        else:
            future.set_result(result)


class OpensSockets(Protocol):
    """The part of a plugin's `Tunnel` that opens a connection."""

    async def open_socket(self, host: str, port: int) -> socket.socket: ...


async def open_connection(
    host: str, port: int, *, tunnel: OpensSockets | None = None, **options: Any
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect like `asyncio.open_connection`, through `Context.tunnel` if it is given.

    Also with several addresses, the error shows whether one of them refused.
    """
    if tunnel:
        if options.get("ssl"):
            options.setdefault("server_hostname", host)
        return await asyncio.open_connection(sock=await tunnel.open_socket(host, port), **options)
    delay_s = None if is_ip(host) else 0.25  # a silent address of a name must not use up the deadline (RFC 8305)
    try:
        return await asyncio.open_connection(host, port, happy_eyeballs_delay=delay_s, **options)
    except OSError as error:
        numbers = [int(number) for number in re.findall(r"\[Errno (\d+)\]", str(error))]
        if error.errno is not None or not numbers:
            raise
    number = errno.ECONNREFUSED if errno.ECONNREFUSED in numbers else numbers[-1]
    raise OSError(number, os.strerror(number))
