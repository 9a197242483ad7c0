"""The configured users of a replica set: authenticated clients, and the rights of each user."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial

from pymongo.errors import PyMongoError

from console.api import Health, Refused, Right

from .client import Client, Login, direct_client
from .member import MemberWatch
from .rights import Allowed, Granted, allowed, changing, first_answer, watching, without_access_control
from .settings import SetSettings
from .uri import SetUri

NO_OPERATOR = "no operator user: add [replica_set.operator] with a user that has the role clusterManager"


class Users:
    """The monitoring user and the optional operator; a member without access control needs neither."""

    def __init__(
        self, settings: SetSettings, uri: SetUri, addresses: Sequence[str], watches: Mapping[str, MemberWatch]
    ) -> None:
        self._settings = settings
        self._options = uri.options
        self._addresses = addresses
        self._watches = watches
        self.monitor_login = settings.login.with_fallback(uri.database, uri.options)
        self.operator_login = (
            settings.operator.login.with_fallback(uri.database, uri.options) if settings.operator else None
        )

    def monitor(self, address: str, login: bool) -> Client:
        """A client for one address, with the monitoring user's login or without a login."""
        watch = self._watches.get(address)
        return self._client(
            address, self.monitor_login if login and not (watch and watch.access_control is False) else None
        )

    @asynccontextmanager
    async def operator(self, address: str, deadline_s: float) -> AsyncIterator[Client]:
        """A client that may change one member, open for one command. Raises Refused."""
        # With timeoutMS, PyMongo would replace the maxTimeMS shown in the plan.
        timeout_ms = int(deadline_s * 1000)
        client = await self.operator_client(
            self._dialled(address), self._settings.deadline_s, socketTimeoutMS=timeout_ms
        )
        try:
            yield client
        finally:
            await client.close()

    async def operator_client(self, address: str, reach_s: float, **timeouts: int) -> Client:
        """A client that may change one member. Raises Refused if this needs a login and no operator is configured."""
        watch = self._watches.get(address)
        if watch and not await watch.asks_for_login():
            return direct_client(address, self._options, None, reach_s, **timeouts)
        if self.operator_login is None:
            raise Refused(NO_OPERATOR)
        await self.operator_login.locate(address, self._options, reach_s)
        return direct_client(address, self._options, self.operator_login, reach_s, **timeouts)

    async def allowed(self) -> Allowed | None:
        """The changes that the operator may make; None if no member answers."""
        if self.operator_login is None:
            return Allowed(changes=False, configures=False)
        granted = await self._granted(self.operator_login)
        return None if isinstance(granted, PyMongoError) else allowed(granted)

    async def access_control(self) -> bool | None:
        """Whether any member requires a login; None if no member answers."""
        await asyncio.gather(*(watch.asks_for_login() for watch in self._watches.values()))
        found = {watch.access_control for watch in self._watches.values()} - {None}
        return any(found) if found else None

    async def rights(self) -> tuple[Right, ...]:
        if await self.access_control() is False:
            return without_access_control()
        watcher, operator, options = self.monitor_login, self.operator_login, self._options
        return (
            watching(watcher.shown(options), await self._granted(watcher) if watcher.exists(options) else None),
            *changing(operator.shown(options) if operator else "", await self._granted(operator) if operator else None),
        )

    async def locate(self, login: Login | None) -> None:
        """Find the database of a user on any member, if the URI leaves it open."""
        if login:
            deadline_s = self._settings.deadline_s
            await asyncio.gather(*(login.locate(address, self._options, deadline_s) for address in self._addresses))

    async def _granted(self, login: Login) -> Granted | PyMongoError:
        """The privileges of one user, or the error if no member answers."""
        connect, database = partial(self._client, login=login), login.database(self._options)
        granted = await first_answer(connect, self._addresses)
        if isinstance(granted, PyMongoError):
            await self.locate(login)
        return granted if login.database(self._options) == database else await first_answer(connect, self._addresses)

    def _client(self, address: str, login: Login | None) -> Client:
        deadline_s = self._settings.deadline_s
        return direct_client(address, self._options, login, deadline_s, timeoutMS=int(deadline_s * 1000))

    def _dialled(self, address: str) -> str:
        """The address for connections to a configured member: its own host name may not resolve on this machine."""
        views = [watch.view for watch in self._watches.values()]
        known = [view for view in views if address in (view.address, view.itself.address)]
        return max(known, key=lambda view: view.itself.health is Health.UP).address if known else address
