"""Writes a first cluster file from the configurations that were read, with comments and without secrets."""

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import unquote_plus

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.identity.address import join_address
from console.cluster.text import join_names
from console.ports.config.init_machines import Machine, group_servers
from console.ports.protocols.written import WrittenBalancer, WrittenServer, WrittenSet
from console.ports.system.query_secrets import mask_query, split_query

LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")
WILDCARD_HOSTS = ("", "*", "0.0.0.0", "::")
SecretReference = Mapping[str, str]
"""Where a secret is stored."""
TomlValue = str | int | Sequence[str] | Sequence[int | str] | SecretReference | Mapping[str, SecretReference]
DEFAULT_PORT = 80
"""The port of a server if no configuration has one."""


class BalancerHost(Immutable, kw_only=True):
    """The other host on which a load balancer's configuration was read."""

    address: str
    shell_name: str
    """The name to pass to `Shells.on`."""


@dataclass(frozen=True, kw_only=True)
class InitTemplate:
    """The contents of a first cluster file."""

    name: str
    environment: str
    balancers: Sequence[tuple[str, str, WrittenBalancer]]
    """Name, plugin and configuration."""
    replica_set: tuple[str, WrittenSet] | None
    """Its plugin, and the members found at its address."""
    balancer_hosts: Mapping[str, BalancerHost] = field(default_factory=dict)
    """By load balancer name."""
    shell_plugin: str = ""
    health_path: str = ""
    """Empty: the path of a load balancer's check, or only a TCP connection."""
    token_plugins: Mapping[str, str] = field(default_factory=dict)
    """Plugins with a setting `token`, by the end of the path that they check."""
    token_references: Mapping[str, SecretReference] = field(default_factory=dict)
    """Where each of `tokens` is stored."""
    probe_urls: Sequence[str] = ()
    """The URLs that the operator has given."""
    write_probe: bool = False

    @cached_property
    def servers(self) -> tuple[WrittenServer, ...]:
        """Every application server of all load balancers, once."""
        servers: dict[tuple[str, int | None], WrittenServer] = {}
        for _, _, balancer in self.balancers:
            for server in balancer.servers:
                check = replace(server.check, path=server.check.path or balancer.health_path)
                known = servers.setdefault((server.address, server.port), replace(server, check=check))
                if check.path and not known.check.path:
                    known = replace(known, check=check)
                servers[server.address, server.port] = replace(known, backends=(*known.backends, *server.backends))
        return tuple(servers.values())

    @cached_property
    def machines(self) -> tuple[Machine, ...]:
        """The nodes of the application servers."""
        return tuple(group_servers(self.servers))

    @property
    def tokens(self) -> tuple[str, ...]:
        """The secrets in the paths of the health checks, each once."""
        requests = (_split_request(machine.server, self) for machine in self.machines)
        return tuple(dict.fromkeys(token for _, _, secrets in requests for token in secrets.values()))

    @cached_property
    def shared_health(self) -> Mapping[str, TomlValue]:
        """The settings that most health checks have."""
        tables = [_make_health_table(machine.server, self) for machine in self.machines]
        counts = Counter(map(str, tables))
        return max(tables, key=lambda table: counts[str(table)])

    @property
    def notes(self) -> tuple[str, ...]:
        """What the operator still has to do."""
        notes = [f"{name}: {note}" for name, _, balancer in self.balancers for note in balancer.notes]
        notes += [
            f"{server.name} has a loopback address ({server.address} on {name}): give its node one reachable from here"
            for name, _, balancer in self.balancers
            for server in balancer.servers
            if name in self.balancer_hosts and server.address in LOOPBACK_HOSTS
        ]
        notes += self._describe_conflicts()
        if self.replica_set:
            notes += self.replica_set[1].notes
            notes.append(
                "a replica set that requires a login can only be changed if [replica_set.operator] has a user for that"
            )
        if self.balancers and not self.probe_urls:
            notes.append("no probe is active: remove the `#` before the [[probes]] that this machine can reach")
        notes.append("failure domains are unknown: set `domain` of each node to its rack or data centre")
        return tuple(map(mask_query, notes))

    def _describe_conflicts(self) -> Iterator[str]:
        """Load balancers whose health checks are not the ones that are written."""
        checks = {(server.address, server.port): server.check for server in self.servers}
        for name, _, balancer in self.balancers:
            other = [s.name for s in balancer.servers if s.check.path and s.check != checks[s.address, s.port]]
            if other:
                yield f"{name} checks {join_names(other[:3])} differently from another load balancer: check `health`"


