"""Three application servers behind two load balancers."""

import json
import signal
import socket
import sys
from dataclasses import dataclass
from datetime import timedelta

import psutil

from tests.live.haproxy import make_haproxy_command, send_command
from tests.outages import application, clients
from tests.outages.machine import Machine, find_program, wait_for
from tests.outages.real_applications import RealApplication

SERVERS = ("app1", "app2", "app3")
BALANCERS = ("lb1", "lb2")
PORT = 18473
VIRTUAL_ADDRESS = "192.0.2.10"

HAPROXY = """\
global
    nbthread 1
    maxconn {setup.global_maxconn}
    stats socket {files}.sock level admin
defaults
    mode http
    timeout connect 1s
    timeout client 5m
    timeout server 5m
frontend web
    bind {address} {tls}
    {setup.frontend}
    default_backend app
backend app
    balance roundrobin
    option httpchk GET {health_path}
    http-check expect string ok
    {setup.backend}
{servers}
"""
RESOLVERS = """\
resolvers dns
    nameserver dns {address}:{port}
    hold valid 3s
    hold timeout 3s
    hold refused 3s
    hold other 3s
"""
NGINX = """\
daemon off;
pid {files}.nginx-pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path {files}.tmp;
    proxy_temp_path {files}.tmp;
    fastcgi_temp_path {files}.tmp;
    uwsgi_temp_path {files}.tmp;
    scgi_temp_path {files}.tmp;
    upstream app {{
{servers}
    }}
    server {{
        listen {address};
        location / {{ proxy_pass http://app; proxy_read_timeout 5m; }}
    }}
}}
"""


@dataclass(frozen=True, kw_only=True)
class PoolSetup:
    """The fields after `nginx` apply to HAProxy; `frontend` and `backend` are lines for these sections."""

    application: RealApplication | None = None
    """It uses the replica set; the default is application.py."""
    nginx: bool = False
    global_maxconn: int = 400
    frontend: str = ""
    backend: str = ""
    tls: bool = False
    ssh: bool = False
    """The console reaches the sockets through OpenSSH."""
    virtual_address: bool = False
    """Clients use an additional address of lb1; needs an isolated cluster."""
    dns: bool = False
    """The addresses of the servers come from the name server `dns`."""
    probes_health: bool = False
    """Probes ask for the health page, which a faulty server still serves."""


