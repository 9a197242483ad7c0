"""How a site is built. The defaults are the plainest site, toward which a violation is shrunk."""

from dataclasses import dataclass
from typing import Literal

Role = Literal["app", "member", "balancer"]
ExternalKind = Literal["usual", "no check", "fails open"]
SPARE_BY_ROLE: dict[Role, str] = {"balancer": "lb9", "app": "app9", "member": "db9"}


@dataclass(frozen=True)
class Site:
    server_count: int = 3
    balancer_count: int = 2
    """Two share a virtual address. With none, clients use one that the console does not manage."""
    members: Literal["equal", "preferred", "remote", "arbiter", "delayed", "five"] = "equal"
    """db1 is the preferred one, db3 the remote one or the arbiter, and db4 the delayed one."""
    shares_machines: bool = False
    """lb1, app1 and db1 are on pw1, and so on."""
    shares_service: bool = False
    """On a shared machine, one program is the load balancer and the web server."""
    names_members: bool = False
    """Members have host names, and all other nodes IP addresses."""
    admin_servers: tuple[str, ...] = ()
    """The servers of a second backend."""
    backup_servers: tuple[str, ...] = ()
    """They run the same application, and the first usable one takes over."""
    preempts: bool = True
    checks_database: bool = False
    """The health check of a server fails without a Primary."""
    requests_per_s: float = 20.0
    has_ordinary_refusals: bool = False
    """A fifth of all requests ask for a page that does not exist, in bursts."""
    has_probe: bool = True
    reads_versions: bool = False
    """The cluster file says where a server has the version of the application."""
    shares_spare_machine: bool = False
    """The spares are on pw9, also if all other nodes have their own machines."""
    has_flags: bool = False
    """The console can make a server fail the check of a load balancer that it does not manage."""
    external_kind: ExternalKind = "usual"
    """Of that load balancer. One that fails open sends to all servers when all fail their check."""

    @property
    def is_managed(self) -> bool:
        return self.balancer_count > 0

    @property
    def roles(self) -> tuple[Role, ...]:
        return ("balancer", "app", "member") if self.is_managed else ("app", "member")

    @property
    def role_by_node(self) -> dict[str, Role]:
        """Without the spares."""
        member_count = {"delayed": 4, "five": 5}.get(self.members, 3)
        return {
            **{f"lb{index + 1}": "balancer" for index in range(self.balancer_count)},
            **{f"app{index + 1}": "app" for index in range(self.server_count)},
            **{f"db{index + 1}": "member" for index in range(member_count)},
        }

    @property
    def servers_by_backend(self) -> dict[str, list[str]]:
        servers = self.list_nodes("app")
        admin_servers = [name for name in servers if name in self.admin_servers]
        return {"app": servers} | ({"admin": admin_servers} if admin_servers else {})

    def list_nodes(self, *roles: Role) -> list[str]:
        return [name for name, role in self.role_by_node.items() if role in roles]

    def get_machine_name(self, node: str) -> str:
        is_shared = self.shares_machines or (self.shares_spare_machine and node in SPARE_BY_ROLE.values())
        return f"pw{node[-1]}" if is_shared else node
