"""Every port of one cluster, made from its file."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import cache, partial
from typing import Any, Protocol, Self
from urllib.parse import urlsplit

from msgspec import field

from console.base.secrets import Secret, resolve_secret
from console.base.system.tasks import CANCEL_INTERVAL_S, TaskOwner, run_together
from console.base.toml.decode import InvalidValueError, decode_table
from console.base.values.immutable import Immutable
from console.base.values.masking import find_query_secrets
from console.base.values.text import format_name_suggestion
from console.cluster.identity.shell_names import strip_jump_hosts
from console.cluster.views import HealthView
from console.config.clusterfile import ClusterFile, ClusterFileError, get_journal_copy_name, get_probe_name
from console.config.locations import is_lab_cluster_file
from console.ports.file_edits import announce_after_edit
from console.ports.flags import KeepsFlags
from console.ports.host_preparation import HostFiles, OpensFiles
from console.ports.interface import add_result_type_check
from console.ports.plugins import Context, PluginError, PluginLoader, find_bundled_dir
from console.ports.protocols import (
    BalancerPort,
    Closes,
    DescribesApplication,
    DiskPort,
    FailoverPort,
    HealthCheck,
    HostFacts,
    InstallationReader,
    JournalCopy,
    LogRequest,
    Permission,
    ReadsLogs,
    Refused,
    ReplicaSetPort,
    ServicePort,
    Shells,
    SizePort,
    TellsPermissions,
    Use,
)
from console.ports.protocols.commands import CommandPort
from console.ports.protocols.declaration import CAPABILITIES, UNSUPPORTED_REASON
from console.ports.sudo_passwords import get_sudo_passwords
from console.watch.instances.prober import Prober
from console.watch.instances.service_group import ServiceGroup
from console.watch.instances.url_check import resolve_url

CLOSE_TIMEOUT_S = 10.0
"""How long the plugins get to close. No bundled one needs more, even if its servers do not answer."""
URL_DEADLINE_S = 5.0


def make_command_port(context: Context | None = None, *, is_lab: bool = False) -> CommandPort:
    """Load the bundled plugin that runs commands. Without a context, it knows only the console's machine."""
    provider = PluginLoader((find_bundled_dir("plugins"),)).load("_commands", "commands")
    port: CommandPort = provider(context or Context(name="commands"), is_lab=is_lab)
    return port


class LogReader(ReadsLogs, Protocol):
    """Reads the logs of all nodes."""

    async def list_log_permissions(self, request: LogRequest) -> Sequence[Permission]:
        """Return what is needed to read the logs of a node. Never raises."""


def make_log_reader(context: Context | None = None, application_directory: str = "") -> LogReader:
    """Load the bundled reader of logs. Without a context, it reads only what the plugins of a node return."""
    provider = PluginLoader((find_bundled_dir("plugins"),)).load("_logs", "logs")
    reader: LogReader = provider(context or Context(name="logs"), application_directory)
    return reader


