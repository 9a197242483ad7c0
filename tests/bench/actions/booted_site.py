"""The site on booted hosts as a site of the benchmark.

Alice runs the console on the bastion, and Bob runs Ansible in the bastion's network. Both have sudo for everything, as
a patch needs. They reach the hosts with SSH, and MongoDB directly.
"""

import asyncio
import os
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from tests.bench.actions.site import BenchSite, Variables
from tests.live.hosts import lab as labs
from tests.live.hosts.layout import APPS, BALANCERS, BASTION, HAPROXY_CONFIG, HAPROXY_SOCKET, MEMBERS, Host
from tests.live.hosts.site.clients import send_request
from tests.live.hosts.site.clusterfile import make_cluster_file
from tests.live.hosts.site.files import UNITS
from tests.live.hosts.site.operators import CLUSTER, CLUSTER_FILE, Operator, install_checkout
from tests.live.hosts.site.site import DIRECTORY_VARIABLE, Site
from tests.live.hosts.small_site.machines import SOURCES

ROUND_TRIP_S = 0.02
NODES = (*BALANCERS, *APPS, *MEMBERS)
OUTDATED_HOSTS = ("app1", "db1", "db2")
"""The servers and members that have an update before each job."""
NO_PAUSE_BETWEEN_ELECTIONS = "\n[safety]\nblock_s = 0\n"


class BootedSite(BenchSite):
    name = CLUSTER

    def __init__(self, site: Site) -> None:
        self._site = site
        self._layout = site.layout
        self._known_hosts = site.layout.path("known_hosts")

    def prepare(self) -> None:
        self._site.reset()
        self._site.set_firewall(enabled=False)
        self._level_priorities()
        self._admit_console()
        self._admit_ansible()
        script = f"{(SOURCES / 'repository.sh').read_text()}\ndpkg --purge sample; dpkg --install other_2.deb"
        for host in (*APPS, *MEMBERS):
            self._site.lab.run(host.name, "sh", "-ec", script, patience_s=120)

    def settle(self) -> None:
        for name in OUTDATED_HOSTS:
            self._site.lab.run(name, "dpkg", "--install", "/srv/repository/other_1.deb", patience_s=60)
        super().settle()

    def make_console_command(self, checkout: Path) -> list[str]:
        folder = install_checkout(self._layout.folder(BASTION) / "shared", checkout)
        alice = Operator(self._site.lab, "alice", command_folder=folder)
        return alice.make_command("watchkeeper", f"--state-dir=/home/alice/state-{checkout.name}")

    def make_ansible_command(self, program: str) -> list[str]:
        bastion = self._site.lab.processes[BASTION.name]
        login = ["--user=bob", f"--private-key={self._layout.path('bob.key')}", "--become"]
        ssh_options = f"--ssh-common-args=-F /dev/null -o UserKnownHostsFile={self._known_hosts}"
        return ["nsenter", f"--target={bastion.pid}", "--net", "--", program, *login, ssh_options]

    def describe_hosts(self, role: str) -> dict[str, Variables]:
        return {host.name: self._describe_host(host) for host in NODES if host.role == role}

    def send_request(self, method: str, path: str, body: str | None) -> str:
        return send_request(self._site.virtual_address, method, path, body)

    def run_on_member(self, name: str, command: dict[str, Any]) -> dict[str, Any]:
        return self._site.database.run(command, member=name)

    def wait_until_served(self) -> None:
        self._site.wait_until_served()

    def _level_priorities(self) -> None:
        """Otherwise db1 takes its role back: the console waits for that, and the playbook does not."""
        config = self._site.database.run("replSetGetConfig")["config"]
        members = [member | {"priority": 1} for member in config["members"]]
        self._site.database.run({"replSetReconfig": config | {"version": config["version"] + 1, "members": members}})

    def _admit_console(self) -> None:
        text = make_cluster_file(self._layout, tunnel=False, spare=False)
        self._site.alice.write(CLUSTER_FILE, text + NO_PAUSE_BETWEEN_ELECTIONS)
        asyncio.run(self._site.grant(self._site.alice, "--use", "administrator"))

    def _admit_ansible(self) -> None:
        for host in NODES:
            self._site.lab.write(host.name, "/etc/sudoers.d/work", "alice,bob ALL=(ALL:ALL) NOPASSWD: ALL\n")
        keys = (f"{self._layout.service(host)} {self._layout.secret(f'{host.name}.pub')}" for host in NODES)
        self._known_hosts.write_text("".join(keys))
        password = self._layout.secret("operator.password")
        self._site.database.run({"createUser": "bob", "pwd": password, "roles": ["clusterManager"]})

    def _describe_host(self, host: Host) -> Variables:
        address = self._layout.service(host)
        return {
            "ansible_host": address,
            "ansible_python_interpreter": "/usr/bin/python3",
            "address": address,
            "service_port": 27017 if host.role == "member" else 443,
            "restart_commands": [["systemctl", "restart", UNITS[host.role][0]]],
            "socket": HAPROXY_SOCKET,
            "config": HAPROXY_CONFIG,
            "haproxy": "haproxy",
            "login": {
                "login_host": address,
                "login_user": "bob",
                "login_password": self._layout.secret("operator.password"),
                "ssl": True,
                "ssl_ca_certs": str(self._layout.path("ca.pem")),
                "connection_options": [{"tlsAllowInvalidHostnames": True}],  # only the hosts resolve their names
            },
        }


@contextmanager
def open_booted_site() -> Iterator[BootedSite]:
    """Boots the hosts, unless this program runs in a site that is kept running."""
    if requirement := labs.missing():
        sys.exit(requirement)
    with ExitStack() as cleanup:
        if running := os.environ.get(DIRECTORY_VARIABLE):
            site = Site(labs.opened(Path(running)))
        else:
            directory = Path(tempfile.mkdtemp(), "site")
            site = Site.boot(directory, print)
            cleanup.callback(labs.down, directory)
        booted = BootedSite(site)
        booted.prepare()
        with site.delay_packets(ROUND_TRIP_S):
            yield booted
