"""Reads and validates the cluster file; errors name the path into it and what was expected."""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from functools import cached_property
from pathlib import Path
from typing import Annotated, Any

import msgspec
from msgspec.structs import replace

from console.base.secrets import Secret, find_secret_references, get_typed_secrets
from console.base.system.error import OperatorError
from console.base.system.files import describe_world_writable_risk, read_limited
from console.base.toml.decode import InvalidValueError, decode_table
from console.base.toml.textfile import TextError, decode_text, parse_toml
from console.base.values.address import normalize_host
from console.base.values.text import sanitize
from console.cluster.identity.shared_machines import assign_machines
from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.config.tables import NodeTable, RecordingTable, RolesTable
from console.ports.plugins import PluginLoader
lazy from console.cluster.findings.accepted_risks import find_code_problem

MAX_FILE_BYTES = 4 * 2**20
"""The largest cluster file: enough for 5,000 nodes with 800 bytes each."""

MAX_NAME_LENGTH = 253
"""The longest name of a cluster, node or load balancer: the same limit as for a host name."""


class ClusterFileError(OperatorError):
    """The cluster file cannot be used; the message is one sentence with the path into the file and the fix."""


class WatchTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The `[watch]` table: how often each tier is read, in seconds."""

    health_s: float = 2.0
    balancers_s: float = 1.0
    hosts_s: float = 10.0
    services_s: float = 30.0
    """The interval for services and sizes of nodes. They are read every second while an action changes the node."""
    lease_s: float = 1.0
    probes_s: Annotated[float, msgspec.Meta(ge=1)] = 2.0
    stale_after_s: float = 10.0


class SafetyTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The `[safety]` table: protection against conflicting changes."""

    lease: bool = True
    """Whether a lease is kept in the replica set. Without it, consoles on other machines are not excluded."""
    lease_ttl_s: Annotated[float, msgspec.Meta(ge=2, le=600)] = 60.0
    """How long the lease stays after a console has died; it is renewed after a quarter of that time."""
    block_s: Annotated[float, msgspec.Meta(ge=0, le=86400)] = 300.0
    """How long after a step-down or a reconfiguration another one needs a confirmation."""
    persist: bool = True
    """Whether plans write the configuration of the load balancers.

    False means that a tool owns it, so no plan writes it, or asks for a confirmation because it is not written.
    """
    after_edit: tuple[str, ...] = ()
    """A command that runs on a host after a file was edited there; the reason of the change is its last argument."""


class ClusterTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The whole file; the tables of plugins are decoded by their plugins."""

    name: str
    environment: str = ""
    theme: str = ""
    """The console's theme for this cluster; overrides the remembered one."""
    replica_set: dict[str, Any] | None = None
    health: dict[str, Any] | None = None
    application: dict[str, Any] | None = None
    """What must be equal on all application servers."""
    shell: dict[str, Any] | None = None
    facts: dict[str, Any] | None = None
    balancers: list[dict[str, Any]] = msgspec.field(default_factory=list)
    roles: RolesTable = msgspec.field(default_factory=RolesTable)
    nodes: list[NodeTable] = msgspec.field(default_factory=list)
    journal: list[dict[str, Any]] = msgspec.field(default_factory=list)
    """Where the journal is copied to."""
    probes: list[dict[str, Any]] = msgspec.field(default_factory=list)
    """The addresses that clients use."""
    watch: WatchTable = msgspec.field(default_factory=WatchTable)
    safety: SafetyTable = msgspec.field(default_factory=SafetyTable)
    recording: RecordingTable = msgspec.field(default_factory=RecordingTable)
    accepted_risks: list[AcceptedRiskTable] = msgspec.field(default_factory=list)

    @property
    def duplicate_servers(self) -> dict[str, str]:
        """Application servers whose health checks test the same server, each with the name of another one."""
        groups: defaultdict[tuple[object, ...], list[str]] = defaultdict(list)
        for node in self.nodes:
            own = node.health or {}
            port = own.get("port") or node.port or (self.health or {}).get("port")
            if "app" in node.roles and (port or own or self.health):
                groups[normalize_host(node.address), node.port or port, str({**own, "port": port})].append(node.name)
        return {
            name: next(other for other in names if other != name)
            for names in groups.values()
            if len(names) > 1
            for name in names
        }