class PluginFactory:
    """Makes the plugins that the tables of a cluster file name. Each method raises ClusterFileError with the path."""

    def __init__(self, file: ClusterFile, shells: Shells | None = None) -> None:
        self._file = file
        self._shells = shells
        self._load = cache(file.plugins.load)
        self._addresses = {node.name: node.address for node in file.table.nodes}

    def make(self, port: str, table: Mapping[str, Any], key_path: str, name: str) -> Any:
        """The plugin of one table, with its settings decoded."""
        file = self._file
        settings = {key: value for key, value in table.items() if key not in ("plugin", "name")}
        file.secrets += map(Secret, find_query_secrets(settings))
        plugin = table.get("plugin")
        if not isinstance(plugin, str):
            raise ClusterFileError(f"{file.path}: {key_path}.plugin: expected the name of a plugin")
        try:
            provider = self._load(plugin, port)
        except PluginError as error:
            raise ClusterFileError(f"{file.path}: {key_path}.plugin: {error}") from None
        key = getattr(provider, "multi_value_setting", "")  # the setting of a service that can name several
        if isinstance(items := settings.get(key), list) and items:
            tables = {str(item): {**table, key: item} for item in items}
            return ServiceGroup({item: self.make(port, tables[item], key_path, name) for item in tables})
        context = self._make_context(port, name)
        try:
            instance = provider(decode_table(settings, provider.Settings, key_path, self._decode_secret), context)
            return add_result_type_check(instance, port, plugin)
        except InvalidValueError as error:
            raise ClusterFileError(f"{file.path}: {error}") from None
        except ValueError as error:
            raise ClusterFileError(f"{file.path}: {key_path}: {error}") from None

    def make_optional(self, port: str, table: Mapping[str, Any] | None, name: str = "") -> Any:
        """The plugin of the table that has the name of its port; None without that table."""
        return self.make(port, table, f"$.{port}", name or port) if table else None

    def make_for_nodes(self, port: str) -> dict[str, Any]:
        """Return the plugin of each node that has a table for this port, by the name of the node."""
        cluster = self._file.table
        plugins = {}
        for index, node in enumerate(cluster.nodes):
            if table := getattr(node, port):
                if port == "health" and "plugin" not in table:  # with another plugin, it shares nothing
                    table = {**(cluster.health or {}), **table}
                plugins[node.name] = self.make(port, table, cluster.roles.locate_setting(node, index, port), node.name)
        return plugins

    def make_balancers(self) -> dict[str, Any]:
        tables = self._file.table.balancers
        balancers = {}
        for index, table in enumerate(tables):
            key_path = f"$.balancers[{index}]"
            balancers[table["name"]] = self.make("balancer", table, key_path, table["name"])
            if len(tables) > 1 and isinstance(balancers[table["name"]], KeepsFlags):
                problem = "a flag acts on all load balancers that check the server: keep only this [[balancers]] table"
                raise ClusterFileError(f"{self._file.path}: {key_path}: {problem}")
        return balancers

    def make_installation_readers(self, health: object) -> dict[str, Any]:
        cluster = self._file.table
        application = self.describe_application(health)
        if not cluster.application and not (application and self._shells):
            return {}
        table = {"plugin": "linux", **application}
        names = (node.name for node in cluster.nodes if "app" in node.roles and node.ssh != "")
        return {name: self.make("application", table, "$.application", name) for name in names}

    def describe_application(self, health: object) -> dict[str, Any]:
        """The settings of `[application]`, with the defaults of the plugin for the health checks."""
        defaults = health.get_application_defaults() if isinstance(health, DescribesApplication) else {}
        return {**defaults, **(self._file.table.application or {})}

    def make_prober(self, index: int) -> Prober:
        table = {"plugin": "probe", **self._file.table.probes[index]}
        name = get_probe_name(table)
        balancer = table.pop("balancer", "")
        return Prober(name, balancer, self.make("probe", table, f"$.probes[{index}]", name))

    def make_log_reader(self, health: object) -> LogReader:
        application = self.describe_application(health)
        return make_log_reader(self._make_context("logs", "logs"), str(application.get("directory", "")))

    def make_command_port(self) -> CommandPort:
        context = self._make_context("commands", "commands")
        return make_command_port(context, is_lab=is_lab_cluster_file(self._file.path))

    async def request_url(self, url: str, node: str, expectations: Mapping[str, Any]) -> HealthView:
        """The answer to one request of a runbook, as a health check judges it. Raises Refused."""
        try:
            address, port, settings = resolve_url(self._file, url, node, _list_virtual_addresses(self._file))
            table = {"plugin": "http", "deadline_s": URL_DEADLINE_S, **settings, **expectations}
            check: HealthCheck = self.make("health", table, "$.url", node)
        except (ClusterFileError, ValueError) as error:
            raise Refused(str(error).rpartition("$.url: ")[2]) from None
        return await check.look(node, address, port)

    def _make_context(self, port: str, name: str) -> Context:
        file = self._file
        hosts = file.shell_hosts_by_node if self._shells or port == "shell" else {}
        return Context(
            name=name,
            shells=self._shells,
            nodes=self._addresses,
            lines=file.layout.nodes,
            hosts=hosts,
            sudo_passwords=get_sudo_passwords(file.path) if port == "shell" else None,
            virtual_addresses=_list_virtual_addresses(file) if port == "shell" else (),
            site_names=tuple(filter(None, map(_find_site_name, file.table.probes))),
        )

    def _decode_secret(self, kind: type, value: object) -> Secret:
        if kind is not Secret:
            raise NotImplementedError(f"no rule to decode {kind}")
        secret = resolve_secret(value, self._file.typed_secrets)
        self._file.secrets.append(secret)
        return secret


async def _refuse_url(url: str, node: str, expectations: Mapping[str, Any]) -> HealthView:
    raise Refused("there is no cluster file")


