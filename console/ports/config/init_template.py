"""Writes a first cluster file from the configurations that were read, with comments and without secrets."""

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import unquote_plus

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.text import join_names
from console.ports.config.init_machines import Machine, group_servers
from console.ports.protocols.written import WrittenBalancer, WrittenServer, WrittenSet
from console.ports.system.query_secrets import mask_query, split_query

LOOPBACK = ("127.0.0.1", "::1", "localhost")
WILDCARDS = ("", "*", "0.0.0.0", "::")
Reference = Mapping[str, str]
"""Where a secret is stored."""
Value = str | int | Sequence[str] | Sequence[int | str] | Reference | Mapping[str, Reference]
PORT = 80
"""The port of a server if no configuration has one."""


class Host(Immutable, kw_only=True):
    """The other host on which a load balancer's configuration was read."""

    address: str
    shell: str
    """The name that its shell goes by."""


@dataclass(frozen=True, kw_only=True)
class InitTemplate:
    """The contents of a first cluster file."""

    name: str
    environment: str
    balancers: Sequence[tuple[str, str, WrittenBalancer]]
    """Name, plugin and configuration."""
    replica_set: tuple[str, WrittenSet] | None
    """Its plugin, and the members found at its address."""
    hosts: Mapping[str, Host] = field(default_factory=dict)
    """Of load balancers, by name."""
    shell: str = ""
    """The plugin that reaches those hosts."""
    health_path: str = ""
    """Empty: the path of a load balancer's check, or only a TCP connection."""
    token_plugins: Mapping[str, str] = field(default_factory=dict)
    """Plugins with a setting `token`, by the end of the path that they check."""
    references: Mapping[str, Reference] = field(default_factory=dict)
    """Where each of `tokens` is stored."""
    probes: Sequence[str] = ()
    """The URLs that the operator has given."""
    write_probe: bool = False

    @cached_property
    def servers(self) -> tuple[WrittenServer, ...]:
        """Every application server of all load balancers, once."""
        found: dict[tuple[str, int | None], WrittenServer] = {}
        for _, _, balancer in self.balancers:
            for server in balancer.servers:
                check = replace(server.check, path=server.check.path or balancer.health_path)
                known = found.setdefault((server.address, server.port), replace(server, check=check))
                if check.path and not known.check.path:
                    known = replace(known, check=check)
                found[server.address, server.port] = replace(known, backends=(*known.backends, *server.backends))
        return tuple(found.values())

    @cached_property
    def machines(self) -> tuple[Machine, ...]:
        """The nodes of the application servers."""
        return tuple(group_servers(self.servers))

    @property
    def tokens(self) -> tuple[str, ...]:
        """The secrets in the paths of the health checks, each once."""
        requests = (_request(machine.server, self) for machine in self.machines)
        return tuple(dict.fromkeys(token for _, _, secrets in requests for token in secrets.values()))

    @cached_property
    def health(self) -> Mapping[str, Value]:
        """The settings that most health checks have."""
        tables = [_settings(machine.server, self) for machine in self.machines]
        uses = Counter(map(str, tables))
        return max(tables, key=lambda table: uses[str(table)])

    @property
    def notes(self) -> tuple[str, ...]:
        """What the operator still has to do."""
        notes = [f"{name}: {note}" for name, _, balancer in self.balancers for note in balancer.notes]
        notes += [
            f"{server.name} has a loopback address ({server.address} on {name}): give its node one reachable from here"
            for name, _, balancer in self.balancers
            for server in balancer.servers
            if name in self.hosts and server.address in LOOPBACK
        ]
        notes += self._conflicts()
        if self.replica_set:
            notes += self.replica_set[1].notes
            notes.append(
                "a replica set that requires a login can only be changed if [replica_set.operator] has a user for that"
            )
        if self.balancers and not self.probes:
            notes.append("no probe is active: remove the `#` before the [[probes]] that this machine can reach")
        notes.append("failure domains are unknown: set `domain` of each node to its rack or data centre")
        return tuple(map(mask_query, notes))

    def _conflicts(self) -> Iterator[str]:
        """Load balancers whose health checks are not the ones that are written."""
        written = {(server.address, server.port): server.check for server in self.servers}
        for name, _, balancer in self.balancers:
            other = [s.name for s in balancer.servers if s.check.path and s.check != written[s.address, s.port]]
            if other:
                yield f"{name} checks {join_names(other[:3])} differently from another load balancer: check `health`"