def render_template(template: InitTemplate) -> str:
    """The cluster file as TOML."""
    return "\n".join(_render_lines(template)) + "\n"


def _render_lines(template: InitTemplate) -> Iterator[str]:
    yield "# Written by `watchkeeper init`."
    yield "# `watchkeeper config check` validates this file, `watchkeeper config test` tests the connections."
    yield from _render_pairs({"name": template.name, "environment": template.environment})
    if template.replica_set:
        plugin, replica_set = template.replica_set
        yield "\n[replica_set]"
        yield from _render_pairs({"plugin": plugin, "uri": replica_set.uri})
        if replica_set.username:
            yield from _render_pairs({"username": replica_set.username})
            yield 'password = { env = "WK_MONGO_PASSWORD" }   # or { file = "…" } of mode 0600, or { keyring = "…" }'
        else:
            yield '# username = "watchkeeper"          # role clusterMonitor; only if the set requires a login'
            yield '# password = { env = "WK_MONGO_PASSWORD" }'
        setting = "write_probe = true" if template.write_probe else "# write_probe = true"
        yield f"{setting:<36}# tests writes: updates one small document in the database `watchkeeper`"
        yield "# [replica_set.operator]             # needed to change a set that requires a login"
        yield '# username = "watchkeeper-operator" # roles clusterMonitor, clusterManager, readWrite on `watchkeeper`'
        yield '# password = { env = "WK_MONGO_OPERATOR_PASSWORD" }'
    for name, plugin, balancer in template.balancers:
        yield "\n[[balancers]]"
        yield from _render_pairs({"name": name, "plugin": plugin, **balancer.settings})
    yield from _render_probes(template)
    if template.servers:
        yield "\n[health]"
        yield from _render_pairs(template.shared_health)
    if template.balancer_hosts:
        yield "\n[shell]"
        yield from _render_pairs({"plugin": template.shell_plugin})
    yield from _render_nodes(template)


def _render_nodes(template: InitTemplate) -> Iterator[str]:
    for name, host in template.balancer_hosts.items():
        yield "\n[[nodes]]"
        yield from _render_pairs({"name": name, "address": host.address, "roles": ("balancer",)})
        if host.shell_name != name:
            yield from _render_pairs({"ssh": host.shell_name})
    for node, roles, machine in _list_nodes(template):
        server = machine.server
        yield "\n[[nodes]]"
        yield from _render_pairs({"name": node, "address": server.address, "roles": roles})
        yield from _render_ports(machine)
        if roles == ("app",) and (overrides := _find_health_overrides(machine, template)):
            yield f"health = {{ {', '.join(_render_pairs(overrides))} }}"
        if template.balancer_hosts:
            yield '# ssh = ""                           # for a node without SSH'
        yield '# domain = "rack-a"                  # failure domain: rack or data centre'


def _render_ports(machine: Machine) -> Iterator[str]:
    server = machine.server
    if machine.all_ports:
        ports = ", ".join(str(port) for port in (server.port, *machine.other_ports) if port)
        yield f"# No `port`: changes apply to all pool entries with this address ({ports})."
        return
    if server.port is not None:
        yield f"port = {server.port}"
    if machine.other_ports:
        yield from _render_pairs({"also": [join_address(server.address, port) for port in machine.other_ports]})


def _render_probes(template: InitTemplate) -> Iterator[str]:
    """Guessed addresses are comments: one that does not work from this machine would be a false alarm."""
    for url in template.probe_urls:
        yield "\n[[probes]]"
        yield from _render_pairs({"url": url})
    proposals = dict.fromkeys(tuple(table.items()) for table in _propose_probes(template))
    if proposals:
        yield "\n# Probes request the addresses that clients use. Remove the `#` before those that this machine can"
        yield "# reach, then run `watchkeeper config test`. For https, `host` is the name in the certificate."
    taken = dict.fromkeys(template.probe_urls, 1)
    for table in map(dict, proposals):
        if _make_unique(table["url"], taken) != table["url"]:  # the URL is the default of the name
            table["name"] = _make_unique(table.get("host") or table.get("balancer", "site"), taken)
        yield "\n# [[probes]]"
        yield from (f"# {line}" for line in _render_pairs(table))


