"""Spare members: what a mongod reports without a login, and whether the hosts of the members can connect to it."""

import asyncio
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from math import inf

from bson.errors import BSONError
from msgspec.structs import replace
from pymongo.errors import OperationFailure, PyMongoError

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner

from .client import Client
from .configuration import Document
from .documents import compute_clock_skew_s, get_oplog_entry_time, get_process_id
from .errors import DRIVER_ERRORS, classify_connection_error, describe_command_error, is_connection_error
from .maintenance.host import MemberHost
from .measurements import NEWEST_FIRST
from .member import MemberWatcher
from .member_reader import read_version
from .release import infer_release
from .tunnel import detect_member_tunnel_failure
from .uri import DEFAULT_PORT, format_address
lazy from .maintenance.stored_databases import list_stored_databases

CONNECT_TIMEOUT_S = 2
CONNECT_TEST_TIMEOUT_S = 3.0
"""Seconds for a member's host to test the connection to a spare member, with the start of the program."""
TIMEOUT_STATUSES = (124, 143)
"""The exit statuses of `timeout` in GNU coreutils, and in busybox."""
NO_SHELL_REASON = api.Reason(
    "no shell in the cluster file", fix="add [shell] to the cluster file, and `ssh` for each member"
)
NO_PROGRAM_REASON = api.Reason("its host has neither bash nor python3", fix="install one of them there")
BASH_CONNECT_COMMAND = ("timeout", str(CONNECT_TIMEOUT_S), "bash", "-c", 'exec 3<>"/dev/tcp/$0/$1"')
CONNECT_TEST_SCRIPT = (
    f"import socket, sys; socket.create_connection((sys.argv[1], int(sys.argv[2])), {CONNECT_TIMEOUT_S})"
)
PYTHON_CONNECT_COMMAND = ("python3", "-c", CONNECT_TEST_SCRIPT)
DATABASES_TIMEOUT_S = 5.0
DATABASES_RETRY_INTERVAL_S = 120.0

ClientFactory = Callable[[str, bool], Client]
"""Returns a client for an address, with the monitoring user's login or without a login."""


