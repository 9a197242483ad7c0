"""The files that a lab writes before it starts: secrets, balancer configurations, the cluster file."""

import base64
import json
import re
import secrets
import sys

from console.base.system.files import write_atomically
from console.cluster.snapshot import Size
from console.lab import processes, service_status
from console.lab.control import FRONTEND_NAMES
from console.lab.layout import NODES, Layout, Node, list_initial_nodes

DATABASE_USERS = ("monitor", "operator", "app", "root")
APPLICATION_SETTINGS = {"application": "lab"}
ENVIRONMENT_FILE = "www/init/config.env"
HEALTH_PATH = "/api/v1/app/health-check"
HEALTHY_RESPONSE_BODY = '{"states":{"mongodb":"ok"},"errors":[]}'
HEALTHY_BODY_BASE64 = base64.b64encode(HEALTHY_RESPONSE_BODY.encode()).decode()
EMPTY_STATE_FILE = "1\n# Written by Watchkeeper\n"
"""The content of a state file without servers, as `config roles` creates it on a real load balancer."""


def write_lab_files(layout: Layout, haproxy: str, *, with_state_files: bool) -> None:
    """Write every file that the processes of a lab need before they start, each readable by its owner only."""
    texts = {f"{user}.password": secrets.token_urlsafe(24) for user in DATABASE_USERS}
    texts["health.token"] = secrets.token_urlsafe(24)
    texts["keyfile"] = base64.b64encode(secrets.token_bytes(96)).decode()
    texts["cluster.toml"] = _render_cluster_file(layout, haproxy)
    texts["ssh_config"] = "\n".join(_render_ssh_host(layout, node) for node in NODES)
    for node in list_initial_nodes("balancer"):
        state_file = f"{node.name}/watchkeeper/servers.state" if with_state_files else ""
        texts[f"{node.name}.cfg"] = _render_haproxy_config(layout, node, texts["health.token"], state_file)
        if state_file:
            layout.get_path(state_file).parent.mkdir(parents=True)
            texts[state_file] = EMPTY_STATE_FILE
    for node in NODES:
        if node.role == "member":
            layout.get_path(node.name).mkdir(mode=0o700)
    layout.get_path("www/init").mkdir(parents=True)
    texts["www/init/encryption_key"] = secrets.token_hex(32)
    texts[ENVIRONMENT_FILE] = f"APP_ENV=lab\nMONGODB_URL={layout.get_mongodb_uri()}\n"
    texts["www/.passwork_component"] = "7.0.0\n"
    for name, text in texts.items():
        write_atomically(layout.get_path(name), text)


def write_application_settings(layout: Layout, node: Node) -> None:
    write_atomically(layout.get_settings_file(node), json.dumps(APPLICATION_SETTINGS))


def read_connection_string(layout: Layout) -> str:
    """Return the connection string in the servers' installation. The servers use it, and readiness tests it."""
    settings = dict(line.split("=", 1) for line in layout.read_secret(ENVIRONMENT_FILE).splitlines() if "=" in line)
    return settings["MONGODB_URL"]


def _to_toml(value: str | list[str]) -> str:
    return json.dumps(value, ensure_ascii=False)


def _render_cluster_file(layout: Layout, haproxy: str) -> str:
    def quote_path(name: str) -> str:
        return _to_toml(str(layout.get_path(name)))

    balancers = "".join(
        f"""
[[balancers]]
name = "{node.name}"
plugin = "haproxy"
socket = {_to_toml(f"unix://{layout.get_socket_path(node.name)}")}
config = {quote_path(f"{node.name}.cfg")}
checker = {json.dumps([haproxy, "-c", "-f", "{config}"])}
backends = ["app", "web"]
"""
        for node in list_initial_nodes("balancer")
    )
    frontends = dict(zip((layout.ports.app_frontend, layout.ports.web_frontend), FRONTEND_NAMES, strict=True))
    probes = "".join(
        f"""
[[probes]]
name = "{balancer}/{frontends[port]}"
url = "http://{address}:{port}/"
balancer = "{balancer}"
"""
        for balancer, address, port in layout.list_frontends()
    )
    nodes = "".join(
        f"""
[[nodes]]
name = "{node.name}"
address = "{layout.get_address(node)}"
domain = "{node.domain}"
roles = ["{node.role}"]
spare = {json.dumps(node.spare)}
{_render_data_path(layout, node)}{_render_service(layout, node)}"""
        for node in NODES
    )
    return f"""\
name = {_to_toml(layout.name)}
environment = "lab"

[replica_set]
plugin = "mongodb"
uri = {_to_toml(layout.get_mongodb_uri())}
username = "monitor"
password = {{ file = {quote_path("monitor.password")} }}
write_probe = true

[replica_set.operator]
username = "operator"
password = {{ file = {quote_path("operator.password")} }}

[health]
plugin = "passwork"
port = {layout.ports.app}
path = "{HEALTH_PATH}"
token = {{ file = {quote_path("health.token")} }}

{_render_application(layout)}[shell]
plugin = "ssh"
config = {quote_path("ssh_config")}

[safety]
block_s = 0  # allows repeated step-downs in rehearsals; use the default of 300 in production
lease_ttl_s = 20
{balancers}{probes}{nodes}"""