class Pool:
    def __init__(self, machine: Machine, setup: PoolSetup) -> None:
        self.machine, self.setup = machine, setup
        self.addresses = {name: f"{machine.network}.{n}" for n, name in enumerate(SERVERS + BALANCERS, 11)}
        self.first_configurations: dict[str, str] = {}
        self._name_server = f"{machine.network}.53"
        scheme = "https" if setup.tls else "http"
        self.frontends = {name: f"{scheme}://{self.addresses[name]}:{PORT}/" for name in BALANCERS}
        self.urls = [f"{scheme}://{VIRTUAL_ADDRESS}:{PORT}/"] if setup.virtual_address else [*self.frontends.values()]
        self.health_path = setup.application.health_path if setup.application else "/health"
        self.tables = [f'[health]\nplugin = "http"\npath = "{self.health_path}"\nexpect = "ok"']

    def start(self, database_uri: str) -> None:
        self.set_mode("normal", *SERVERS)
        for name in SERVERS:
            self._start_server(name, database_uri)
        self._await_answers([f"http://{self.addresses[name]}:{PORT}/" for name in SERVERS])
        if self.setup.virtual_address:
            self._add_virtual_address()
        if self.setup.dns:
            self._start_name_server()
        self.issue_certificate(timedelta(days=365))
        for name in BALANCERS:
            settings = self._start_nginx(name) if self.setup.nginx else self._start_haproxy(name)
            self.first_configurations[name] = (self.machine.folder / f"{name}.cfg").read_text()
            self.tables.append(f'[[balancers]]\nname = "{name}"\n{settings}')
        self._await_answers([*self.frontends.values(), *self.urls])

    @property
    def probe_tables(self) -> list[str]:
        path = self.health_path.lstrip("/") if self.setup.application or self.setup.probes_health else ""
        urls = {name: url + path for name, url in self.frontends.items()}
        probes = [f'name = "{name}-web"\nurl = "{url}"\nbalancer = "{name}"' for name, url in urls.items()]
        if self.setup.virtual_address:
            probes.append(f'name = "public"\nurl = "{self.urls[0]}"')
        tls = f'\nca_file = "{self.machine.authority.ca_file}"' if self.setup.tls else ""
        return [f"[[probes]]\n{probe}{tls}" for probe in probes]

    def set_mode(self, mode: str, *servers: str) -> None:
        for name in servers:
            (self.machine.folder / f"{name}.mode").write_text(mode)

    def send_command(self, command: str, *balancers: str) -> None:
        """Send a command of HAProxy's runtime API."""
        for name in balancers:
            answer = send_command(self.machine.folder / f"{name}.sock", command)
            assert not answer.strip(), f"{name} refused `{command}`: {answer}"

    def edit_and_reload(self, old: str, new: str) -> None:
        for name in BALANCERS:
            path = self.machine.folder / f"{name}.cfg"
            path.write_text(path.read_text().replace(old, new))
        self.reload()

    def reload(self) -> None:
        for name in BALANCERS:
            self._reload(psutil.Process(self.machine.read_pid(name)))

    def hold_connections(self, count: int) -> None:
        """Open that many idle connections to each frontend."""
        for name in BALANCERS * count:
            self.machine.cleanup.enter_context(socket.create_connection((self.addresses[name], PORT)))

    def issue_certificate(self, lifetime: timedelta) -> None:
        """Write the certificate that the frontends use after their next reload."""
        self.machine.authority.server("web", *self.addresses.values(), lifetime=lifetime)

    def _start_server(self, name: str, database_uri: str) -> None:
        if self.setup.application:
            self.setup.application.start(self.machine, name, self.addresses[name], PORT, database_uri)
        else:
            arguments = (self.machine.folder, name, self.addresses[name], str(PORT))
            self.machine.start(name, sys.executable, "-IS", application.__file__, *arguments)

    def _start_name_server(self) -> None:
        options = "--keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts --local=/test/"
        listener = ("--bind-interfaces", f"--listen-address={self._name_server}", f"--port={PORT}")
        records = (f"--host-record={name}.test,{self.addresses[name]}" for name in SERVERS)
        self.machine.start("dns", find_program("dnsmasq"), *options.split(), *listener, *records)

    def _describe_server(self, name: str) -> str:
        if self.setup.dns:
            return f"    server {name} {name}.test:{PORT} check resolvers dns resolve-prefer ipv4 init-addr none"
        return f"    server {name} {self.addresses[name]}:{PORT} check"

    def _reload(self, master: psutil.Process) -> None:
        workers = set(master.children())
        master.send_signal(signal.SIGHUP if self.setup.nginx else signal.SIGUSR2)
        assert wait_for(lambda: set(master.children()) - workers), "the reload started no worker"

    def _add_virtual_address(self) -> None:
        for arguments in (
            "link add lan type veth peer name switch",
            "link set lan up",
            "link set switch up",
            "address add 192.0.2.1/24 dev lan",
            f"address add {VIRTUAL_ADDRESS}/24 dev lan",
        ):
            self.machine.change_network("ip", arguments)

    def _start_haproxy(self, name: str) -> str:
        files = self.machine.folder / name
        address = f"{self.addresses[name]}:{PORT}"
        if self.setup.virtual_address and name == "lb1":
            address += f",{VIRTUAL_ADDRESS}:{PORT}"
        servers = "\n".join(map(self._describe_server, SERVERS))
        tls = f"ssl crt {self.machine.folder}/web.pem" if self.setup.tls else ""
        config = files.with_suffix(".cfg")
        values = {"files": files, "address": address, "tls": tls, "servers": servers, "health_path": self.health_path}
        resolvers = RESOLVERS.format(address=self._name_server, port=PORT) if self.setup.dns else ""
        config.write_text(HAPROXY.format(setup=self.setup, **values) + resolvers)
        self.machine.start(name, *make_haproxy_command(config, "-W"))
        prefix = f"ssh://{name}" if self.setup.ssh else "unix://"
        return f'plugin = "haproxy"\nsocket = "{prefix}{files}.sock"\nconfig = "{config}"'

    def _start_nginx(self, name: str) -> str:
        files = self.machine.folder / name
        servers = "\n".join(f"        server {self.addresses[server]}:{PORT};" for server in SERVERS)
        config = files.with_suffix(".cfg")
        config.write_text(NGINX.format(files=files, address=f"{self.addresses[name]}:{PORT}", servers=servers))
        program = [find_program("nginx"), "-p", str(self.machine.folder), "-c", str(config), "-e", f"{files}.log"]
        self.machine.start(name, *program)
        return f'plugin = "nginx"\nhost = "local"\nprogram = {json.dumps(program)}\npid_file = "{files}.nginx-pid"'

    def _await_answers(self, urls: list[str]) -> None:
        def request(url: str) -> str:
            if self.setup.application:
                return self.setup.application.request(url, "POST")
            return clients.request(url, self.machine.authority.ca_file)

        assert wait_for(lambda: all(request(url) == clients.OK for url in urls)), f"no answer: {urls}"
