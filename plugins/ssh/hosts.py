"""All hosts of the cluster: one connection each, and the keys of unknown hosts."""

import asyncio
import logging

from console.api import HostKey, Refused, Route, ShellError, SudoPasswords, run_together

from . import login, trust
from .connection import HostConnection
from .host_reader import HostReader
from .sudo_password import SudoAccess
from .target import ConnectionSettings, resolve_target
lazy from .gateway import Gateway

# asyncssh logs every connection and channel.
logging.getLogger("asyncssh").setLevel(logging.WARNING)

MAX_PROXY_LOGINS = 8
"""The limit for logins at once through a ProxyCommand.

Each may log in to the same gateway, and sshd drops connections above 10 unfinished logins.
"""


class HostConnections:
    """Connects to each host when it is first used."""

    def __init__(
        self, settings: ConnectionSettings, sudo_passwords: SudoPasswords | None = None, *, uses_relay: bool = False
    ) -> None:
        self._uses_relay = uses_relay
        self.sudo = SudoAccess(sudo_passwords or SudoPasswords(), lambda spec: self.get_reader(spec).session)
        self._settings = settings
        self._hosts: dict[str, HostConnection] = {}
        self._readers: dict[str, HostReader] = {}
        self._gateways: dict[str, Gateway] = {}
        self._proxy_logins = asyncio.Semaphore(MAX_PROXY_LOGINS)

    def get_host_connection(self, spec: str) -> HostConnection:
        """A host by node name or alias, or a jump list that ends with it."""
        if spec not in self._hosts:
            self._hosts[spec] = HostConnection(spec, self._settings, self.get_host_connection, self._proxy_logins)
        return self._hosts[spec]

    def get_reader(self, spec: str) -> HostReader:
        if spec not in self._readers:
            self._readers[spec] = HostReader(self.get_host_connection(spec), self.sudo)
        return self._readers[spec]

    def get_gateway(self, spec: str) -> Gateway:
        if spec not in self._gateways:
            self._gateways[spec] = Gateway(self.get_host_connection(spec), uses_relay=self._uses_relay)
        return self._gateways[spec]

    def forget_answers(self) -> None:
        for reader in list(self._readers.values()):
            reader.forget_sudo_rules()

    def require_answers_since(self, since_s: float) -> None:
        for reader in self._readers.values():
            reader.complete_since_s = since_s

    async def resolve_route(self, host: str) -> Route:
        try:
            target = await resolve_target(host, self._settings)
        except (OSError, ValueError) as error:
            raise ShellError(self._settings.describe_config_error(host, error)) from None
        return Route(
            host=host,
            address=target.configuration.host,
            port=target.configuration.port,
            user=target.configuration.user,
            jumps=target.proxy_jump_chain,
            has_proxy=target.proxy_command is not None,
        )

    async def make_login_argv(self, host: str) -> list[str]:
        return await login.make_login_argv(host, self._settings)

    async def fetch_host_key(self, host: str) -> HostKey:
        return await trust.fetch_host_key(self.get_host_connection(host))

    async def trust(self, key: HostKey) -> str:
        try:
            path = await trust.trust_host_key(key, self._settings)
        except (ShellError, OSError, ValueError) as error:
            raise Refused(self._settings.describe_config_error(key.host, error)) from None
        for host in self._hosts.values():
            host.reset_backoff()
        return path

    async def close(self) -> None:
        await self.sudo.close()
        await run_together(*(host.close() for host in self._hosts.values()))
