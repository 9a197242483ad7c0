"""Every parser of this project, with damaged input for it and the errors that it documents."""

import json
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from hypothesis import strategies as st

from console.base.toml.decode import InvalidValueError
from console.base.values.bytesize import ByteSize
from console.change.journal import JournalError
from console.change.journal.anchor import ANCHOR_FILE as ANCHOR
from console.change.journal.anchor import HashChainAnchor
from console.change.planning.plan_storage import PlanDecodeError
from console.change.runbook.error import RunbookError
from console.change.values.plan import PlanError
from console.config.clusterfile import ClusterFileError
from console.ports.plugins import PluginError, find_bundled_dir
from console.ports.protocols import MALFORMED, ShellError
from console.ports.protocols.written import Unread
from console.tui.keymap import KEYMAP_FILE as KEYS
from console.tui.keymap import Keymap
from console.tui.themes import SAVED_THEMES_FILE as THEMES
from console.tui.themes import ThemeLibrary, read_saved_theme
from plugins._shared.host.sudo import needs_password
from plugins._shared.http.settings import RequestError
from plugins._shared.web_servers.nginx_statements import ParseError as NginxError
from plugins.haproxy.answers import ParseError
from plugins.haproxy.discovery import ConfigReader as WrittenHAProxy
from plugins.mongodb import uri
from plugins.mongodb.lease_documents import parse_approval, parse_freeze, parse_hold, parse_lease
from plugins.mongodb.log import parse_log_line
from plugins.nginx.discovery import ConfigReader as WrittenNginx
from plugins.ssh import known_hosts
from plugins.ssh.known_hosts import KnownKeys, add_revoked_keys
from tests.contract.fake_vendors.dataplane import DataPlane
from tests.contract.fake_vendors.nginx_plus import NginxPlus
from tests.contract.fake_vendors.proxmox import Proxmox
from tests.faults import samples
from tests.faults.answers import Host, one_damaged
from tests.faults.near_valid import BSON_VALUES, documents, texts
from tests.faults.reads import (
    Files,
    asking,
    cluster_file,
    haproxy,
    health,
    hidden_log,
    in_file,
    journal,
    journal_file,
    looking,
    made,
    member,
    nginx,
    plan,
    runbook,
    ssh_keys,
    ssh_options,
)


@dataclass(frozen=True, kw_only=True)
class Parser:
    """One kind of input."""

    name: str
    inputs: st.SearchStrategy[Any]
    parse: Callable[[Any], object | Awaitable[object]]
    refuses: tuple[type[Exception], ...] = ()
    """The errors that its callers expect."""
    slow: bool = False
    """It writes files: fewer inputs."""


def bodies() -> list[Any]:
    """The records of one runbook and its runs, from a journal of the released version."""
    with closing(sqlite3.connect(f"file:{samples.JOURNAL}?mode=ro&immutable=1", uri=True)) as stored:
        found = [json.loads(body) for (body,) in stored.execute("SELECT body FROM record ORDER BY seq")]
    own = [body for body in found if body.get("detail", {}).get("runbook_run") == samples.RUNBOOK]
    runs = {body["detail"]["run"] for body in own if "run" in body["detail"]}
    return [body for body in found if body in own or body.get("plan.id") in runs]


def files(*folders: Path, suffix: str = "*.toml") -> list[str]:
    """The texts of all files there."""
    return [path.read_text("utf-8") for folder in folders for path in sorted(folder.glob(suffix))]


def replayed(handle: Callable[..., tuple[int, Any]], *paths: str) -> dict[str, str]:
    """The valid answers of an API by path."""
    return {f"/{path}": json.dumps(handle("GET", tuple(path.split("/")), {}, None)[1]) for path in paths}


