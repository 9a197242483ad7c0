"""A MongoDB replica set: reads every member over its own connection, and steps down the Primary."""

import asyncio
import math
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AsyncExitStack
from functools import lru_cache, partial

from msgspec.structs import replace

from console import api
from plugins._shared.mongod_kernels import verify_kernel

from . import driver  # noqa: F401 - before pymongo
from . import uri as uris
from .client import Login, wait_for_event
from .discovery import ReplicaSetDiscovery
from .errors import DRIVER_ERRORS, get_error_message
from .handover import Follower, format_step_down, may_clients_write, prepare_sync_sources, require_primary, step_down
from .history import read_history
from .journal_copy import MongoJournalCopy
from .lease import MongoLease
from .lease_copies import count_remaining_copies
from .log import parse_log_line
from .maintenance.access import MemberAccess
from .maintenance.old_data import OldDataFinder
from .maintenance.port import MaintenanceMixin
from .member import MemberWatcher
from .member_logs import MemberLogs
from .notes import ConsoleNotes
from .raw import read_raw_documents
from .recent_writes import read_written_collections
from .reconfigure import ReconfigureMixin
from .rights import AllowedChanges
from .roles import format_write_grant, make_replica_set_permission
from .settings import ReplicaSetSettings
from .spare import SpareMemberReader, get_node_address
from .tunnel import add_tunnel, wait_for_tunnel
from .uri import MongoUri
from .users import DatabaseUsers
from .write_probe import WriteProber
lazy from .maintenance.permissions import list_host_permissions

RIGHTS_POLL_INTERVAL_S = 30.0
PRIMARY_POLL_INTERVAL_S = 0.05
MAX_PRIMARY_WAIT_S = 0.5
"""How long to wait for a Primary before the rights are read on another member, which takes a further login."""