class ClusterFile:
    """A valid cluster file, from which layout and plugins are made."""

    def __init__(self, table: ClusterTable, path: Path, plugins: PluginLoader) -> None:
        self.table = table
        self.path = path
        self.secrets: list[Secret] = []
        """Every secret that a plugin was given; the journal must not contain them."""
        self.typed_secrets = get_typed_secrets(path)
        self.plugins = plugins
        self.text = ""
        self._is_stored = False

    @classmethod
    def read(cls, path: Path, plugins: PluginLoader) -> ClusterFile:
        """Read and validate everything that can be validated without connecting. Raises ClusterFileError."""
        try:
            if insecure := describe_world_writable_risk(path):
                raise ClusterFileError(f"{path} names commands to execute, but {insecure}")
            text = decode_text(read_limited(path, MAX_FILE_BYTES))
        except OSError as error:
            raise ClusterFileError(f"cluster file {path} cannot be read: {error.strerror}") from None
        except ValueError as error:
            raise ClusterFileError(f"{path}: {error}") from None
        file = cls.decode(text, path, plugins)
        file._is_stored = path.is_file()  # a pipe cannot be read again
        return file

    def has_changed(self) -> bool:
        """Whether the text of the file has changed since it was read.

        A file that is missing for a moment is unchanged.
        """
        try:
            return self._is_stored and decode_text(read_limited(self.path, MAX_FILE_BYTES)) != self.text
        except OSError:
            return False
        except ValueError:
            return True

    @classmethod
    def decode(cls, text: str, path: Path, plugins: PluginLoader) -> ClusterFile:
        """Validate the text of a cluster file. Raises ClusterFileError."""
        try:
            raw = parse_toml(text)
            if not str(raw.get("name", "x")).strip():
                raw["name"] = path.stem  # unsafe changes are confirmed with the name
            table = decode_table(raw, ClusterTable, "$")
            _check_length("$.name", table.name)
            for index, node in enumerate(table.nodes):
                table.roles.apply(node, raw["nodes"][index], f"$.nodes[{index}]")
            _require_unique("$.nodes", [node.name for node in table.nodes])
            _require_unique("$.balancers", [str(balancer.get("name", "")) for balancer in table.balancers])
            _check_probes(table)
            _check_failover(table)
            check_accepted_risks(table.accepted_risks)
            _require_unique("$.journal", [get_journal_copy_name(copy) for copy in table.journal], required_key="plugin")
        except (TextError, InvalidValueError) as error:
            raise ClusterFileError(f"{path}: {error}") from None
        file = cls(table, path, plugins)
        file.text = text
        return file

    def has_shell(self, node: NodeTable) -> bool:
        """Whether there is a `[shell]` table, and the node is not excluded with `ssh = \"\"`."""
        return self.table.shell is not None and node.ssh != ""

    @cached_property
    def layout(self) -> Layout:
        """The configured nodes and load balancers, in text that is safe to show."""
        duplicates = self.table.duplicate_servers
        failovers = {node.name: str(node.failover.get("plugin")) for node in self.table.nodes if node.failover}
        layout = Layout(
            cluster=self.table.name,
            environment=self.table.environment,
            nodes=tuple(
                NodeLine(
                    name=node.name,
                    address=node.address,
                    domain=node.domain,
                    roles=tuple(node.roles),
                    port=node.port,
                    own_check_port="port" in (node.health or {}),
                    shell=self.has_shell(node),
                    service=bool(node.service),
                    service_units=_list_units(node),
                    size=bool(node.size),
                    disk=bool(node.disk),
                    config_path=node.config_path,
                    data_path=node.data_path,
                    log_path=node.log_path,
                    log_files=tuple(node.log_files),
                    spare=node.spare,
                    also=tuple(node.also),
                    twin=duplicates.get(node.name, ""),
                )
                for node in self.table.nodes
            ),
            balancers=tuple(
                BalancerLine(
                    name=str(b.get("name", "")),
                    plugin=str(b.get("plugin", "")),
                    failover=failovers.get(str(b.get("name")), ""),
                )
                for b in self.table.balancers
            ),
            stale_after_s=self.table.watch.stale_after_s,
            persists_changes=self.table.safety.persist,
        )
        return sanitize(replace(layout, nodes=assign_machines(layout.nodes, self.shell_hosts_by_node)))

    @property
    def asks_sudo_password(self) -> bool:
        return (self.table.shell or {}).get("ask_sudo_password") is True

    @cached_property
    def questions_by_key(self) -> dict[str, str]:
        """The question of each secret `{ ask = … }`, by its path in the file."""
        if not re.search(r"\bask\b", self.text):  # the search through a large file would delay the start
            return {}
        references = find_secret_references(msgspec.to_builtins(self.table), "$")
        return {key: text for key, reference in references if isinstance(text := reference.get("ask"), str)}

    @property
    def unanswered_questions(self) -> list[str]:
        """The questions for secrets that the operator has not answered yet, each once."""
        questions = dict.fromkeys(self.questions_by_key.values())
        return [question for question in questions if question not in self.typed_secrets]

    @cached_property
    def shell_hosts_by_node(self) -> dict[str, str]:
        """The shell name of each node that has a shell."""
        return {node.name: node.ssh or node.name for node in self.table.nodes if self.has_shell(node)}