class SpareMemberReader:
    """Reads the spare members in the cluster file."""

    def __init__(
        self,
        context: api.Context,
        watches: Mapping[str, MemberWatcher],
        connect: ClientFactory,
        port: int,
        timeout_s: float,
    ) -> None:
        self._layout = api.Layout(cluster="", nodes=context.lines)
        self._context = context
        self._watches = watches
        self._connect = connect
        self._timeout_s = timeout_s
        spares = [node for node in self._layout.role("member") if node.spare]
        self._addresses = {node.name: get_node_address(node, port) for node in spares}
        self._calls = api.TaskOwner()
        self._clients: dict[str, Client] = {}
        """The clients without a login, by address."""
        self._databases: dict[str, tuple[float, api.SpareMember]] = {}
        """For each spare member by name: until when the latest read of its databases is valid, and its result."""

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the spare members in the cluster file, including those that have already joined."""
        return tuple(self._addresses)

    def get_address(self, name: str) -> str | None:
        """`host:port` of a spare member; None for an unknown name."""
        return self._addresses.get(name)

    def forget_unread_databases(self, name: str) -> None:
        """Forget a failed read of the databases, because the permission may just have been granted."""
        if name in self._databases and self._databases[name][1].databases is None:
            del self._databases[name]

    async def read(self, name: str) -> api.SpareView:
        """Read a spare member once; one that has joined is read as a member instead."""
        return await self._calls.run_shielded(self._read(name))

    async def _read(self, name: str) -> api.SpareView:
        address = self._addresses[name]
        members = self._list_members()
        spare = api.SpareMember(name=name, address=address)
        if address in members.values() or name in members:
            await self._disconnect(address)
            return api.SpareView(itself=replace(spare, reason="already a member of the replica set"))
        state, results = await api.run_together(
            self._read_with_databases(spare), self._test_connections(address, members)
        )
        reached = tuple((member, result) for member, result in results.items() if isinstance(result, bool))
        problems = tuple((member, result) for member, result in results.items() if isinstance(result, str))
        return api.SpareView(itself=replace(state, reached_by=reached, connection_test_problems=problems))

    async def _read_with_databases(self, spare: api.SpareMember) -> api.SpareMember:
        """Read the state of a spare member, and the databases of one that has never had a configuration.

        They are read once for each process, as it accepts no writes. A former member keeps its data.
        """
        spare = await self._read_state(spare)
        if not (spare.empty and spare.awaits_config):
            return spare
        valid_until_s, known = self._databases.get(spare.name, (0.0, spare))
        if known.process_id != spare.process_id or time.monotonic() >= valid_until_s:
            try:
                async with asyncio.timeout(DATABASES_TIMEOUT_S):
                    known = await self._read_databases(spare)
            except TimeoutError:  # the next read tries again
                return replace(spare, databases_problem=api.describe_timeout(DATABASES_TIMEOUT_S))
            valid_until_s = time.monotonic() + DATABASES_RETRY_INTERVAL_S if known.databases is None else inf
            self._databases[spare.name] = valid_until_s, known
        return replace(spare, databases=known.databases, databases_problem=known.databases_problem)

    async def _read_databases(self, spare: api.SpareMember) -> api.SpareMember:
        data_path = next(node.data_path for node in self._layout.nodes if node.name == spare.name)
        try:
            host = MemberHost(spare.name, self._context)
            port = api.split(spare.address)[1] or DEFAULT_PORT
            return replace(spare, databases=await list_stored_databases(host, data_path, port))
        except (api.Refused, *api.MALFORMED) as problem:
            return replace(spare, databases_problem=str(problem))

    async def close(self) -> None:
        """Wait until every read has ended, and close the connections."""
        try:
            await self._calls.finish()
        finally:
            await api.run_together(*map(self._disconnect, tuple(self._clients)))

    async def _disconnect(self, address: str) -> None:
        if client := self._clients.pop(address, None):
            await client.close()

    def _list_members(self) -> dict[str, str]:
        """Name and address of the configured members, from the Primary or otherwise the newest configuration."""
        views = [watch.view for watch in self._watches.values()]
        newest = max(views, key=lambda view: (view.itself.writable, view.config_version or 0), default=None)
        addresses = [member.address for member in newest.config] if newest else []
        # A member may have another name in the configuration than the address at which this console reaches it.
        connections = {view.itself.address: view.address for view in views}
        nodes = {
            address: api.node_at(self._layout, connections.get(address, address), "member")
            or api.node_at(self._layout, address, "member")
            for address in addresses
        }
        return {node.name if node else address: address for address, node in nodes.items()}

    async def _read_state(self, spare: api.SpareMember) -> api.SpareMember:
        try:
            async with detect_member_tunnel_failure(self._context.tunnel, spare.address):
                return await self._query(spare)
        except DRIVER_ERRORS as error:
            await self._disconnect(spare.address)
            if is_connection_error(error) or not isinstance(error, PyMongoError):
                health, reason = classify_connection_error(error, self._timeout_s)
                return replace(spare, health=health, reason=reason)
            return replace(spare, health=api.Health.UNKNOWN, reason=describe_command_error(error, "nobody"))
        except (BSONError, *api.MALFORMED) as error:
            reason = api.Reason(f"unexpected answer: {type(error).__name__}: {error}")
            return replace(spare, health=api.Health.UNKNOWN, reason=reason)

    async def _query(self, spare: api.SpareMember) -> api.SpareMember:
        if spare.address not in self._clients:
            self._clients[spare.address] = self._connect(spare.address, False)
        client = self._clients[spare.address]
        start_s = time.monotonic()
        at = datetime.now(UTC)
        hello, version = await api.run_together(client.admin.command("hello"), read_version(client))
        middle = at + timedelta(seconds=(time.monotonic() - start_s) / 2)
        version = version or infer_release(hello) or ""
        topology = hello.get("topologyVersion") or {}
        series = ".".join(version.split(".")[:2])
        # A mongod increments this with each topology change: 0 means that it has never had a configuration.
        fresh = topology.get("counter") == 0 if topology else None
        former = False if fresh else await self._was_member(spare.address)
        return replace(
            spare,
            health=api.Health.UP,
            set_name=str(hello.get("setName", "")),
            awaits_config=bool(hello.get("isreplicaset")) and not hello.get("setName"),
            version=version,
            compatibility=series,
            clock_skew_s=self._compute_skew_s(hello, middle),
            process_id=get_process_id(hello),
            empty=fresh,
            former=former,
            last_write_at=await self._read_last_write_time(spare.address) if former else None,
        )

    async def _was_member(self, address: str) -> bool | None:
        """Whether it was removed from this replica set: only then the login works, and the replica set ID matches."""
        set_ids = (watch.set_id for watch in self._watches.values() if not watch.is_in_other_replica_set)
        ours = next(filter(None, set_ids), None)
        try:
            async with self._connect(address, True) as client:
                config = await client["local"]["system.replset"].find_one() or {}
        except OperationFailure:
            return False
        except DRIVER_ERRORS:
            return None
        theirs = config.get("settings", {}).get("replicaSetId")
        return theirs == ours if ours and theirs else None

    async def _read_last_write_time(self, address: str) -> datetime | None:
        """Return the time of a former member's last write.

        Return None if its oplog is empty or cannot be read, as during an initial sync.
        """
        try:
            async with self._connect(address, True) as client:
                entry = await client["local"]["oplog.rs"].find_one({}, {"ts": 1}, sort=[("$natural", NEWEST_FIRST)])
        except DRIVER_ERRORS:
            return None
        return get_oplog_entry_time(entry)

    def _compute_skew_s(self, hello: Document, at: datetime) -> float | None:
        """Clock difference to the Primary in seconds; to the local clock if there is no Primary."""
        ahead_s = compute_clock_skew_s(hello, at)
        primary = next((watch for watch in self._watches.values() if watch.view.itself.writable), None)
        base_s = primary.view.itself.clock_ahead_s if primary else 0.0
        return None if ahead_s is None or base_s is None else ahead_s - base_s

    async def _test_connections(self, address: str, members: Mapping[str, str]) -> dict[str, bool | str]:
        """Return for each member whether its host can connect to the address, or why that is unknown."""
        results = await api.run_together(*(self._test_connection(name, address) for name in members))
        return dict(zip(members, results, strict=True))

    async def _test_connection(self, member: str, address: str) -> bool | str:
        shells = self._context.shells
        if shells is None or member not in self._context.hosts:
            return NO_SHELL_REASON
        try:
            return await can_connect(shells.on(self._context.hosts[member]), address)
        except ReadError as problem:
            return str(problem)


async def can_connect(shell: api.Shell, address: str) -> bool:
    """Whether that host can open a TCP connection. Raises ReadError if the test has no result.

    A timeout is no result: a busy host looks like a firewall that drops packets.
    """
    host, port = api.split(address)
    commands = CommandRunner(shell, CONNECT_TEST_TIMEOUT_S)
    for command in (BASH_CONNECT_COMMAND, PYTHON_CONNECT_COMMAND):
        result = await commands.run([*command, host, str(port)])
        if result.status in TIMEOUT_STATUSES or "timed out" in result.stderr:
            raise ReadError(api.describe_timeout(CONNECT_TIMEOUT_S))
        if result.status not in (126, 127) and "No such file" not in result.stderr:
            return result.status == 0
    raise ReadError(NO_PROGRAM_REASON)


def get_node_address(node: api.NodeLine, port: int) -> str:
    """`host:port` of a node in the cluster file; `port` is the default."""
    host, own_port = api.split(node.address)
    return format_address(host, node.port or own_port or port)