BODIES = bodies()
SERVERS = {"app": ["10.0.0.1:80", "10.0.0.2:80"]}
NGINX_HOST = {
    "/run/nginx.pid": "10\n",
    "/proc/10/task/10/children": "11 \n",
    "grep": samples.PROC,
    "-T": samples.NGINX_DUMP,
    "stat": "1700000020.5 /etc/nginx/nginx.conf\n1700000020.5 /etc/nginx/conf.d/web.conf\n",
    "-v": "nginx version: nginx/1.29.6\n",
    "readlink": "/etc/nginx/nginx.conf\n",
}
UNIT = {
    "-l": samples.SUDO_RULES,
    "show": samples.SYSTEMD,
    "/proc/meminfo": "MemTotal: 8000000 kB\n",
    "nproc": "4\n",
    "head": samples.CGROUP,
    "ps": "1000\n2000\n",
    "journalctl": samples.LOG,
}
CONTAINER = {
    **UNIT,
    "inspect": json.dumps(samples.CONTAINER),
    "/proc/42/cgroup": "0::/system.slice/mongod.service\n",
    "--version": "podman version 4.9.3\n",
}
MACHINES = {
    "/status/current": json.dumps({"data": Proxmox()._status()}),
    "/config": json.dumps({"data": Proxmox().config}),
    "/pending": json.dumps({"data": [{"key": "memory", "value": "4096", "pending": "8192"}]}),
}
PROXMOX = {"proxmox_node": "pve1", "vmid": 101, "token_id": "a@pve!b", "token": "x"}
NODES = {
    "systemd": ({"unit": "mongod.service"}, UNIT),
    "docker": ({"container": "app", "sudo": True}, CONTAINER),
    "podman": ({"container": "app", "sudo": True}, CONTAINER),
    "libvirt": (
        {"domain": "vm", "host": "hv1"},
        {"domstate": "running\n", **dict.fromkeys(("dominfo", "vcpucount", "dommemstat"), samples.VIRSH)},
    ),
}

