"""The configured users of a replica set: authenticated clients, and the rights of each user."""

from collections.abc import Mapping, Sequence
from functools import partial

from pymongo.errors import ConnectionFailure, PyMongoError

from console.api import Health, MemberState, ReasonCode, Refused, Right, run_together

from . import rights
from .client import Client, Login, make_client, make_read_client
from .configuration import Document
from .kept_client import CommandSender, KeptClient
from .member import MemberWatcher
from .settings import ReplicaSetSettings
from .uri import MongoUri

NO_OPERATOR_USER_MESSAGE = "no operator user: add [replica_set.operator] with a user that has the role clusterManager"
CLOSED_MESSAGE = "the connections to the replica set are closed"
CHANGE_CONNECT_TIMEOUT_S = 5.0
"""The time to connect for a change.

It is longer than the deadline of a read: a read that times out is repeated, but a change fails its whole run.
"""
MAX_IDLE_MS = 60_000
"""How long an idle connection is kept. A firewall may forget an older one, and a change would then get no answer."""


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
        self._connect_timeout_s = max(settings.deadline_s, CHANGE_CONNECT_TIMEOUT_S)
        self._kept: dict[tuple[str, bool, str | None], KeptClient] = {}
        """The open clients.

        A key has the address, whether the user is the monitoring user, and that user's database (None without a login).
        """
        self.monitor_login = settings.login.with_fallback_auth_database(uri.database, uri.options)
        operator = settings.operator
        self.operator_login = (
            operator.login.with_fallback_auth_database(uri.database, uri.options) if operator else None
        )

    async def close(self) -> None:
        """Close all clients. None is made afterwards, because it would never be closed."""
        self._is_closed = True
        await run_together(*(kept.client.close() for kept in self._kept.values()))

    def connect_as_monitor(self, address: str, login: bool) -> Client:
        """A client for one address, with the monitoring user's login or without a login."""
        watch = self._watches.get(address)
        is_open = watch is not None and watch.access_control is False
        return self._connect(address, self.monitor_login if login and not is_open else None)

    async def make_operator_sender(self, address: str, timeout_s: float) -> CommandSender:
        """Return a sender for commands that may change a configured member. Raises Refused.

        `timeout_s` is the time limit without the login.
        """
        kept = await self.get_operator_client(self._find_reachable_address(address))
        return partial(kept.send, timeout_s=self._connect_timeout_s + timeout_s)

    async def get_operator_client(self, address: str) -> KeptClient:
        """The client that may change one member. Raises Refused if this needs a login and no operator is configured."""
        watch = self._watches.get(address)
        login = None
        if not self._is_closed and (watch is None or await self._requires_login(watch)):
            if (login := self.operator_login) is None:
                raise Refused(NO_OPERATOR_USER_MESSAGE)
            await login.detect_auth_database(address, self._options, self._connect_timeout_s)
        if self._is_closed:
            raise Refused(CLOSED_MESSAGE)
        return await self._get_client(address, login)

    async def get_monitor_client(self, address: str) -> KeptClient:
        """Return the monitoring user's client, which reads the lease if no operator is configured. Raises Refused."""
        if self._is_closed:
            raise Refused(CLOSED_MESSAGE)
        return await self._get_client(address, self.monitor_login)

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
        is_refused = any(member.reason.code is ReasonCode.LOGIN_REFUSED for member in members)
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

    async def _requires_login(self, watch: MemberWatcher) -> bool:
        """Whether a member requires a login; if that stays unknown, it counts as required.

        Raises Refused if it stays unknown and no operator is configured: one may not be needed at all.
        """
        is_required = await watch.requires_login()
        if is_required is None and not self._is_closed:
            is_required = await watch.requires_login()
        if is_required is None and self.operator_login is None:
            raise Refused(watch.explain_unknown_login())
        return is_required is not False

    async def _read_grants(self, login: Login) -> rights.UserGrants | PyMongoError:
        """The privileges of one user, or the error if no member answers. The lease needs the Primary anyway."""
        send = partial(self._ask_for_grants, login)
        primaries = [address for address, watch in self._watches.items() if watch.last_answered_as_primary]
        addresses = list(dict.fromkeys([*primaries, *self._addresses]))
        database = login.get_auth_database(self._options)
        grants = await rights.read_grants(send, addresses)
        if isinstance(grants, PyMongoError):
            await self.detect_auth_database(login)
        is_same_database = login.get_auth_database(self._options) == database
        return grants if is_same_database else await rights.read_grants(send, addresses)

    async def _ask_for_grants(self, login: Login, address: str, command: Document) -> Document:
        """Ask a member for a user's privileges, on a new connection if the open one has lost its login.

        A connection loses its login when the user is deleted, also if that user is then created again.
        """
        kept = await self._get_client(address, login)
        answer = await kept.send(command, self._settings.deadline_s)
        if answer["authInfo"]["authenticatedUsers"]:
            return answer
        self._kept = {key: other for key, other in self._kept.items() if other is not kept}
        await kept.client.close()
        kept = await self._get_client(address, login)
        return await kept.send(command, self._settings.deadline_s)

    async def _get_client(self, address: str, login: Login | None) -> KeptClient:
        if self._is_closed:
            raise ConnectionFailure(CLOSED_MESSAGE)
        key = address, login is self.monitor_login, login.get_auth_database(self._options) if login else None
        interruption_count = watch.interruption_count if (watch := self._watches.get(address)) else 0
        if key not in self._kept:
            client = make_client(address, self._options, login, self._connect_timeout_s, maxIdleTimeMS=MAX_IDLE_MS)
            self._kept[key] = KeptClient(client, interruption_count)
        kept = self._kept[key]
        await kept.discard_lost_connections(interruption_count, self._settings.deadline_s)
        return kept

    def _connect(self, address: str, login: Login | None) -> Client:
        if self._is_closed:
            raise ConnectionFailure(CLOSED_MESSAGE)
        return make_read_client(address, self._options, login, self._settings.deadline_s)

    def _find_reachable_address(self, address: str) -> str:
        """The address for connections to a configured member: its own host name may not resolve on this machine."""
        views = [watch.view for watch in self._watches.values()]
        known = [view for view in views if address in (view.address, view.itself.address)]
        return max(known, key=lambda view: view.itself.health is Health.UP).address if known else address