def _propose_probes(template: InitTemplate) -> Iterator[dict[str, str]]:
    owners = Counter(address for *_, config in template.balancers for address in {f.address for f in config.frontends})
    for name, _, balancer in template.balancers:
        remote = template.balancer_hosts.get(name)
        own_address = remote.address if remote else LOOPBACK_HOSTS[0]
        for frontend in balancer.frontends:
            if remote and frontend.address in LOOPBACK_HOSTS:
                continue
            address = own_address if frontend.address in WILDCARD_HOSTS else frontend.address
            table = {"url": f"{'https' if frontend.tls else 'http'}://{join_address(address, frontend.port)}/"}
            if address == own_address or owners[address] == 1:  # else it is a virtual address
                table["balancer"] = name
            yield table | ({"host": frontend.host} if frontend.host else {})
    if template.balancers and not (template.probe_urls or owners):
        yield {"url": "https://PUBLIC-NAME/"}


def _split_request(server: WrittenServer, template: InitTemplate) -> tuple[str, str, dict[str, str]]:
    """The plugin of a health check, its path without secrets, and these secrets by name."""
    path, secrets = split_query(template.health_path or server.check.path)
    for suffix, plugin in template.token_plugins.items():
        if secrets.keys() == {"token"} and path.partition("?")[0].rstrip("/").endswith(suffix):
            return plugin, path, {"token": unquote_plus(secrets["token"])}
    return "http", path, secrets


def _make_health_table(server: WrittenServer, template: InitTemplate) -> dict[str, TomlValue]:
    """The `[health]` table that does the same as a load balancer's check, without the port where it is the server's."""
    check = server.check
    plugin, path, secrets = _split_request(server, template)
    if not path:
        return {"plugin": "tcp", "port": check.port or server.port or DEFAULT_PORT}
    settings: dict[str, TomlValue] = {"plugin": plugin, "path": path}
    if check.tls:
        settings["scheme"] = "https"
    if check.host:
        settings["host"] = check.host
    default = {"env": "WK_HEALTH_TOKEN"}
    references = {name: template.token_references.get(token, default) for name, token in secrets.items()}
    if plugin != "http":
        return {**settings, "method": "GET", **references}
    if references:
        settings["secret_query"] = references
    if check.statuses:
        settings["expect_status"] = check.statuses
    if check.text:
        settings["expect"] = check.text
    return settings


def _find_health_overrides(machine: Machine, template: InitTemplate) -> dict[str, TomlValue]:
    """The `health` of a server whose check is not the shared one."""
    server = machine.server
    own, shared = _make_health_table(server, template), dict(template.shared_health)
    port: dict[str, TomlValue] = {}
    check_port = server.check.port or server.port
    if check_port and (machine.all_ports or check_port != server.port):
        port = {"port": check_port}
    if own["plugin"] != shared["plugin"] or shared.keys() - own.keys():
        return {**own, **port}
    if own["plugin"] == "tcp":
        return port
    return {**{key: value for key, value in own.items() if shared.get(key) != value}, **port}


def _list_nodes(template: InitTemplate) -> Iterator[tuple[str, tuple[str, ...], Machine]]:
    """Each host once: servers by their names in the load balancers, members by their host names."""
    taken = {name: 1 for name, _, _ in template.balancers}
    for machine in template.machines:
        yield _make_unique(machine.server.name, taken), ("app",), machine
    for member in template.replica_set[1].members if template.replica_set else ():
        yield _make_unique(member.name, taken), ("member",), Machine(member)


def _make_unique(name: str, taken: dict[str, int]) -> str:
    """The name, with a number if it is taken; `taken` has the last number of each name."""
    unique = name
    while unique in taken:
        taken[name] += 1
        unique = f"{name}-{taken[name]}"
    taken[unique] = 1
    return unique


def _render_pairs(table: Mapping[str, TomlValue]) -> Iterator[str]:
    for key, value in table.items():
        yield f"{_render_value(key) if '.' in key or not key.isascii() else key} = {_render_value(value)}"


def _render_value(value: TomlValue) -> str:
    """JSON strings, numbers and lists are valid in TOML."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_render_pairs(value))} }}"
    plain = value if isinstance(value, str | int) else list(value)
    return json.dumps(plain, ensure_ascii=False)