def _render_application(layout: Layout) -> str:
    """Return the `[application]` table for the one installation that all servers share.

    It is left out for a path that a sudo rule would have to quote, because the table does not accept that.
    """
    directory = str(layout.get_path("www"))
    return f"[application]\ndirectory = {_to_toml(directory)}\n\n" if re.fullmatch(r"[\w./@+-]+", directory) else ""


def _render_data_path(layout: Layout, node: Node) -> str:
    """Return the `data_path` line for a spare member, and nothing for other nodes.

    A spare member does not report its path, and its port does not distinguish it from the other processes here.
    """
    return f"data_path = {_to_toml(str(layout.get_path(node.name)))}\n" if node.role == "member" and node.spare else ""


def _render_service(layout: Layout, node: Node) -> str:
    """The tables for the node's service and, except for a load balancer, its size."""

    def format_command(*args: str) -> str:
        return _to_toml(processes.make_python_argv("service", layout.dir, node.name, *args))

    def format_status_command(verb: str) -> str:
        return _to_toml([sys.executable, "-I", "-S", service_status.__file__, layout.dir, node.name, verb])

    service = f"""
[nodes.service]
plugin = "command"
state = {format_status_command("state")}
pid = {format_status_command("pid")}
start = {format_command("start")}
stop = {format_command("stop")}
logs = {_to_toml(["tail", "-n", "{lines}", str(layout.get_path(f"{node.name}.log"))])}
deadline_s = 40
"""
    if node.role == "balancer":
        return f"{service}reload = {format_command('reload')}\n"
    resize = (f"{key}={{{key}}}" for key in Size.__struct_fields__)
    return f"""{service}
[nodes.size]
plugin = "command"
read = {format_status_command("size")}
set = {format_command("resize", *resize)}
live = false
deadline_s = 40
"""


def _render_ssh_host(layout: Layout, node: Node) -> str:
    return f"""\
Host {node.name}
    HostName {layout.get_address(node)}
    Port {layout.ports.ssh}
    User operator
    IdentityFile {layout.get_path("client_key")}
    IdentitiesOnly yes
    UserKnownHostsFile {layout.get_path("known_hosts")}
    StrictHostKeyChecking yes
"""


def _render_haproxy_config(layout: Layout, node: Node, token: str, state_file: str) -> str:
    real = layout.get_listen_address(node)
    ports = layout.ports
    # Status 200 alone is not health: the body must say that the database answers, plain or in base64.
    healthy = f"{re.escape(HEALTHY_RESPONSE_BODY)}|{re.escape(HEALTHY_BODY_BASE64)}"
    check = f"""\
    log global
    option httpchk
    http-check send meth POST uri {HEALTH_PATH} ver HTTP/1.1 hdr Host lab hdr Content-Type application/json \
body '{json.dumps({"token": token})}'
    http-check expect status 200
    http-check expect rstring '{healthy}'
    default-server check inter 500ms fall 2 rise 2 weight 100
"""
    servers = [(app.name, f"{layout.get_address(app)}:{ports.app}") for app in list_initial_nodes("app")]
    plain = "".join(f"    server {name} {address}\n" for name, address in servers)
    sticky = "".join(f"    server {name} {address} cookie {name}\n" for name, address in servers)
    state_path = f"    server-state-file {layout.get_path(state_file)}\n" if state_file else ""
    load_states = "    load-server-state-from-file global\n" if state_file else ""
    return f"""\
global
    stats socket {layout.get_socket_path(node.name)} mode 600 level admin
    stats socket ipv4@{real}:{ports.stats} level admin
    stats timeout 30s
    log stdout format rfc5424 daemon notice
    nbthread 1
    maxconn 1000
{state_path}
defaults
{load_states}\
    mode http
    timeout connect 1s
    timeout client 60s
    timeout http-keep-alive 60s
    timeout server 10s
    timeout queue 5s
    timeout check 1s
    retries 3
    option redispatch 1
    # A request that fails because a server is closing is sent to another one; the lab's writes can be repeated.
    retry-on conn-failure empty-response

frontend app-front
    bind {real}:{ports.app_frontend}
    default_backend app

frontend web-front
    bind {real}:{ports.web_frontend}
    default_backend web

backend app
    balance roundrobin
{check}{plain}
backend web
    balance roundrobin
    cookie SRV insert indirect nocache
{check}{sticky}"""
