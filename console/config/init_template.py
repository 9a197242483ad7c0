"""The contents of a first cluster file, from the configurations and hosts that were read."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any
from urllib.parse import unquote_plus

from msgspec.structs import replace

from console.base.secrets import Secret
from console.base.values.address import is_ip, join_address, normalize_host
from console.base.values.immutable import Immutable
from console.base.values.masking import mask_query, split_query_secrets
from console.base.values.text import join_names
from console.cluster.layout import NodeLine
from console.config.probe_urls import (
    REPEATED_CHECK_FIX,
    REPEATED_CHECK_PROBLEM,
    STATIC_FILE_PROBLEM,
    get_origin,
    repeats_health_check,
)
from console.ports.protocols.written import Inventory, WrittenBalancer, WrittenFrontend, WrittenServer, WrittenSet

LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")
WILDCARD_HOSTS = ("", "*", "0.0.0.0", "::")
SecretReference = Mapping[str, str]
"""Where a secret is stored."""
TomlValue = str | int | Sequence[str] | Sequence[int | str] | Mapping[str, Any]
DEFAULT_PORT = 80
"""The port of a server if no configuration has one."""
HTTPS_PORT = 443
UNTESTED_TLS_NOTE = (
    "health checks use TLS: add `ca_file` to [health] if the certificate is not signed by a public CA, "
    "or repeat with --discover, which tests the certificates"
)
NO_APPLICATION_NOTE = (
    "no known application was found, so the keys, settings and versions of the servers are not compared, "
    "and the application's logs and connection string are not read: "
    "add [application] with `directory`, `key_files`, `equal_files` and `version_file`"
)
UNREAD_APPLICATION_NOTE = (
    "the servers were not read: to compare their keys, settings and versions, repeat with --discover, "
    "or add [application]"
)
CONNECTION_CHECK_NOTE = (
    "the health check only connects, so a server that answers with errors passes it: repeat with --health-path PATH"
)


class Machine(Immutable):
    """One node, with one or more ports."""

    server: WrittenServer
    """Its entry in a load balancer: name and address, and the port and settings of its health check."""
    other_ports: tuple[int, ...] = ()
    is_identified_by_address_only: bool = False
    """Whether it is written without a port, because it has several and no other node has its address."""


def _group_servers(
    servers: Iterable[WrittenServer], has_own_check: Callable[[WrittenServer], bool]
) -> Iterator[Machine]:
    """Group the servers of the load balancers into nodes, one for each address.

    Two ports of an address in the same backend are two instances, which are told apart by name.
    """
    for on_host in _group_by(servers, lambda server: normalize_host(server.address)):
        if not _share_backend(on_host):
            yield _merge(on_host, has_own_check, all_ports=len(on_host) > 1)
            continue
        for group in _group_by(on_host, lambda server: server.name):
            yield from map(Machine, group) if _share_backend(group) else [_merge(group, has_own_check, all_ports=False)]


def _group_by(servers: Iterable[WrittenServer], key: Callable[[WrittenServer], str]) -> Iterable[list[WrittenServer]]:
    groups: defaultdict[str, list[WrittenServer]] = defaultdict(list)
    for server in servers:
        groups[key(server)].append(server)
    return groups.values()


def _share_backend(servers: Sequence[WrittenServer]) -> bool:
    backends = [backend for server in servers for backend in set(server.backends)]
    return len(backends) != len(set(backends))


def _merge(
    servers: Sequence[WrittenServer], has_own_check: Callable[[WrittenServer], bool], *, all_ports: bool
) -> Machine:
    """Make one node of several servers, with the health check that says most."""
    # Of the ports 80 with an HTTP check and 443 with a TCP check, 80 says more about the health of the server.
    checked = min(
        list(filter(has_own_check, servers)) or servers,
        key=lambda server: (not server.check.path, not (server.check.port or server.port), not server.check.tls),
    )
    others = tuple(server.port for server in servers if server.port and server.port != checked.port)
    return Machine(replace(checked, name=servers[0].name), others, all_ports)


class BalancerHost(Immutable, kw_only=True):
    """The other host on which a load balancer's configuration was read."""

    address: str
    ssh_destination: str
    """The name to pass to `Shells.on`."""