def get_journal_copy_name(copy: Mapping[str, Any]) -> str:
    """The name of a `[[journal]]` table, or else that of its plugin."""
    return str(copy.get("name") or copy.get("plugin", ""))


def get_probe_name(probe: Mapping[str, Any]) -> str:
    """Return the name of a probe, or else its URL without the parts that may be secret."""
    return str(probe.get("name") or re.sub(r"(?<=//)[^/]*@|[?#].*", "", str(probe.get("url", ""))))


def _check_probes(table: ClusterTable) -> None:
    balancers = [str(balancer["name"]) for balancer in table.balancers]
    for index, probe in enumerate(table.probes):
        if (balancer := probe.get("balancer", "")) not in ("", *balancers):
            known = ", ".join(balancers) or "none"
            raise InvalidValueError(f"$.probes[{index}].balancer", f"no load balancer '{balancer}'; there are: {known}")
    _require_unique("$.probes", [get_probe_name(probe) for probe in table.probes], required_key="url")


def _check_failover(table: ClusterTable) -> None:
    balancers = [balancer["name"] for balancer in table.balancers]
    for index, node in enumerate(table.nodes):
        if node.failover and (node.name not in balancers or "balancer" not in node.roles):
            problem = f"{node.name} needs the role balancer, and a [[balancers]] table with the same name"
            raise InvalidValueError(table.roles.locate_setting(node, index, "failover"), problem)


def _check_length(key_path: str, name: str) -> None:
    if len(name) > MAX_NAME_LENGTH:
        raise InvalidValueError(key_path, f"expected at most {MAX_NAME_LENGTH} characters, got {len(name)}")


def _require_unique(key_path: str, names: list[str], required_key: str = "name") -> None:
    """Raise InvalidValueError if a name is missing or repeated. `required_key` is the key that a missing one needs."""
    first_index: dict[str, int] = {}
    for index, name in enumerate(names):
        if not name:
            raise InvalidValueError(f"{key_path}[{index}].{required_key}", "missing; it is required")
        if required_key == "name":
            _check_length(f"{key_path}[{index}].name", name)
        if first_index.setdefault(name, index) != index:
            first = f"{key_path}[{first_index[name]}]"
            raise InvalidValueError(f"{key_path}[{index}].name", f"'{name}' is already the name of {first}")


def _list_units(node: NodeTable) -> tuple[str, ...]:
    units = (node.service or {}).get("unit", [])
    return tuple(map(str, units if isinstance(units, list) else [units]))


class AcceptedRiskTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """One warning that the site lives with for a time."""

    code: str
    subject: str
    reason: str
    until: Any
    """The last day on which it is accepted, written with or without quotes. `check_accepted_risks` makes it a date."""
    fault: str = ""


def check_accepted_risks(tables: Sequence[AcceptedRiskTable]) -> None:
    """Validate the tables, and convert each `until` to a date. Raises InvalidValueError.

    A wrong subject is a finding instead, because only the cluster knows all names.
    """
    for index, table in enumerate(tables):
        path = f"$.accepted_risks[{index}]"
        if problem := find_code_problem(table.code):
            raise InvalidValueError(f"{path}.code", problem)
        for key, text in (("subject", table.subject), ("reason", table.reason)):
            if not text.strip():
                raise InvalidValueError(f"{path}.{key}", "empty; it is required")
        try:
            table.until = date.fromisoformat(str(table.until))
        except ValueError:
            problem = f"expected a date such as 2027-03-01, got '{table.until}'"
            raise InvalidValueError(f"{path}.until", problem) from None
