"""All hosts of the cluster: one connection each, and the keys of unknown hosts."""

import asyncio
import logging

from console.api import HostKey, Refused, Route, ShellError

from . import trust
from .connection import HostConnection
from .target import ConnectionSettings, target

# asyncssh logs every connection and channel.
logging.getLogger("asyncssh").setLevel(logging.WARNING)


class Hosts:
    """Connects to each host when it is first used."""

    def __init__(self, settings: ConnectionSettings) -> None:
        self._settings = settings
        self._hosts: dict[str, HostConnection] = {}

    def host(self, spec: str) -> HostConnection:
        """A host by node name or alias, or a jump list that ends with it."""
        if spec not in self._hosts:
            self._hosts[spec] = HostConnection(spec, self._settings, self.host)
        return self._hosts[spec]

    async def route(self, host: str) -> Route:
        try:
            found = await target(host, self._settings)
            return Route(
                host=host,
                address=found.host,
                port=found.port,
                user=found.user,
                jumps=found.jumps,
            )
        except (OSError, ValueError) as error:
            raise ShellError(f"{host}: cannot read the SSH configuration {self._settings.config}: {error}") from None

    async def shown(self, host: str) -> HostKey:
        return await trust.shown(host, self._settings, lambda jump: self.host(jump).connected())

    async def trust(self, key: HostKey) -> str:
        try:
            written = await trust.trust(key, self._settings)
        except (ShellError, OSError, ValueError) as error:
            raise Refused(f"{key.host}: cannot read the SSH configuration {self._settings.config}: {error}") from None
        for host in self._hosts.values():
            host.retry()
        return written

    async def close(self) -> None:
        await asyncio.gather(*(host.close() for host in self._hosts.values()))