class PluginInstances(Immutable, kw_only=True):
    """The plugins of one cluster, one object for each table of the cluster file."""

    balancers: Mapping[str, BalancerPort]
    replica_set: ReplicaSetPort | None = None
    health: HealthCheck | None = None
    health_overrides: Mapping[str, HealthCheck] = field(default_factory=dict)
    """The health checks of the application servers that have their own, by node."""
    shells: Shells | None = None
    host_facts: HostFacts | None = None
    shell_name_by_node: Mapping[str, str]
    """The shell name of each node that has a shell."""
    services: Mapping[str, ServicePort] = field(default_factory=dict)
    """The plugin of each node's service; nodes whose service is not declared are missing."""
    size_plugins: Mapping[str, SizePort] = field(default_factory=dict)
    disk_plugins: Mapping[str, DiskPort] = field(default_factory=dict)
    failover_plugins: Mapping[str, FailoverPort] = field(default_factory=dict)
    installation_readers: Mapping[str, InstallationReader] = field(default_factory=dict)
    """The readers of the application servers whose files are compared, by node."""
    has_key_files: bool = False
    """Whether the application has an encryption key, which must be the same on all servers."""
    after_edit: tuple[str, ...] = ()
    """The command that the site runs on a host after an edit."""
    journal_copies: Mapping[str, JournalCopy] = field(default_factory=dict)
    """The copies of the journal, by name."""
    probers: tuple[Prober, ...] = ()
    member_nodes: tuple[str, ...] = ()
    get_log_reader: Callable[[], LogReader] = make_log_reader
    get_command_port: Callable[[], CommandPort] = make_command_port
    request_url: Callable[[str, str, Mapping[str, Any]], Awaitable[HealthView]] = _refuse_url
    changed_lines: dict[tuple[str | None, str], tuple[str, ...]] = field(default_factory=dict)
    """The masked difference of each file that a runbook would copy, by the marks of its two versions."""

    @classmethod
    def from_file(cls, file: ClusterFile, first: PluginInstances | None = None) -> PluginInstances:
        """Make every plugin that the file names; connects to nothing yet. Raises ClusterFileError.

        `first` is the result of `make_first_plugins`, if the caller has it already.
        """
        table = file.table
        first = first or make_first_plugins(file)
        shells = first.shells
        factory = PluginFactory(file, shells)
        health = factory.make_optional("health", table.health)
        copies = {get_journal_copy_name(copy): copy for copy in table.journal}
        return cls(
            balancers=first.balancers,
            replica_set=factory.make_optional("replica_set", table.replica_set, table.name),
            health=health,
            installation_readers=factory.make_installation_readers(health),
            has_key_files=bool(factory.describe_application(health).get("key_files")),
            after_edit=table.safety.after_edit,
            health_overrides=factory.make_for_nodes("health"),
            shells=shells,
            host_facts=factory.make_optional("facts", table.facts or ({"plugin": "linux"} if table.shell else None)),
            services=factory.make_for_nodes("service"),
            size_plugins=factory.make_for_nodes("size"),
            disk_plugins=factory.make_for_nodes("disk"),
            failover_plugins=factory.make_for_nodes("failover"),
            shell_name_by_node=file.shell_hosts_by_node,
            get_log_reader=cache(partial(factory.make_log_reader, health)),
            get_command_port=cache(factory.make_command_port),
            request_url=factory.request_url,
            member_nodes=tuple(node.name for node in file.layout.role("member")),
            probers=tuple(map(factory.make_prober, range(len(table.probes)))),
            journal_copies={
                name: factory.make("journal", copy, f"$.journal[{index}]", name)
                for index, (name, copy) in enumerate(copies.items())
            },
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def get_balancer(self, name: str) -> BalancerPort:
        """Return the plugin of a load balancer. Raises Refused, with a suggestion, for an unknown name."""
        if name in self.balancers:
            return self.balancers[name]
        known = ", ".join(self.balancers) or "none"
        raise Refused(
            f"there is no load balancer '{name}'; {format_name_suggestion(name, self.balancers)}there are: {known}"
        )

    def require_capability[ProtocolT](self, protocol: type[ProtocolT], balancer: str = "") -> ProtocolT:
        """The plugin of a load balancer, or else of the replica set. Raises Refused if it lacks this capability."""
        port = self.get_balancer(balancer) if balancer else self.replica_set
        if not isinstance(port, protocol):
            target = balancer or "the replica set"
            raise Refused(f"Cannot {CAPABILITIES[protocol].action_description} on {target}: {UNSUPPORTED_REASON}")
        return port

    def get_health_check(self, node: str) -> HealthCheck | None:
        """The health check of an application server; None if the cluster file has none."""
        return self.health_overrides.get(node, self.health)

    def get_service(self, node: str) -> ServicePort:
        """The plugin that starts and stops that node's service. Raises Refused with the setting to add."""
        return _get_node_plugin(self.services, node, "service")

    def list_services[ProtocolT](self, node: str, protocol: type[ProtocolT]) -> list[ProtocolT]:
        """Return those of the node's services that have this capability."""
        service = self.services.get(node)
        members = service.members if isinstance(service, ServiceGroup) else [service]
        return [member for member in members if isinstance(member, protocol)]

    def open_files(self, node: str) -> HostFiles:
        """The files on that node's host, as root. Raises Refused."""
        shells: object = self.shells
        if not isinstance(shells, OpensFiles) or node not in self.shell_name_by_node:
            raise Refused(f"the cluster file has no shell that can place files on {node}")
        return shells.open_files(self.shell_name_by_node[node])

    def get_size_plugin(self, node: str) -> SizePort:
        """The plugin that resizes that node. Raises Refused with the setting to add."""
        return _get_node_plugin(self.size_plugins, node, "size")

    def get_disk_plugin(self, node: str) -> DiskPort:
        """The plugin that enlarges that node's disk. Raises Refused with the setting to add."""
        return _get_node_plugin(self.disk_plugins, node, "disk")

    def get_failover_plugin(self, node: str) -> FailoverPort:
        """The plugin for that node's virtual addresses. Raises Refused with the setting to add."""
        return _get_node_plugin(self.failover_plugins, node, "failover")

    async def list_permissions(self, use: Use) -> list[Permission]:
        """The permissions that all plugins need."""
        ports = (port for port in self._list_ports() if isinstance(port, TellsPermissions))
        with announce_after_edit(self.after_edit):
            answers = await run_together(*(port.permissions(use) for port in ports))
        permissions = [permission for answer in answers for permission in answer]
        answered_hosts = {permission.host for permission in permissions if permission.text}
        silent_hosts = {permission.host for permission in permissions if permission.problem} - answered_hosts
        return permissions + await self._list_log_permissions(silent_hosts)

    async def _list_log_permissions(self, silent_hosts: set[str]) -> list[Permission]:
        """Return the permissions for reading logs.

        They are asked for last, because the search for logs has a short deadline, and SSH has few sessions for each
        host.
        """
        shells = {} if isinstance(self.host_facts, ReadsLogs) else self.shell_name_by_node
        nodes = (node for node, shell in shells.items() if strip_jump_hosts(shell) not in silent_hosts)
        requests = (LogRequest(node=node, period_s=0, replica_set=self.replica_set) for node in nodes)
        answers = await run_together(*(self.get_log_reader().list_log_permissions(request) for request in requests))
        return [permission for answer in answers for permission in answer]

    async def close(self) -> None:
        """Close every connection; a plugin that hangs or fails does not stop the others, or the end of the program."""
        probes = (prober.port for prober in self.probers)
        await _close(*self._list_ports(), *self.health_overrides.values(), *probes, self.health)
        await _close(self.shells)  # last, because the others use them

    def _list_ports(self) -> list[object]:
        """The plugins that may need permissions."""
        groups = (
            self.balancers,
            self.services,
            self.size_plugins,
            self.disk_plugins,
            self.failover_plugins,
            self.installation_readers,
            self.journal_copies,
        )
        return [self.replica_set, *(port for group in groups for port in group.values())]


def make_first_plugins(file: ClusterFile) -> PluginInstances:
    """Make only the load balancers, and the shells that they use. Raises ClusterFileError."""
    shells = PluginFactory(file).make_optional("shell", file.table.shell)
    balancers = PluginFactory(file, shells).make_balancers()
    return PluginInstances(balancers=balancers, shells=shells, shell_name_by_node=file.shell_hosts_by_node)


def _get_node_plugin[ProtocolT](plugins: Mapping[str, ProtocolT], node: str, key: str) -> ProtocolT:
    if node not in plugins:
        raise Refused(f"{node} has no `{key}` in the cluster file: add it to its [[nodes]] table")
    return plugins[node]


async def _close(*ports: object) -> None:
    owner = TaskOwner()
    if tasks := [owner.start("closing a plugin", port.close()) for port in ports if isinstance(port, Closes)]:
        _, pending = await asyncio.wait(tasks, timeout=CLOSE_TIMEOUT_S)
        for task in pending:
            task.cancel()
        if pending:
            await asyncio.wait(pending, timeout=CANCEL_INTERVAL_S)  # not longer: a plugin may never end


def _find_site_name(probe: Mapping[str, Any]) -> str:
    """Return the host name that a probe asks for; empty for an invalid URL, which the plugin of the probe reports."""
    try:
        return urlsplit(f"//{probe['host']}" if probe.get("host") else str(probe.get("url"))).hostname or ""
    except ValueError:
        return ""


def _list_virtual_addresses(file: ClusterFile) -> tuple[str, ...]:
    """Return the virtual addresses in the cluster file. The plugin of each table reports an invalid value."""
    values = ((node.failover or {}).get("addresses") for node in file.table.nodes)
    return tuple(str(address) for value in values if isinstance(value, list) for address in value)