class Login(Immutable):
    """A user of the replica set."""

    username: str
    password: SecretReference | Secret


@dataclass(frozen=True, kw_only=True)
class InitTemplate:
    """The contents of a first cluster file."""

    name: str
    environment: str
    balancers: Sequence[tuple[str, str, WrittenBalancer]]
    """The name, the plugin and the configuration of each load balancer."""
    replica_set: tuple[str, WrittenSet] | None
    """The plugin of the replica set, and the members found at its address."""
    balancer_hosts: Mapping[str, BalancerHost] = field(default_factory=dict)
    """The hosts of the load balancers that were not read on this machine, by the name of the load balancer."""
    shell_plugin: str = ""
    health_path: str = ""
    """The path for all health checks. If it is empty, they use the path of a load balancer's check, or only connect."""
    plugin_by_health_path: Mapping[str, str] = field(default_factory=dict)
    """Plugins with a setting `token`, by the end of the path that they check."""
    reference_by_secret: Mapping[str, SecretReference] = field(default_factory=dict)
    """Where each of `secrets_in_health_paths`, and each typed secret, is stored."""
    probe_urls: Sequence[str] = ()
    """The URLs that the operator has given."""
    has_write_probe: bool = False
    shell_settings: Mapping[str, TomlValue] = field(default_factory=dict)
    inventories: Mapping[str, Inventory] = field(default_factory=dict)
    """What was found on the host of each node; empty without discovery."""
    virtual_address_probe_results: Sequence[tuple[Mapping[str, str], str]] = ()
    """The `[[probes]]` table for each virtual address, and why its test has failed (empty if it has passed)."""
    static_probe_urls: Sequence[str] = ()
    """The probes that only get a static file.

    They are active, because they still test the load balancers and their certificates.
    """
    logins: Mapping[str, Login] = field(default_factory=dict)
    """The users of the replica set, under the keys `monitor` and `operator`."""
    health_token: SecretReference | Secret | None = None
    failure_domains: Mapping[str, str] = field(default_factory=dict)
    chosen_backends: Sequence[str] = ()
    """The backends that the operator has given."""
    authorities: str = ""
    """The certificates in PEM format that may have signed those of the servers."""
    ca_file: str = ""
    """The path at which `authorities` will be stored."""
    tls_settings: Mapping[tuple[str, int], Mapping[str, TomlValue]] = field(default_factory=dict)
    """The TLS settings for the health check at each address and port whose certificate was tested."""
    pin_reasons: Mapping[str, str] = field(default_factory=dict)
    """Why each certificate is pinned, by fingerprint: a server that has it, and why no CA confirms it."""
    left_out_backends: Mapping[str, str] = field(default_factory=dict)
    """Why each of these backends was left out, by its name."""
    is_balancer_managed: bool = True
    """Whether the console manages the load balancers.

    If not, `balancers` has one entry, which stands for a load balancer that the console cannot log in to.
    """
    instructions: str = ""
    """What the operator must do on the hosts, in several lines."""

    @cached_property
    def nodes(self) -> tuple[NodeLine, ...]:
        hosts = self.balancer_hosts.items()
        balancers = [NodeLine(name=name, address=host.address, roles=("balancer",)) for name, host in hosts]
        others = [
            NodeLine(name=name, address=machine.server.address, roles=roles, port=machine.server.port)
            for name, roles, machine in list_nodes(self)
        ]
        return *balancers, *others

    @cached_property
    def node_settings(self) -> Mapping[str, Mapping[str, Any]]:
        """The settings of each node: its port, its name for SSH, and what was found on its host."""
        settings: dict[str, dict[str, Any]] = {node.name: {} for node in self.nodes}
        for name, host in self.balancer_hosts.items():
            if host.ssh_destination != name:
                settings[name]["ssh"] = host.ssh_destination
        for name, _, machine in list_nodes(self):
            if has_derived_name(name, machine.server) and name not in self.inventories:
                settings[name]["ssh"] = machine.server.address
            if machine.server.port is not None and not machine.is_identified_by_address_only:
                settings[name]["port"] = machine.server.port
        for name, found in self.inventories.items():
            settings[name].update(found.settings)
            if found.failover_settings and (addresses := list(found.virtual_addresses) or self.virtual_addresses):
                settings[name]["failover"] = {**found.failover_settings, "addresses": addresses}
        for name, _, machine in list_nodes(self):
            if machine.other_ports and not machine.is_identified_by_address_only:
                others = [join_address(machine.server.address, port) for port in machine.other_ports]
                settings[name]["also"] = [*settings[name].get("also", ()), *others]
        return settings

    @property
    def virtual_addresses(self) -> list[str]:
        return sorted({address for found in self.inventories.values() for address in found.virtual_addresses})

    @property
    def application_settings(self) -> Mapping[str, Any]:
        """The `[application]` table; empty if no known application was found."""
        settings = next(
            (each.application_settings for each in self.inventories.values() if each.application_settings), {}
        )
        task_servers = [name for name, found in self.inventories.items() if found.runs_background_tasks]
        return {**settings, "task_servers": task_servers} if settings and task_servers else settings

    @property
    def uses_authorities(self) -> bool:
        probes = (table for table, _ in self.virtual_address_probe_results)
        return any("ca_file" in table for table in (*self.health_tables, *probes))

    @property
    def is_health_token_missing(self) -> bool:
        """Whether an application with its own health plugin was found, but no token for it."""
        applications = {found.health_plugin for found in self.inventories.values()} - {""}
        return bool(applications) and str(self.shared_health_check["plugin"]) not in applications

    def get_secret_reference(self, secret: SecretReference | Secret) -> SecretReference:
        """Where a secret is stored; empty until a typed one has been stored."""
        return self.reference_by_secret.get(secret.reveal(), {}) if isinstance(secret, Secret) else secret

    @cached_property
    def servers(self) -> tuple[WrittenServer, ...]:
        """Every application server of all load balancers, once."""
        servers: dict[tuple[str, int | None], WrittenServer] = {}
        for _, _, balancer in self.balancers:
            for server in balancer.servers:
                check = replace(server.check, path=server.check.path or balancer.health_path)
                if not check.path and (check.port or server.port) == HTTPS_PORT:  # TLS passes through
                    check = replace(check, tls=True)
                known = servers.setdefault((server.address, server.port), replace(server, check=check))
                if check.path and not known.check.path:
                    known = replace(known, check=check)
                servers[server.address, server.port] = replace(known, backends=(*known.backends, *server.backends))
        return tuple(servers.values())

    @cached_property
    def servers_by_backend(self) -> Mapping[str, Sequence[WrittenServer]]:
        backends = defaultdict[str, list[WrittenServer]](list)
        for server in self.servers:
            for name in dict.fromkeys(server.backends):
                backends[name].append(server)
        return dict(backends)

    def has_own_check(self, server: WrittenServer) -> bool:
        """Whether its load balancer checks the path of a known application."""
        return server.check.path.partition("?")[0].rstrip("/").endswith(tuple(self.plugin_by_health_path))

    def has_given_probe(self, url: str) -> bool:
        """Whether the operator has given a URL with this scheme, host and port."""
        return get_origin(url) in map(get_origin, self.probe_urls)

    @cached_property
    def machines(self) -> tuple[Machine, ...]:
        """The nodes of the application servers."""
        return tuple(_group_servers(self.servers, self.has_own_check))

    @property
    def secrets_in_health_paths(self) -> tuple[str, ...]:
        """The secrets in the paths of the health checks, each once."""
        requests = (_split_request(machine.server, self) for machine in self.machines)
        return tuple(dict.fromkeys(token for _, _, secrets in requests for token in secrets.values()))

    @cached_property
    def health_tables(self) -> Sequence[Mapping[str, TomlValue]]:
        """The complete settings for the health check of each of `machines`."""
        return [_make_health_table(machine.server, self) for machine in self.machines]

    @cached_property
    def shared_health_check(self) -> Mapping[str, TomlValue]:
        """The settings that most health checks have."""
        counts = Counter(map(str, self.health_tables))
        return max(self.health_tables, key=lambda table: counts[str(table)])

    @property
    def notes(self) -> tuple[str, ...]:
        """What the operator still has to do."""
        has_own_check = self.servers and "token" in self.shared_health_check
        notes = [
            f"{name}: {note}"
            for name, _, balancer in self.balancers
            for note in balancer.notes
            if not (has_own_check and note in balancer.check_notes)
        ]
        notes += [
            f"left out the backend {name}, because {reason}; to choose the backends, repeat with --backend NAME"
            for name, reason in self.left_out_backends.items()
        ]
        notes += self._describe_tls()
        notes += [f"{name}: {note}" for name, found in self.inventories.items() for note in found.notes]
        notes += [
            f"the probe {table['url']} is not active: {reason}"
            for table, reason in self.virtual_address_probe_results
            if reason
        ]
        notes += self._describe_uncompared_servers()
        if not any(found.health_plugin for found in self.inventories.values()):
            notes += self._describe_repeated_checks()
            notes += [f"the probe {url} {STATIC_FILE_PROBLEM}: {REPEATED_CHECK_FIX}" for url in self.static_probe_urls]
        if self.is_health_token_missing:
            notes.append("the application's own health check needs its token: repeat with --health-token FILE")
        elif self.servers and "path" not in self.shared_health_check:
            notes.append(CONNECTION_CHECK_NOTE)
        notes += [
            f"{server.name} has a loopback address ({server.address} on {name}): give its node one reachable from here"
            for name, _, balancer in self.balancers
            for server in balancer.servers
            if name in self.balancer_hosts and server.address in LOOPBACK_HOSTS
            if len(self.balancers) > 1 or not self.shell_settings.get("tunnel")
        ]
        notes += self._describe_conflicts()
        if self.replica_set:
            notes += self.replica_set[1].notes
        if self.balancers and not self.probe_urls and all(reason for _, reason in self.virtual_address_probe_results):
            notes.append("no probe is active: remove the `#` before the [[probes]] that this machine can reach")
        return tuple(map(mask_query, notes))

    def _describe_uncompared_servers(self) -> Iterator[str]:
        """Yield a note for the servers whose application is not compared: `[application]` has one folder for all."""
        names = [node.name for node in self.nodes if "app" in node.roles]
        directory = self.application_settings.get("directory")
        if names and not directory:
            yield NO_APPLICATION_NOTE if self.inventories else UNREAD_APPLICATION_NOTE
            return
        for name in names:
            found = self.inventories.get(name, Inventory())
            own = found.application_settings.get("directory")
            if found.host_owns_node_address and own != directory:
                problem = f"the application is in {own}" if own else "the application was not found"
                yield (
                    f"{name}: {problem}, so its key, settings and version are not compared: "
                    f"move or link it to {directory} there"
                )

    def _describe_tls(self) -> Iterator[str]:
        tables = zip(self.machines, self.health_tables, strict=True)
        with_tls = [(get_check_address(machine.server), table) for machine, table in tables if "scheme" in table]
        if any(address not in self.tls_settings and "ca_file" not in table for address, table in with_tls):
            yield UNTESTED_TLS_NOTE
        if any("certificate_sha256" in table for _, table in with_tls):
            yield (
                "certificates of servers are pinned: when one is renewed, add its fingerprint to `certificate_sha256`; "
                "if a CA has signed them, repeat with --ca-file FILE instead"
            )

    def _describe_repeated_checks(self) -> Iterator[str]:
        paths = {_split_request(machine.server, self)[1] for machine in self.machines}
        found = (table["url"] for table, reason in self.virtual_address_probe_results if not reason)
        for url in (*self.probe_urls, *found):
            if repeats_health_check(url, paths):
                yield f"the probe {url} {REPEATED_CHECK_PROBLEM}: {REPEATED_CHECK_FIX}"

    def _describe_conflicts(self) -> Iterator[str]:
        """Yield a note for each load balancer whose health checks differ from those that are written to the file."""
        checks = {(server.address, server.port): server.check for server in self.servers}
        for name, _, balancer in self.balancers:
            other = [s.name for s in balancer.servers if s.check.path and s.check != checks[s.address, s.port]]
            if other:
                yield f"{name} checks {join_names(other[:3])} differently from another load balancer: check `health`"