class MongoDB(MaintenanceMixin, ReconfigureMixin):
    """One replica set, with one direct client per member."""

    Settings = ReplicaSetSettings
    verify_kernel = staticmethod(verify_kernel)

    def __init__(self, settings: ReplicaSetSettings, context: api.Context) -> None:
        self._settings = settings
        layout = api.Layout(cluster="", nodes=context.lines)
        self._find_node = lru_cache(partial(api.node_at, layout, role="member"))
        nodes = [node for node in layout.role("member") if not node.spare]
        uri = _resolve_uri(settings.uri, required=not nodes)
        self._tunnel = context.tunnel
        self._uri = replace(uri, options=add_tunnel(uri.options, self._tunnel))
        self._addresses = list(dict.fromkeys([*self._uri.addresses, *self._list_missing_addresses(nodes)]))
        self._known_hosts = set(context.nodes.values())
        self._watches: dict[str, MemberWatcher] = {}
        self._queues: set[asyncio.Queue[api.MemberView]] = set()
        self._tasks = api.TaskOwner()
        self._is_started = False
        self._primary_search: asyncio.Task[object] | None = None
        self._closing = asyncio.Event()
        self._rights_read = asyncio.Event()
        self._users = DatabaseUsers(settings, self._uri, self._addresses, self._watches)
        self._access = MemberAccess(context, self._uri.options, self._users, self._watches, self._find_node)
        self._old_data = OldDataFinder(self._access)
        self._allowed: AllowedChanges | None = None
        """The changes that the operator's user may make, as last read."""
        self._prober: WriteProber | None = None
        self._spares = SpareMemberReader(
            context, self._watches, self._users.connect_as_monitor, self._uri.port, settings.deadline_s
        )
        self._logs = MemberLogs(context, self._uri.port, self._users.connect_as_monitor)
        self._notes = ConsoleNotes(self._watches, self._users.connect_as_monitor, settings.deadline_s)
        operator = settings.operator.login if settings.operator else Login()
        self.lease = MongoLease(
            self._find_primary,
            self._users.get_operator_client,
            operator.format_user(self._uri.options),
            partial(format_write_grant, self._users.operator_login, self._uri.options),
            self._count_lease_copies,
        )
        if settings.operator is None:
            self.lease.set_read_only_client_factory(self._users.get_monitor_client)

    async def follow(self) -> AsyncIterator[api.MemberView]:
        queue: asyncio.Queue[api.MemberView] = asyncio.Queue()
        self._queues.add(queue)
        self._start()
        try:
            while True:
                yield await queue.get()
        finally:
            self._queues.discard(queue)

    async def look(self) -> tuple[api.MemberView, ...]:
        """Read every member once, each within its own deadline, and the rights of the operator's user."""
        return await self._look(is_complete=True)

    async def look_at_states(self) -> tuple[api.MemberView, ...]:
        return await self._look(is_complete=False)

    async def _look(self, *, is_complete: bool) -> tuple[api.MemberView, ...]:
        self._start()
        await wait_for_tunnel(self._tunnel, self._addresses)
        rights_read = wait_for_event(self._rights_read, 2 * self._settings.deadline_s)
        addresses, _ = await api.run_together(self._read_members(is_complete=is_complete), rights_read)
        if self._prober:
            await self._prober.wait_for_first_result()
        # The answers of the others may explain a failure.
        return tuple(self._watches[address].view for address in addresses)

    async def _read_members(self, *, is_complete: bool) -> list[str]:
        """Read every member once, and return their addresses."""
        views: dict[str, api.MemberView] = {}
        while unread := [watch for address, watch in self._watches.items() if address not in views]:
            # The configuration that these members return may contain spare members that have joined.
            reads = (watch.refresh(is_complete=is_complete) for watch in unread)
            views |= {view.address: view for view in await api.run_together(*reads)}
        return list(views)

    async def read_history(self) -> api.ReplicaSetHistory:
        await self.look()
        return await read_history(self._watches.values())

    async def list_written_collections(self, period_s: float) -> list[str]:
        if (primary := self._find_writable()) is None:
            raise api.Refused("there is no Primary")
        try:
            return await primary.query(lambda client: read_written_collections(client, period_s))
        except DRIVER_ERRORS as error:
            raise api.Refused(f"the oplog cannot be read: {get_error_message(error)}") from None

    def start_write_probe(self) -> None:
        if self._settings.write_probe and self._prober is None:
            self._prober = WriteProber(
                self._find_writable,
                self._users.get_operator_client,
                partial(format_write_grant, self._users.operator_login, self._uri.options),
            )

    async def send_probe_write(self) -> bool:
        return self._prober is not None and await self._prober.send_probe_write()

    async def show_note(self, text: str, duration_s: float) -> None:
        await self._notes.show(text, duration_s)

    async def list_notes(self) -> list[str]:
        return await self._notes.read()

    def _find_writable(self) -> MemberWatcher | None:
        primaries = (watch for watch in self._watches.values() if watch.primary_term is not None)
        return max(primaries, key=lambda watch: watch.primary_term or 0, default=None)

    @property
    def spares(self) -> tuple[str, ...]:
        return self._spares.names

    async def look_at_spare(self, name: str) -> api.SpareView:
        """Read a spare member; this needs the configuration of the replica set, which is read first."""
        await self._wait_for_configuration()
        return await self._spares.read(name)

    async def compare_new_member(self, member: str) -> api.Preparation | None:
        self._spares.forget_unread_databases(member)
        await self._wait_for_configuration()
        address = self._spares.get_address(member)
        return await self._compare_host(member, address) if address else None

    async def _wait_for_configuration(self) -> None:
        if not any(watch.view.config for watch in self._watches.values()):
            await self.look()

    async def list_old_data(self) -> list[api.OldData]:
        if self._access.context.shells and not self._any_answered():
            await self.look()
        return await self._old_data.list_old_data()

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        """The raw answers of a member or spare member, by node name or address, with the monitoring user's rights."""
        address = self._find_address(node)
        if address is None:
            known = ", ".join(self._watches or self._addresses)
            return (api.RawDocument(title=node, problem=f"not a known member; known members: {known}"),)
        connect = partial(self._users.connect_as_monitor, address)
        user = self._settings.login.format_user(self._uri.options)
        await wait_for_tunnel(self._tunnel, [address])
        return await read_raw_documents(address, connect, user, self._settings.deadline_s)

    async def read_member_log(
        self, node: str, service: api.TellsLog | None, lines: int, *, connections: bool
    ) -> api.MemberLog | None:
        return await self._logs.read_memory(node, lines, connections=connections)

    async def find_log_file(self, node: str) -> str:
        return await self._logs.find_file(node)

    def explained(self, line: str) -> api.LogRecord | None:
        return parse_log_line(line)

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        make_sender = partial(self._users.make_operator_sender, timeout_s=self._settings.deadline_s)
        if follow and await may_clients_write(self.list_written_collections):
            send_to_primary = await make_sender(address)
            await require_primary(send_to_primary, address, term)
            followers = [Follower(member, source, await make_sender(member)) for member, source in follow]
            await prepare_sync_sources(send_to_primary, followers)
        await step_down(await make_sender(address, timeout_s=catch_up_s + 5.0), address, period_s, catch_up_s, term)

    def step_down_command(
        self, address: str, *, period_s: int, catch_up_s: int, follow: Sequence[tuple[str, str]] = ()
    ) -> str:
        return format_step_down(address, period_s, catch_up_s, follow)

    def get_step_down_advice(self) -> str:
        return "If the application uses PHP's driver, add `serverSelectionTryOnce=false` to its connection string."

    async def close(self) -> None:
        self._closing.set()
        if self._primary_search:
            self._primary_search.cancel()
        for watch in self._watches.values():
            watch.stop()
        async with AsyncExitStack() as rest:  # it runs in reverse order, and also after a cancellation
            rest.push_async_callback(self._close_clients)
            rest.push_async_callback(self._tasks.finish, 2 * self._settings.deadline_s)
            if self._prober:
                await self._prober.close()

    async def _close_clients(self) -> None:
        watches = self._watches.values()
        await api.run_together(
            self._spares.close(), self._notes.close(), self._close_lease(), *(watch.close() for watch in watches)
        )

    async def _close_lease(self) -> None:
        try:
            await self.lease.close()
        finally:
            await self._users.close()

    def _start(self) -> None:
        if not self._is_started and not self._closing.is_set():
            self._is_started = True
            self._tasks.keep_running("reading the operator's rights", self._poll_rights)
            for address in self._addresses:
                self._watch(address)

    def _list_missing_addresses(self, nodes: Sequence[api.NodeLine]) -> Iterator[str]:
        """The addresses of members in the cluster file that are missing in the URI."""
        in_uri = [self._find_node(address) for address in self._uri.addresses]
        return (get_node_address(node, self._uri.port) for node in nodes if node not in in_uri)

    def _watch(self, address: str) -> None:
        if address in self._watches or self._closing.is_set():
            return
        settings = self._settings
        watch = MemberWatcher(
            address,
            self._uri.options,
            self._users.monitor_login,
            settings.deadline_s,
            self._publish,
            self._any_answered,
            settings.status_every_s,
        )
        watch.allowed_changes = self._allowed
        watch.all_watches = self._watches.values()
        self._watches[address] = watch
        self._publish(watch.view)
        self._tasks.keep_running(f"reading {address}", watch.poll)

    def _any_answered(self) -> bool:
        return any(watch.has_ever_answered for watch in self._watches.values())

    def _publish(self, view: api.MemberView) -> None:
        for member in view.config:
            if address := self._find_trusted_address(member.address):
                self._watch(address)
        is_unresolved = view.itself.reason.code is api.ReasonCode.UNRESOLVED_NAME
        if is_unresolved and (node := self._find_node(view.address)):
            self._watch(get_node_address(node, self._uri.port))
        for queue in self._queues:
            queue.put_nowait(view)

    def _find_trusted_address(self, address: str) -> str | None:
        """Where to connect to a member: its address if it is in the cluster file, otherwise that of its node, if new.

        A compromised member must not redirect the console to any other address.
        """
        host, port = api.split(address)
        if host in self._known_hosts:
            return address
        node = self._find_node(address)
        if node is None or any(self._find_node(known) == node for known in self._watches):
            return None
        return get_node_address(node, port or self._uri.port)

    async def _poll_rights(self) -> None:
        """Ask any member that answers what the operator's user may change."""
        while not self._closing.is_set():
            await wait_for_tunnel(self._tunnel, self._addresses)
            await api.wait_until(self._is_first_contact_over, MAX_PRIMARY_WAIT_S, interval_s=PRIMARY_POLL_INTERVAL_S)
            allowed = await self._users.read_allowed_changes()
            if allowed is not None:  # a member that is too busy to answer does not change the last known rights
                self._allowed = allowed
            for watch in self._watches.values():
                watch.allowed_changes = self._allowed
            self._rights_read.set()
            await wait_for_event(self._closing, RIGHTS_POLL_INTERVAL_S if allowed is not None else 1.0)

    def _is_first_contact_over(self) -> bool:
        has_primary = any(watch.last_answered_as_primary for watch in self._watches.values())
        return has_primary or self._users.operator_login is None or self._closing.is_set()

    async def rights(self) -> tuple[api.Right, ...]:
        self._start()
        return await self._users.read_rights()

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        self._start()
        await wait_for_tunnel(self._tunnel, self._addresses)
        logins = self._users.monitor_login, self._users.operator_login
        await api.run_together(*map(self._users.detect_auth_database, logins))
        control = await self._users.has_access_control()
        refused = self._users.is_login_refused
        roles = make_replica_set_permission(use, *logins, self._uri.options, control, is_login_refused=refused)
        maintenance = await list_host_permissions(self._access.context) if use is api.Use.ADMINISTRATOR else []
        tests = [] if use is api.Use.READ_ONLY else await self._list_test_permissions()
        return (roles, *tests, *maintenance)

    def _count_lease_copies(self, primary_address: str) -> int | None:
        views = [watch.view for watch in self._watches.values()]
        primary = next((view for view in views if view.address == primary_address), None)
        return count_remaining_copies(primary, views) if primary else None

    async def _find_primary(self) -> str | None:
        """The address of the Primary; if none is known, that of the first member that answers as one.

        Only the result None has to wait for the members that do not answer.
        """
        if address := await self._get_known_primary():
            return address
        if self._primary_search is None or self._primary_search.done():
            self._primary_search = self._tasks.start("looking for the Primary", self.look())
        search = self._primary_search
        return await api.wait_until(
            self._get_known_primary,
            math.inf,
            holds=lambda found: found or search.done(),
            interval_s=PRIMARY_POLL_INTERVAL_S,
        )

    async def _get_known_primary(self) -> str | None:
        """The address of the Primary with the highest term."""
        views = (watch.view for watch in self._watches.values() if watch.last_answered_as_primary)
        primaries = [view for view in views if view.itself.writable]
        return max(primaries, key=lambda view: view.itself.term or 0).address if primaries else None

    def _find_address(self, node: str) -> str | None:
        for address in {**dict.fromkeys(self._addresses), **self._watches}:
            match = self._find_node(address)
            if node == address or (match is not None and match.name == node):
                return address
        return self._spares.get_address(node)


def _resolve_uri(uri: str, *, required: bool) -> MongoUri:
    """The URI with its hosts from DNS, or without them if DNS fails and the cluster file has the members."""
    try:
        return uris.resolve(uri)
    except ValueError:
        if required:
            raise
        return uris.parse(uri)


PROVIDES = {"replica_set": MongoDB, "journal": MongoJournalCopy, "address": ReplicaSetDiscovery}
