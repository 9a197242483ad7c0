"""Tables of the cluster file: the nodes, the settings that all nodes of a role share, and the recording."""

import re
from typing import Annotated, Any, Literal

import msgspec

from console.base.toml.decode import InvalidValueError

Role = Literal["app", "balancer", "member"]
MIB = 2**20
LOG_FILE_PATTERN = re.compile(r"(/[^*?\[]*)?/[^/]+")


class NodeSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings that a node can take from its role."""

    port: int | None = None
    """The port of its service, if that is not the one in `[health]`, or if several nodes share one address."""
    service: dict[str, Any] | None = None
    size: dict[str, Any] | None = None
    disk: dict[str, Any] | None = None
    failover: dict[str, Any] | None = None
    """The virtual addresses of a load balancer."""
    data_path: str = ""
    """The directory of its data on the host."""
    config_path: str = ""
    """The mongod.conf of a container on the host."""
    log_path: str = ""
    """The log file of its service on the host."""
    log_files: list[str] = msgspec.field(default_factory=list)
    """More logs on the host; the name of a file may have wildcards."""

    def __post_init__(self) -> None:
        for path in self.log_files:
            if not (LOG_FILE_PATTERN.fullmatch(path) and path.isprintable()):
                expected = "an absolute path with wildcards only in the file's name, such as /var/log/shop/*.log"
                raise ValueError(f"log_files: expected {expected}, got {path!r}")


class NodeTable(NodeSettings, kw_only=True, forbid_unknown_fields=True):
    """One `[[nodes]]` table."""

    name: str
    address: str
    """Host name or IP address, without a port."""
    domain: str = ""
    """Failure domain: rack or data centre."""
    roles: list[Role] = msgspec.field(default_factory=list)
    ssh: str | None = None
    """Name for the shell, where it is not the node's own; empty: no shell on this node."""
    spare: bool = False
    """Prepared but not in use: watched for `add-server` or `add-secondary`, and not counted."""
    also: list[str] = msgspec.field(default_factory=list)
    """Other names and addresses of this machine: in the replica set's configuration, or in a load balancer's pools."""
    health: dict[str, Any] | None = None
    """Settings in which its health check differs from `[health]`; with `plugin`, all of them."""


class RolesTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The `[roles.ROLE]` tables."""

    app: NodeSettings | None = None
    balancer: NodeSettings | None = None
    member: NodeSettings | None = None

    def apply(self, node: NodeTable, written: dict[str, Any], key_path: str) -> None:
        """Give a node each setting of its roles that is not `written` in its own table. Raises InvalidValueError."""
        tables = [table for role in node.roles if (table := getattr(self, role))]
        for key in NodeSettings.__struct_fields__ if tables else ():
            values = [value for table in tables if (value := getattr(table, key))]
            if key in written or not values:
                continue
            if any(value != values[0] for value in values):
                raise InvalidValueError(f"{key_path}.{key}", f"the roles of {node.name} differ: set it for this node")
            setattr(node, key, values[0])

    def locate_setting(self, node: NodeTable, index: int, key: str) -> str:
        """The path at which a table of this node is written, for error messages."""
        roles = (role for role in node.roles if getattr(getattr(self, role), key, None) is getattr(node, key))
        return next((f"$.roles.{role}.{key}" for role in roles), f"$.nodes[{index}].{key}")


class RecordingTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The `[recording]` table: where the past of the cluster is stored, and how much of it."""

    console: bool = True
    """Whether an open console records. If not, only `watchkeeper record` does."""
    directory: str = ""
    """The directory of the recording; if it is empty, the recording is in the state directory."""
    group: str = ""
    """The Unix group that may read the recording."""
    max_age_s: Annotated[float, msgspec.Meta(ge=600, le=3650 * 86400)] = 14 * 86400.0
    max_bytes: Annotated[int, msgspec.Meta(ge=4 * MIB)] = 500 * MIB
    min_free_bytes: Annotated[int, msgspec.Meta(ge=8 * MIB)] = 100 * MIB
    """The disk space that is left to the journal."""
    webhook: dict[str, Any] | None = None
    """Where `watchkeeper record` sends the start and the end of each incident."""

    def __post_init__(self) -> None:
        if self.directory and not (self.directory.startswith("/") and self.directory.isprintable()):
            raise ValueError("directory: expected an absolute path, such as /var/lib/watchkeeper")
        if self.group and not self.directory:
            raise ValueError("group: set directory too, because only its owner can read the state directory")