def _split_request(server: WrittenServer, template: InitTemplate) -> tuple[str, str, dict[str, str]]:
    """The plugin of a health check, its path without secrets, and these secrets by name."""
    path, secrets = split_query_secrets(template.health_path or server.check.path)
    for suffix, plugin in template.plugin_by_health_path.items():
        is_its_path = path.partition("?")[0].rstrip("/").endswith(suffix)
        if template.health_token:
            return plugin, path if is_its_path else suffix, {}
        if is_its_path and server.check.body_token:
            return plugin, path, {"token": server.check.body_token}
        if is_its_path and secrets.keys() == {"token"}:
            return plugin, path, {"token": unquote_plus(secrets["token"])}
    return "http", path, secrets


def list_frontends_of_backends(balancer: WrittenBalancer) -> tuple[WrittenFrontend, ...]:
    """Return the frontends at which a request for `/` reaches a managed backend; all if the plugin does not know."""
    if not (balancer.backends_setting and balancer.frontends_by_backend):
        return balancer.frontends
    backends = balancer.settings[balancer.backends_setting]
    return tuple(dict.fromkeys(each for name in backends for each in balancer.frontends_by_backend.get(name, ())))


def get_check_address(server: WrittenServer) -> tuple[str, int]:
    return server.address, server.check.port or server.port or (HTTPS_PORT if server.check.tls else DEFAULT_PORT)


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
    if check.proxy_protocol:
        settings["proxy_protocol"] = check.proxy_protocol
    untested = {"ca_file": template.ca_file} if check.tls and template.authorities else {}
    settings |= template.tls_settings.get(get_check_address(server), untested)
    default = {"env": "WK_HEALTH_TOKEN"}
    references = {name: template.reference_by_secret.get(token, default) for name, token in secrets.items()}
    if template.health_token:
        return {**settings, "token": template.get_secret_reference(template.health_token)}
    if plugin != "http":
        return {**settings, **({} if check.body_token else {"method": "GET"}), **references}
    if references:
        settings["secret_query"] = references
    if check.statuses:
        settings["expect_status"] = check.statuses
    if check.text:
        settings["expect"] = check.text
    return settings


