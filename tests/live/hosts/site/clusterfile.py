"""A cluster file for tests that do not begin with `init`."""

import json

from tests.live.hosts.layout import BASTION, HAPROXY_CONFIG, HAPROXY_SOCKET, HOSTS, Host, Layout
from tests.live.hosts.site.files import UNITS, get_virtual_address
from tests.live.hosts.site.operators import CLUSTER
from tests.live.hosts.site.web_servers import HOST_NAME, PHP_UNIT, URI, WEB_UNITS


def make_cluster_file(layout: Layout, *, tunnel: bool = True, spare: bool = True) -> str:
    hosts = [host for host in HOSTS if host is not BASTION and (spare or not host.spare)]
    return f"""\
name = "{CLUSTER}"
environment = "test"

[replica_set]
plugin = "mongodb"
uri = "{URI}"
username = "watchkeeper"
password = {{ file = "~/monitor.password" }}
operator = {{ username = "watchkeeper-operator", password = {{ file = "~/operator.password" }} }}

[health]
plugin = "passwork"
token = {{ file = "~/health.token" }}
scheme = "https"
host = "{HOST_NAME}"
ca_file = "~/ca.pem"

[shell]
plugin = "ssh"
{"tunnel = true" if tunnel else ""}

[[probes]]
url = "https://{get_virtual_address(layout)}/"
host = "{HOST_NAME}"
ca_file = "~/ca.pem"
{"".join(_format_balancer(host) for host in hosts if host.role == "balancer")}\
{"".join(_format_node(layout, host) for host in hosts)}"""


def add_web_servers(text: str) -> str:
    """The cluster file with both services of each application server."""
    for unit in WEB_UNITS.values():
        text = text.replace(f'unit = "{PHP_UNIT}.service"', f'unit = ["{PHP_UNIT}.service", "{unit}.service"]', 1)
    return text


def add_nginx(text: str, host: Host) -> str:
    """The cluster file in which this load balancer runs nginx instead of HAProxy."""
    table = f'\n[[balancers]]\nname = "{host.name}"\nplugin = "nginx"\nupstreams = ["passwork"]\nsudo = true\n'
    before, name, node = text.replace(_format_balancer(host), table).rpartition(f'name = "{host.name}"')
    return before + name + node.replace("haproxy.service", "nginx.service", 1)


def _format_balancer(host: Host) -> str:
    return f"""
[[balancers]]
name = "{host.name}"
plugin = "haproxy"
socket = "ssh://{host.name}{HAPROXY_SOCKET}"
config = "{HAPROXY_CONFIG}"
"""


def _format_node(layout: Layout, host: Host) -> str:
    unit = f'{{ plugin = "systemd", unit = "{UNITS[host.role][0]}.service" }}'
    return f"""
[[nodes]]
name = "{host.name}"
address = "{host.name if host.role == "member" else layout.service(host)}"
domain = "{host.domain}"
roles = ["{host.role}"]
spare = {json.dumps(host.spare)}
service = {unit}
{f"size = {unit}" if host.role == "member" else ""}
"""