def text_of(begun: InitTemplate) -> str:
    """The cluster file as TOML."""
    return "\n".join(_lines(begun)) + "\n"


def _lines(begun: InitTemplate) -> Iterator[str]:
    yield "# Written by `watchkeeper init`."
    yield "# `watchkeeper config check` validates this file, `watchkeeper config test` tests the connections."
    yield from _pairs({"name": begun.name, "environment": begun.environment})
    if begun.replica_set:
        plugin, found = begun.replica_set
        yield "\n[replica_set]"
        yield from _pairs({"plugin": plugin, "uri": found.uri})
        if found.username:
            yield from _pairs({"username": found.username})
            yield 'password = { env = "WK_MONGO_PASSWORD" }   # or { file = "…" } of mode 0600, or { keyring = "…" }'
        else:
            yield '# username = "watchkeeper"          # role clusterMonitor; only if the set requires a login'
            yield '# password = { env = "WK_MONGO_PASSWORD" }'
        setting = "write_probe = true" if begun.write_probe else "# write_probe = true"
        yield f"{setting:<36}# tests writes: updates one small document in the database `watchkeeper`"
        yield "# [replica_set.operator]             # needed to change a set that requires a login"
        yield '# username = "watchkeeper-operator" # roles clusterMonitor, clusterManager, readWrite on `watchkeeper`'
        yield '# password = { env = "WK_MONGO_OPERATOR_PASSWORD" }'
    for name, plugin, balancer in begun.balancers:
        yield "\n[[balancers]]"
        yield from _pairs({"name": name, "plugin": plugin, **balancer.settings})
    yield from _probes(begun)
    yield from _health(begun)
    if begun.hosts:
        yield "\n[shell]"
        yield from _pairs({"plugin": begun.shell})
    yield from _nodes_lines(begun)


def _nodes_lines(begun: InitTemplate) -> Iterator[str]:
    for name, host in begun.hosts.items():
        yield "\n[[nodes]]"
        yield from _pairs({"name": name, "address": host.address, "roles": ("balancer",)})
        if host.shell != name:
            yield from _pairs({"ssh": host.shell})
    for node, roles, machine in _nodes(begun):
        server = machine.server
        yield "\n[[nodes]]"
        yield from _pairs({"name": node, "address": server.address, "roles": roles})
        yield from _ports(machine)
        if roles == ("app",) and (own := _differs(machine, begun)):
            yield f"health = {{ {', '.join(_pairs(own))} }}"
        if begun.hosts:
            yield '# ssh = ""                           # for a node without SSH'
        yield '# domain = "rack-a"                  # failure domain: rack or data centre'


def _ports(machine: Machine) -> Iterator[str]:
    server = machine.server
    if machine.all_ports:
        ports = ", ".join(str(port) for port in (server.port, *machine.other_ports) if port)
        yield f"# No `port`: changes apply to all pool entries with this address ({ports})."
        return
    if server.port is not None:
        yield f"port = {server.port}"
    if machine.other_ports:
        yield from _pairs({"also": [_join(server.address, port) for port in machine.other_ports]})