def find_health_overrides(machine: Machine, template: InitTemplate) -> dict[str, TomlValue]:
    """The `health` of a server whose check is not the shared one."""
    server = machine.server
    own = _make_health_table(server, template)
    shared = dict(template.shared_health_check)
    port: dict[str, TomlValue] = {}
    check_port = server.check.port or server.port
    if check_port and (machine.is_identified_by_address_only or check_port != server.port):
        port = {"port": check_port}
    if own["plugin"] != shared["plugin"] or shared.keys() - own.keys():
        return {**own, **port}
    if own["plugin"] == "tcp":
        return port
    return {**{key: value for key, value in own.items() if shared.get(key) != value}, **port}


def list_nodes(template: InitTemplate) -> Iterator[tuple[str, tuple[str, ...], Machine]]:
    """Yield the name, roles and machine of each server and member.

    Servers get their names from the load balancers, and members from their host names.
    """
    taken = {name: 1 for name, _, _ in template.balancers}
    members = [Machine(member) for member in template.replica_set[1].members] if template.replica_set else []
    servers = [machine.server for machine in (*template.machines, *members)]
    short_names = Counter(map(_shorten, {*taken, *(server.name for server in servers)}))
    for role, machines in (("app", template.machines), ("member", members)):
        counts = Counter(machine.server.name for machine in machines)
        for machine in machines:
            server = machine.server
            name = server.name
            if name == server.address:  # nobody has chosen this name
                name = _shorten(name) if short_names[_shorten(name)] == 1 else name
                name += f"-{server.port}" if counts[server.name] > 1 and server.port else ""
            yield make_unique_name(name, taken), (role,), machine


def list_named_servers(template: InitTemplate, role: str) -> list[WrittenServer]:
    """The application servers or the members, each with the name of its node."""
    return [replace(machine.server, name=name) for name, roles, machine in list_nodes(template) if role in roles]


def _shorten(host: str) -> str:
    return host if is_ip(host) else host.partition(".")[0]


def has_derived_name(name: str, server: WrittenServer) -> bool:
    """Whether the name of a node was made from its host name, so that `ssh NAME` may lead elsewhere."""
    return server.name == server.address != name


def make_unique_name(name: str, taken: dict[str, int]) -> str:
    """The name, with a number if it is taken; `taken` has the last number of each name."""
    unique = name
    while unique in taken:
        taken[name] += 1
        unique = f"{name}-{taken[name]}"
    taken[unique] = 1
    return unique
