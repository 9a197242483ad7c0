"""Follows the connection from the port of a server to its application. No list of applications decides.

1. The path begins at the service that listens on the port.
2. nginx and Apache lead to each local address that their configuration names for this listener.
3. Any other program leads to a local address that it names or is connected to, but only if the service there uses the
   database, and the program itself does not. So a cache or a search engine is not taken for the application.
4. Requests end at a service that leads nowhere, or that uses the database.

Example: nginx has port 80, and passes /api to /run/shop/http.sock, on which shop.service listens.
"""

from collections.abc import Collection, Sequence

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.services import Service

from .configurations import find_web_server, list_mentioned_addresses, read_targets
from .forwarding import Address
from .owners import HostSockets, Owner
from .sockets import Connection, Connections, has_container_connection


class Trace(api.Immutable, kw_only=True):
    """The services on the path of requests. The fields that RequestPath also has mean the same."""

    proxies: Sequence[Service]
    applications: Sequence[Service]
    database_users: Sequence[Service]
    socket_units: Sequence[tuple[str, str]]
    """Each service that systemd starts for a socket, with the unit of that socket."""
    doubt: str
    candidates: Sequence[Service]
    unowned_addresses: Sequence[str]
    is_guessed: bool = False
    """Whether the path begins at a web server that was not seen on the port."""


async def trace_requests(
    commands: CommandRunner,
    engine: CommandRunner,
    services: Sequence[Service],
    *,
    ports: Collection[int],
    database_ports: Collection[int],
    preferred: Sequence[Service],
) -> Trace:
    """Return the services through which the requests to these ports pass. Raises ReadError.

    If the owner of a port cannot be seen, it begins at the only web server among the `preferred` services.
    """
    host = await HostSockets.read(commands, services)
    all_ports = {*database_ports, *(listener.port for listener in host.listeners)}
    connections = await commands.read_fact(Connections(tuple(sorted(all_ports))))
    tracer = _Tracer(host, engine, connections, await _list_database_users(host, connections, database_ports))
    web_servers = list(filter(find_web_server, preferred))
    is_guessed = False
    for port in ports:
        owner = await host.find_owner(Address(port=port)) or Owner(listener=Address(port=port))
        seen = owner.services or owner.candidates
        first = seen if len(seen) == 1 else web_servers
        if len(first) == 1:
            is_guessed = is_guessed or first[0] not in seen
            await tracer.follow(Owner(services=first, listener=owner.listener, socket_unit=owner.socket_unit))
    return tracer.conclude(is_guessed=is_guessed)


async def _list_database_users(
    host: HostSockets, connections: Sequence[Connection], ports: Collection[int]
) -> list[Service]:
    """Return the services that have a connection to the database, without its members and containers for cron."""
    users = host.list_cgroup_owners(each.cgroup for each in connections if each.peer.port in ports)
    containers = [each for each in host.services if each.ips and each.process_id]
    results = await api.run_together(
        *(has_container_connection(host.commands, each.process_id, ports) for each in containers)
    )
    users += [each for each, is_connected in zip(containers, results, strict=True) if is_connected]
    owners = await api.run_together(*(host.find_owner(Address(port=port)) for port in ports))
    members = [service for owner in owners if owner for service in owner.services]
    return [each for each in dict.fromkeys(users) if each not in members and not each.runs_cron]


class _Tracer:
    """Follows requests from one service to the next, and collects what it finds on the way."""

    def __init__(
        self,
        host: HostSockets,
        engine: CommandRunner,
        connections: Sequence[Connection],
        database_users: Sequence[Service],
    ) -> None:
        self._host = host
        self._engine = engine
        self._connections = connections
        self._database_users = database_users
        self._visited: list[tuple[Service, Address]] = []
        self._proxies: list[Service] = []
        self._socket_units: list[tuple[str, str]] = []
        self._doubts: list[str] = []
        self._unknown_owners: list[Owner] = []

    async def follow(self, owner: Owner) -> None:
        """Visit the services of this owner, and all behind them. Raises ReadError."""
        for service in owner.services:
            if (service, owner.listener) in self._visited:
                continue
            self._visited.append((service, owner.listener))
            if owner.socket_unit:
                self._socket_units.append((service.name, owner.socket_unit))
            for following in await self._list_next_owners(service, owner.listener):
                if service not in following.services:
                    self._proxies.append(service)
                if not following.services:
                    self._note_unknown_owner(service, following)
                await self.follow(following)

    def conclude(self, *, is_guessed: bool) -> Trace:
        visited = list(dict.fromkeys(service for service, _ in self._visited))
        ends = [each for each in visited if each not in self._proxies or each in self._database_users]
        proxies = [each for each in visited if each not in ends]
        other_users = [each for each in self._database_users if each not in visited]
        doubts = list(self._doubts)
        if ends and not proxies and other_users and not any(each in self._database_users for each in ends):
            names = api.join_names(each.name for each in other_users)
            doubts.append(f"{ends[0].name} gets the requests, but the connections to the database belong to {names}")
        candidates = [*other_users, *(each for owner in self._unknown_owners for each in owner.candidates)]
        return Trace(
            proxies=proxies,
            applications=sorted(ends, key=lambda each: each not in self._database_users),
            database_users=self._database_users,
            socket_units=self._socket_units,
            doubt=api.clean("; ".join(dict.fromkeys(doubts)), 500),
            candidates=list(dict.fromkeys(candidates)) if doubts else [],
            unowned_addresses=[str(owner.listener) for owner in self._unknown_owners if owner.is_listening],
            is_guessed=is_guessed,
        )

    async def _list_next_owners(self, service: Service, listener: Address) -> list[Owner]:
        if find_web_server(service):
            return await self._find_owners(service, await self._read_targets(service, listener))
        if service in self._database_users or not self._database_users:
            return []
        peers = [each.peer for each in self._connections if service in self._host.list_cgroup_owners([each.cgroup])]
        owners = await self._find_owners(
            service, [*peers, *await list_mentioned_addresses(self._host.commands, service)]
        )
        return [owner for owner in owners if any(each in self._database_users for each in owner.services)]

    async def _read_targets(self, service: Service, listener: Address) -> list[Address]:
        try:
            targets = await read_targets(self._host.commands, self._engine, service, listener)
        except ReadError as problem:
            self._note_unknown_way(service, f"the configuration of {service.name} cannot be read: {problem}")
            return []
        variables = [target for target in targets if "$" in target.host]
        for target in variables:
            self._note_unknown_way(service, f"{service.name} passes requests to {target}, whose value is unknown")
        return [target for target in targets if target not in variables]

    async def _find_owners(self, client: Service, addresses: Sequence[Address]) -> list[Owner]:
        owners = await api.run_together(*(self._host.find_owner(each, client) for each in dict.fromkeys(addresses)))
        return [owner for owner in owners if owner]

    def _note_unknown_way(self, service: Service, doubt: str) -> None:
        self._proxies.append(service)
        self._doubts.append(doubt)

    def _note_unknown_owner(self, client: Service, owner: Owner) -> None:
        self._unknown_owners.append(owner)
        state = "whose unit or container is unknown" if owner.is_listening else "where nothing listens"
        self._doubts.append(f"{client.name} passes requests to {owner.listener}, {state}")