def _join(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def _probes(begun: InitTemplate) -> Iterator[str]:
    """Guessed addresses are comments: one that does not work from this machine would be a false alarm."""
    for url in begun.probes:
        yield "\n[[probes]]"
        yield from _pairs({"url": url})
    proposals = dict.fromkeys(tuple(table.items()) for table in _propose_probes(begun))
    if proposals:
        yield "\n# Probes request the addresses that clients use. Remove the `#` before those that this machine can"
        yield "# reach, then run `watchkeeper config test`. For https, `host` is the name in the certificate."
    taken = dict.fromkeys(begun.probes, 1)
    for table in map(dict, proposals):
        if _unique(table["url"], taken) != table["url"]:  # the URL is the default of the name
            table["name"] = _unique(table.get("host") or table.get("balancer", "site"), taken)
        yield "\n# [[probes]]"
        yield from (f"# {line}" for line in _pairs(table))


def _propose_probes(begun: InitTemplate) -> Iterator[dict[str, str]]:
    owners = Counter(address for _, _, found in begun.balancers for address in {f.address for f in found.frontends})
    for name, _, balancer in begun.balancers:
        remote = begun.hosts.get(name)
        own_address = remote.address if remote else LOOPBACK[0]
        for frontend in balancer.frontends:
            if remote and frontend.address in LOOPBACK:
                continue
            address = own_address if frontend.address in WILDCARDS else frontend.address
            table = {"url": f"{'https' if frontend.tls else 'http'}://{_join(address, frontend.port)}/"}
            if address == own_address or owners[address] == 1:  # else it is a virtual address
                table["balancer"] = name
            yield table | ({"host": frontend.host} if frontend.host else {})
    if begun.balancers and not (begun.probes or owners):
        yield {"url": "https://PUBLIC-NAME/"}


def _health(begun: InitTemplate) -> Iterator[str]:
    if begun.servers:
        yield "\n[health]"
        yield from _pairs(begun.health)


def _request(server: WrittenServer, begun: InitTemplate) -> tuple[str, str, dict[str, str]]:
    """The plugin of a health check, its path without secrets, and these secrets by name."""
    path, secrets = split_query(begun.health_path or server.check.path)
    for ending, plugin in begun.token_plugins.items():
        if secrets.keys() == {"token"} and path.partition("?")[0].rstrip("/").endswith(ending):
            return plugin, path, {"token": unquote_plus(secrets["token"])}
    return "http", path, secrets


def _settings(server: WrittenServer, begun: InitTemplate) -> dict[str, Value]:
    """The `[health]` table that does the same as a load balancer's check, without the port where it is the server's."""
    check = server.check
    plugin, path, secrets = _request(server, begun)
    if not path:
        return {"plugin": "tcp", "port": check.port or server.port or PORT}
    found: dict[str, Value] = {"plugin": plugin, "path": path}
    if check.tls:
        found["scheme"] = "https"
    if check.host:
        found["host"] = check.host
    references = {name: begun.references.get(token, {"env": "WK_HEALTH_TOKEN"}) for name, token in secrets.items()}
    if plugin != "http":
        return {**found, "method": "GET", **references}
    if references:
        found["secret_query"] = references
    if check.statuses:
        found["expect_status"] = check.statuses
    if check.text:
        found["expect"] = check.text
    return found


def _differs(machine: Machine, begun: InitTemplate) -> dict[str, Value]:
    """The `health` of a server whose check is not the shared one."""
    server = machine.server
    own, shared = _settings(server, begun), dict(begun.health)
    port: dict[str, Value] = {}
    check_port = server.check.port or server.port
    if check_port and (machine.all_ports or check_port != server.port):
        port = {"port": check_port}
    if own["plugin"] != shared["plugin"] or shared.keys() - own.keys():
        return {**own, **port}
    if own["plugin"] == "tcp":
        return port
    return {**{key: value for key, value in own.items() if shared.get(key) != value}, **port}


def _nodes(begun: InitTemplate) -> Iterator[tuple[str, tuple[str, ...], Machine]]:
    """Each host once: servers by their names in the load balancers, members by their host names."""
    taken = {name: 1 for name, _, _ in begun.balancers}
    for machine in begun.machines:
        yield _unique(machine.server.name, taken), ("app",), machine
    for member in begun.replica_set[1].members if begun.replica_set else ():
        yield _unique(member.name, taken), ("member",), Machine(member)


def _unique(name: str, taken: dict[str, int]) -> str:
    """The name, with a number if it is taken; `taken` has the last number of each name."""
    found = name
    while found in taken:
        taken[name] += 1
        found = f"{name}-{taken[name]}"
    taken[found] = 1
    return found


def _pairs(table: Mapping[str, Value]) -> Iterator[str]:
    """The lines of a table."""
    for key, value in table.items():
        yield f"{_value(key) if '.' in key or not key.isascii() else key} = {_value(value)}"


def _value(value: Value) -> str:
    """JSON strings, numbers and lists are valid in TOML."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_pairs(value))} }}"
    said = value if isinstance(value, str | int) else list(value)
    return json.dumps(said, ensure_ascii=False)
