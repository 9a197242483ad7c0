"""The files that a lab writes before it starts: secrets, balancer configurations, the cluster file."""

import base64
import json
import re
import secrets

from console.cluster.snapshot import Size
from console.lab import processes
from console.lab.control import FRONTENDS
from console.lab.layout import NODES, Layout, Node, of_role
from console.lab.record import write_private

USERS = ("monitor", "operator", "app", "root")
HEALTH_PATH = "/api/v1/app/health-check"
HEALTHY = '{"states":{"mongodb":"ok"},"errors":[]}'
HEALTHY_BASE64 = base64.b64encode(HEALTHY.encode()).decode()


def write(layout: Layout, haproxy: str) -> None:
    """Write every file that the processes of a lab need before they start, each readable by its owner only."""
    texts = {f"{user}.password": secrets.token_urlsafe(24) for user in USERS}
    texts["health.token"] = secrets.token_urlsafe(24)
    texts["keyfile"] = base64.b64encode(secrets.token_bytes(96)).decode()
    texts["cluster.toml"] = _cluster(layout, haproxy)
    texts["ssh_config"] = "\n".join(_host(layout, node) for node in NODES)
    for node in of_role("balancer"):
        texts[f"{node.name}.cfg"] = _balancer(layout, node, texts["health.token"])
    for node in NODES:
        if node.role == "member":
            layout.path(node.name).mkdir(mode=0o700)
    for name, text in texts.items():
        write_private(layout.path(name), text.encode())


def _cluster(layout: Layout, haproxy: str) -> str:
    def quoted(text: object) -> str:
        return json.dumps(str(text), ensure_ascii=False)

    def file(name: str) -> str:
        return f"{{ file = {quoted(layout.path(name))} }}"

    balancers = "".join(
        f"""
[[balancers]]
name = "{node.name}"
plugin = "haproxy"
socket = {quoted(f"unix://{layout.socket(node.name)}")}
config = {quoted(layout.path(f"{node.name}.cfg"))}
checker = {json.dumps([haproxy, "-c", "-f", "{config}"])}
backends = ["app", "web"]
"""
        for node in of_role("balancer")
    )
    frontends = dict(zip((layout.ports.front_app, layout.ports.front_web), FRONTENDS, strict=True))
    probes = "".join(
        f"""
[[probes]]
name = "{balancer}/{frontends[port]}"
url = "http://{address}:{port}/"
balancer = "{balancer}"
"""
        for balancer, address, port in layout.fronts()
    )
    nodes = "".join(
        f"""
[[nodes]]
name = "{node.name}"
address = "{layout.address(node)}"
domain = "{node.domain}"
roles = ["{node.role}"]
spare = {json.dumps(node.spare)}
{_service(layout, node)}"""
        for node in NODES
    )
    return f"""\
name = {quoted(layout.name)}
environment = "lab"

[replica_set]
plugin = "mongodb"
uri = {quoted(layout.uri())}
username = "monitor"
password = {file("monitor.password")}
write_probe = true

[replica_set.operator]
username = "operator"
password = {file("operator.password")}

[health]
plugin = "passwork"
port = {layout.ports.app}
path = "{HEALTH_PATH}"
token = {file("health.token")}

[shell]
plugin = "ssh"
config = {quoted(layout.path("ssh_config"))}

[safety]
block_s = 0  # allows repeated step-downs in rehearsals; use the default of 300 in production
lease_ttl_s = 20
{balancers}{probes}{nodes}"""


def _service(layout: Layout, node: Node) -> str:
    """How its service is started and stopped, and except for a load balancer, its size."""

    def array(words: list[str]) -> str:
        return json.dumps(words, ensure_ascii=False)

    def command(*words: str) -> str:
        return array(processes.python("service", layout.dir, node.name, *words))

    service = f"""
[nodes.service]
plugin = "command"
state = {array(processes.read_service(layout.path(), node.name, "state"))}
start = {command("start")}
stop = {command("stop")}
logs = {array(["tail", "-n", "{lines}", str(layout.path(f"{node.name}.log"))])}
deadline_s = 40
"""
    if node.role == "balancer":
        return service
    resize = (f"{key}={{{key}}}" for key in Size.__dataclass_fields__)
    return f"""{service}
[nodes.size]
plugin = "command"
read = {array(processes.read_service(layout.path(), node.name, "size"))}
set = {command("resize", *resize)}
live = false
deadline_s = 40
"""


def _host(layout: Layout, node: Node) -> str:
    return f"""\
Host {node.name}
    HostName {layout.address(node)}
    Port {layout.ports.ssh}
    User operator
    IdentityFile {layout.path("client_key")}
    IdentitiesOnly yes
    UserKnownHostsFile {layout.path("known_hosts")}
    StrictHostKeyChecking yes
"""


def _balancer(layout: Layout, node: Node, token: str) -> str:
    real, ports = layout.real_address(node), layout.ports
    # Status 200 alone is not health: the body must say that the database answers, plain or in base64.
    healthy = f"{re.escape(HEALTHY)}|{re.escape(HEALTHY_BASE64)}"
    check = f"""\
    option httpchk
    http-check send meth POST uri {HEALTH_PATH} ver HTTP/1.1 hdr Host lab hdr Content-Type application/json \
body '{json.dumps({"token": token})}'
    http-check expect status 200
    http-check expect rstring '{healthy}'
    default-server check inter 500ms fall 2 rise 2 weight 100
"""
    servers = [(app.name, f"{layout.address(app)}:{ports.app}") for app in of_role("app")]
    plain = "".join(f"    server {name} {address}\n" for name, address in servers)
    sticky = "".join(f"    server {name} {address} cookie {name}\n" for name, address in servers)
    return f"""\
global
    stats socket {layout.socket(node.name)} mode 600 level admin
    stats socket ipv4@{real}:{ports.stats} level admin
    stats timeout 30s
    nbthread 1
    maxconn 1000

defaults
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
    bind {real}:{ports.front_app}
    default_backend app

frontend web-front
    bind {real}:{ports.front_web}
    default_backend web

backend app
    balance roundrobin
{check}{plain}
backend web
    balance roundrobin
    cookie SRV insert indirect nocache
{check}{sticky}"""
