"""The lab as a site of the benchmark. Ansible needs no SSH there: it runs all commands on this machine."""

import json
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

from pymongo import MongoClient

from console import lab
from console.lab import control
from console.lab.layout import list_initial_nodes
from console.lab.nodes import find_node
from console.lab.record import load_record
from tests.bench.actions.site import MEMBERS, BenchSite, Variables

LAB_NAME = "bench"
REQUEST_TIMEOUT_S = 15.0
DEFAULT_SHUTDOWN_WAIT = {"setParameter": 1, "shutdownTimeoutMillisForSignaledShutdown": 15_000}


class LabSite(BenchSite):
    name = LAB_NAME

    def __init__(self, state_dir: Path) -> None:
        self._state_dir = state_dir
        self._layout = load_record(LAB_NAME, state_dir).layout
        self._file = self._layout.get_path("cluster.toml")

    def make_console_command(self, checkout: Path) -> list[str]:
        console = ["env", f"PYTHONPATH={checkout}", sys.executable, "-P", "-m", "console"]
        return [*console, f"--cluster={self._file}", f"--state-dir={self._state_dir / 'consoles' / checkout.name}"]

    def make_ansible_command(self, program: str) -> list[str]:
        return [program, "--connection=local"]

    def describe_hosts(self, role: str) -> dict[str, Variables]:
        return {node.name: self._describe_host(node.name) for node in list_initial_nodes(role)}

    def send_request(self, method: str, path: str, body: str | None) -> str:
        _, address, port = next(self._layout.list_frontends())
        try:
            with closing(HTTPConnection(address, port, timeout=REQUEST_TIMEOUT_S)) as connection:
                connection.request(method, path, body)
                response = connection.getresponse()
                answer = response.read()
        except (OSError, HTTPException) as error:
            return repr(error)
        return "" if response.status == 200 else f"{response.status} {answer[:200]!r}"

    def run_on_member(self, name: str, command: dict[str, Any]) -> dict[str, Any]:
        with MongoClient(
            self._layout.get_address(find_node(name)),
            self._layout.ports.mongodb,
            directConnection=True,
            username="operator",
            password=self._layout.read_secret("operator.password"),
        ) as client:
            return client.admin.command(command)

    def settle(self) -> None:
        """The members also get mongod's default wait at shutdown, which the lab shortens at each start."""
        super().settle()
        for name in MEMBERS:
            self.run_on_member(name, DEFAULT_SHUTDOWN_WAIT)

    def wait_until_served(self) -> None:
        lab.wait_until_healthy(LAB_NAME, self._state_dir)

    def break_at_next_start(self, server: str) -> None:
        """Its start command, which both tools use, deletes its settings as `lab fail` does."""
        start = self._read_service(server)["start"]
        settings = self._layout.get_settings_file(find_node(server))
        broken_start = ["sh", "-c", '"$@" && rm "$0"', str(settings), *start]
        text = self._file.read_text()
        assert json.dumps(start) in text
        self._file.write_text(text.replace(json.dumps(start), json.dumps(broken_start)))

    def describe_pools(self) -> str:
        """The states of each server on the load balancers, such as `app1 MAINT, app2 UP, app3 UP`."""
        rows = [row for node in list_initial_nodes("balancer") for row in control.read_servers(self._layout, node)]
        states = {row["svname"]: set() for row in rows}
        for row in rows:
            states[row["svname"]].add(row["status"])
        return ", ".join(f"{server} {'/'.join(sorted(found))}" for server, found in states.items())

    def _describe_host(self, name: str) -> Variables:
        node = find_node(name)
        address = self._layout.get_address(node)
        port = self._layout.ports.list_for_role(node.role)[0]
        service = self._read_service(name)
        password = self._layout.read_secret("operator.password")
        return {
            "ansible_python_interpreter": "{{ ansible_playbook_python }}",
            "address": address,
            "service_port": port,
            "restart_commands": [service["stop"], service["start"]],
            "socket": str(self._layout.get_socket_path(name)),
            "login": {"login_host": address, "login_port": port, "login_user": "operator", "login_password": password},
        } | self._describe_configuration(name)

    def _describe_configuration(self, name: str) -> Variables:
        """The file of a load balancer, and the program that tests it; nothing for other nodes."""
        for balancer in tomllib.loads(self._file.read_text())["balancers"]:
            if balancer["name"] == name:
                return {"config": balancer["config"], "haproxy": balancer["checker"][0]}
        return {}

    def _read_service(self, name: str) -> dict[str, Any]:
        return next(node["service"] for node in tomllib.loads(self._file.read_text())["nodes"] if node["name"] == name)


@contextmanager
def open_lab() -> Iterator[LabSite]:
    state_dir = Path(tempfile.mkdtemp())
    lab.up(LAB_NAME, state_dir, lambda _: None, owned=True)
    try:
        yield LabSite(state_dir)
    finally:
        lab.down(LAB_NAME, state_dir)