PARSERS: tuple[Parser, ...] = (
    Parser(
        name="HAProxy answers",
        inputs=one_damaged(
            {
                "info": samples.SHOW_INFO,
                "stat": samples.SHOW_STAT,
                "states": samples.SHOW_STATES,
                "config": samples.HAPROXY,
            }
        ),
        parse=haproxy,
        refuses=(ParseError,),
    ),
    Parser(
        name="haproxy.cfg for `init`",
        inputs=texts([samples.HAPROXY]),
        parse=lambda text: WrittenHAProxy.read("/etc/haproxy.cfg", Files(text)),
        refuses=(ValueError, Unread),
    ),
    Parser(name="log of mongod", inputs=texts([samples.MONGOD_LOG]), parse=parse_log_line),
    Parser(name="nginx -T", inputs=texts([samples.NGINX_DUMP]), parse=nginx, refuses=(NginxError,)),
    Parser(
        name="nginx.conf for `init`",
        inputs=texts([samples.NGINX]),
        parse=lambda text: WrittenNginx.read("/etc/nginx.conf", Files(text)),
        refuses=(ValueError, Unread),
    ),
    Parser(
        name="nginx on a host",
        inputs=one_damaged(NGINX_HOST),
        parse=looking("nginx", "balancer", host="lb1"),
    ),
    Parser(
        name="known_hosts",
        inputs=texts([samples.KNOWN_HOSTS]),
        parse=in_file(
            lambda path: known_hosts.read_known_keys([path], "lb1", 2222, "").order_algorithms(["ssh-ed25519"])
        ),
        slow=True,
    ),
    Parser(
        name="revoked host keys",
        inputs=texts([samples.KEY]),
        parse=in_file(lambda path: add_revoked_keys(KnownKeys(host_name="lb1"), [path]).revoked),
        refuses=(ValueError,),
        slow=True,
    ),
    Parser(name="SSH keys", inputs=texts([samples.PRIVATE_KEY, samples.KEY]), parse=in_file(ssh_keys), slow=True),
    Parser(
        name="ssh -G",
        inputs=texts([samples.SSH_G]),
        parse=ssh_options,
        refuses=(ShellError, OSError, ValueError),
    ),
    Parser(
        name="sudo -l",
        inputs=texts([samples.SUDO_RULES]),
        parse=lambda text: needs_password("/usr/bin/systemctl stop mongod.service", text),
    ),
    Parser(
        name="host",
        inputs=one_damaged({"sh": samples.HOST}),
        parse=lambda printed: made("linux", "facts", {}).look("db1", Host(printed)),
    ),
    *(
        Parser(name=f"{plugin} {port}", inputs=one_damaged(printed), parse=looking(plugin, port, **table))
        for plugin, (table, printed) in NODES.items()
        for port in ("service", "size")
    ),
    Parser(
        name="command service",
        inputs=one_damaged({"state": "running\n"}),
        parse=looking("command", "service", state=["state"]),
    ),
    Parser(
        name="command size",
        inputs=one_damaged({"size": samples.COMMAND_SIZE}),
        parse=looking("command", "size", read=["size"], set=["set", "{cpus}"]),
    ),
    Parser(
        name="NGINX Plus API",
        inputs=one_damaged(
            replayed(NginxPlus(SERVERS).handle, "nginx", "http/upstreams", "http/upstreams/app/servers")
        ),
        parse=asking("nginx-plus", "balancer"),
    ),
    Parser(
        name="HAProxy Data Plane API",
        inputs=one_damaged(
            replayed(
                DataPlane(SERVERS).handle,
                "services/haproxy/runtime/info",
                "services/haproxy/stats/native",
                "services/haproxy/configuration/backends/app/servers",
                "services/haproxy/runtime/backends/app/servers",
                "services/haproxy/configuration/backends/app",
            )
        ),
        parse=asking("haproxy-dataplane", "balancer"),
    ),
    *(
        Parser(name=f"Proxmox {port}", inputs=one_damaged(MACHINES), parse=asking("proxmox", port, **PROXMOX))
        for port in ("service", "size")
    ),
    Parser(name="health answers", inputs=texts([samples.HEALTH]), parse=health, refuses=(RequestError,)),
    Parser(name="logs", inputs=texts([samples.LOG]), parse=hidden_log),
    Parser(
        name="replica set members", inputs=documents([samples.MEMBER], BSON_VALUES), parse=member, refuses=MALFORMED
    ),
    Parser(
        name="replica set lease",
        inputs=documents([samples.LEASE], BSON_VALUES),
        parse=lambda document: parse_lease(document, ""),
        refuses=MALFORMED,
    ),
    *(
        Parser(name=name, inputs=documents([document], BSON_VALUES), parse=parse, refuses=MALFORMED)
        for name, document, parse in (
            ("replica set holds", samples.HOLD, parse_hold),
            ("replica set freezes", samples.BAR, parse_freeze),
            ("replica set approvals", samples.APPROVAL, parse_approval),
        )
    ),
    Parser(
        name="MongoDB URIs",
        inputs=texts(samples.MONGODB_URI),
        parse=lambda text: (
            (found := uri.parse(text)) and uri.format_uri_without_login(text, found.hosts, found.set_name)
        ),
        refuses=(ValueError,),
    ),
    Parser(
        name="cluster files",
        inputs=texts(files(samples.USER, samples.CONFIG / "clusters")),
        parse=cluster_file,
        refuses=(ClusterFileError, InvalidValueError, PluginError),
    ),
    Parser(
        name="runbooks",
        inputs=texts(files(samples.RUNBOOKS, samples.CONFIG / "runbooks")),
        parse=runbook("name.toml"),
        refuses=(RunbookError,),
    ),
    Parser(
        name="runbooks in Markdown",
        inputs=texts([samples.MARKDOWN, *files(samples.CONFIG / "runbooks", suffix="*.md")]),
        parse=runbook("name.md"),
        refuses=(RunbookError,),
    ),
    Parser(
        name="keys",
        inputs=texts([(samples.CONFIG / KEYS).read_text("utf-8")]),
        parse=in_file(lambda path: Keymap.read(path.parent).errors, KEYS),
        slow=True,
    ),
    Parser(
        name="themes",
        inputs=texts(files(samples.CONFIG / "themes", find_bundled_dir("themes"))),
        parse=in_file(lambda path: ThemeLibrary.from_folders([path.parent]), "mine.toml"),
        slow=True,
    ),
    Parser(
        name="saved themes",
        inputs=texts([(samples.CONFIG / THEMES).read_text("utf-8")]),
        parse=in_file(lambda path: read_saved_theme(path.parent, "lab"), THEMES),
        slow=True,
    ),
    Parser(name="journal records", inputs=documents([BODIES]), parse=journal, refuses=(PlanError,)),
    Parser(name="plans in a journal", inputs=documents([BODIES]), parse=plan, refuses=(PlanDecodeError,)),
    Parser(
        name="journal files",
        inputs=st.lists(st.tuples(st.integers(0, 2**20), st.integers(0, 255)), max_size=20),
        parse=journal_file,
        refuses=(JournalError,),
        slow=True,
    ),
    Parser(
        name="journal anchors",
        inputs=texts([(samples.JOURNAL.parent / ANCHOR).read_text("ascii")]),
        parse=in_file(lambda path: HashChainAnchor.read(path.parent), ANCHOR),
        slow=True,
    ),
    Parser(name="amounts of memory", inputs=texts(["8GiB", "1.5 MB", "512"]), parse=ByteSize, refuses=(ValueError,)),
)
