"""The configured users of a replica set: authenticated clients, and the rights of each user."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial

from pymongo.errors import ConnectionFailure, PyMongoError

from console.api import Health, MemberState, ReasonCode, Refused, Right, classify, run_together

from . import rights
from .client import Client, Login, make_client, make_read_client
from .member import MemberWatcher
from .settings import ReplicaSetSettings
from .uri import MongoUri

NO_OPERATOR_USER_MESSAGE = "no operator user: add [replica_set.operator] with a user that has the role clusterManager"
CLOSED_MESSAGE = "the connections to the replica set are closed"
CHANGE_CONNECT_TIMEOUT_S = 5.0
"""Longer than the deadline of a read: a read that times out is repeated, but a change fails its whole run."""


class DatabaseUsers:
    """The monitoring user and the optional operator; a member without access control needs neither."""

    def __init__(
        self,
        settings: ReplicaSetSettings,
        uri: MongoUri,
        addresses: Sequence[str],
        watches: Mapping[str, MemberWatcher],
    ) -> None:
        self._settings = settings
        self._options = uri.options
        self._addresses = addresses
        self._watches = watches
        self._is_closed = False
        self.monitor_login = settings.login.with_fallback_auth_database(uri.database, uri.options)
        operator = settings.operator
        self.operator_login = (
            operator.login.with_fallback_auth_database(uri.database, uri.options) if operator else None
        )

    def refuse_connections(self) -> None:
        """The plugin is closed, so a new client would never be closed."""
        self._is_closed = True

    def connect_as_monitor(self, address: str, login: bool) -> Client:
        """A client for one address, with the monitoring user's login or without a login."""
        watch = self._watches.get(address)
        is_open = watch is not None and watch.access_control is False
        return self._connect(address, self.monitor_login if login and not is_open else None)

    @asynccontextmanager
    async def open_operator_client(self, address: str, timeout_s: float) -> AsyncIterator[Client]:
        """A client that may change one member, open for one command. Raises Refused."""
        # With timeoutMS, PyMongo would replace the maxTimeMS shown in the plan.
        address = self._find_reachable_address(address)
        timeout_ms = int(timeout_s * 1000)
        connect_s = max(self._settings.deadline_s, min(timeout_s, CHANGE_CONNECT_TIMEOUT_S))
        client = await self.connect_as_operator(address, connect_s, socketTimeoutMS=timeout_ms)
        async with client:
            yield client

    async def connect_as_operator(self, address: str, connect_s: float, **timeouts: int) -> Client:
        """A client that may change one member. Raises Refused if this needs a login and no operator is configured."""
        if self._is_closed:
            raise Refused(CLOSED_MESSAGE)
        watch = self._watches.get(address)
        if watch and not await watch.requires_login():
            return make_client(address, self._options, None, connect_s, **timeouts)
        if self.operator_login is None:
            raise Refused(NO_OPERATOR_USER_MESSAGE)
        await self.operator_login.detect_auth_database(address, self._options, connect_s)
        return make_client(address, self._options, self.operator_login, connect_s, **timeouts)

    async def read_allowed_changes(self) -> rights.AllowedChanges | None:
        """The changes that the operator may make; None if no member answers."""
        if self.operator_login is None:
            return rights.AllowedChanges(may_step_down=False, may_reconfigure=False)
        grants = await self._read_grants(self.operator_login)
        return None if isinstance(grants, PyMongoError) else rights.get_allowed_changes(grants)

    async def has_access_control(self) -> bool | None:
        """Whether any member requires a login; None if no member answers."""
        await run_together(*(watch.requires_login() for watch in self._watches.values()))
        answers = {watch.access_control for watch in self._watches.values()} - {None}
        return any(answers) if answers else None

    @property
    def is_login_refused(self) -> bool:
        """Whether members refuse the monitoring user, and none accepts it."""
        members = [watch.view.itself for watch in self._watches.values()]
        is_refused = any(classify(member.reason).code is ReasonCode.LOGIN_REFUSED for member in members)
        return is_refused and not any(
            member.health is Health.UP and member.state is not MemberState.ARBITER for member in members
        )

    async def read_rights(self) -> tuple[Right, ...]:
        if await self.has_access_control() is False:
            return rights.list_rights_without_auth()
        monitor = self.monitor_login
        operator = self.operator_login
        options = self._options
        monitor_grants = await self._read_grants(monitor) if monitor.is_configured(options) else None
        operator_grants = await self._read_grants(operator) if operator else None
        return (
            rights.check_monitoring_rights(monitor.format_user(options), monitor_grants),
            *rights.check_operator_rights(operator.format_user(options) if operator else "", operator_grants),
        )

    async def detect_auth_database(self, login: Login | None) -> None:
        """Find the database of a user on any member, if the URI leaves it open."""
        if login:
            options = self._options
            timeout_s = self._settings.deadline_s
            await run_together(
                *(login.detect_auth_database(address, options, timeout_s) for address in self._addresses)
            )

    async def _read_grants(self, login: Login) -> rights.UserGrants | PyMongoError:
        """The privileges of one user, or the error if no member answers."""
        connect = partial(self._connect, login=login)
        database = login.get_auth_database(self._options)
        grants = await rights.read_grants(connect, self._addresses)
        if isinstance(grants, PyMongoError):
            await self.detect_auth_database(login)
        is_same_database = login.get_auth_database(self._options) == database
        return grants if is_same_database else await rights.read_grants(connect, self._addresses)

    def _connect(self, address: str, login: Login | None) -> Client:
        if self._is_closed:
            raise ConnectionFailure(CLOSED_MESSAGE)
        return make_read_client(address, self._options, login, self._settings.deadline_s)

    def _find_reachable_address(self, address: str) -> str:
        """The address for connections to a configured member: its own host name may not resolve on this machine."""
        views = [watch.view for watch in self._watches.values()]
        known = [view for view in views if address in (view.address, view.itself.address)]
        return max(known, key=lambda view: view.itself.health is Health.UP).address if known else address
