"""A stopped unit whose port another program has. Its files are real; systemctl and ss are stand-ins."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from console import api
from console.watch.inspection.clues import read_clues
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins.systemd import SystemdService
from plugins.systemd.configuration_check import prepare_test
from plugins.systemd.listeners import find_socket_fault
from tests.plugins.nodes.real_units import format_command
from tests.plugins.support.log_reading import make_context, make_plugins

SERVER = api.NodeLine(name="app1", address="app1", roles=("app",), service_units=("nginx.service",), machine="one")
BALANCER = api.NodeLine(name="lb1", address="app1", roles=("balancer",), machine="one")
NO_PROCESSES = "end of list\n"
TEXT_BY_PROGRAM = {"nginx": "http { server { listen 80; listen 192.0.2.1:443; } }", "haproxy": "frontend in\n bind :80"}


class Host(LocalShell):
    """The program accepts its configuration, and one other unit has a socket."""

    def __init__(self, folder: Path, address: str, owner: str, program: str = "nginx", state: str = "failed") -> None:
        (folder / "main.conf").write_text(f"{TEXT_BY_PROGRAM[program]}\n")
        (folder / program).symlink_to("/bin/true")
        start = format_command(
            "ExecStart", f"{folder}/{program} -{'c' if program == 'nginx' else 'f'} {folder}/main.conf"
        )
        group = f"cgroup:/system.slice/{owner}" if owner else ""
        self._answers = {
            "systemctl show": f"Id={program}.service\nLoadState=loaded\nSubState={state}\n{start}",
            "exec ss ": f"LISTEN 0 511 {address} 0.0.0.0:* ino:5 sk:1 {group} <->\n",
            "end of list": NO_PROCESSES,
        }
        self.context = make_context(self, SERVER, BALANCER)
        self.service = SystemdService(SystemdService.Settings(unit=f"{program}.service", sudo=False), self.context)

    async def run(self, argv: Sequence[str], **options: Any) -> api.Completed:
        for command, answer in self._answers.items():
            if command in " ".join(argv):
                return api.Completed(status=0, stdout=answer, stderr="")
        return await super().run(argv, **options)


@pytest.mark.parametrize(
    ("address", "owner", "text", "unit_to_stop"),
    [
        ("0.0.0.0:80", "apache2.service", "apache2 has taken port 80", "apache2"),
        ("*:443", "caddy.service", "caddy has taken port 443", "caddy"),
        ("0.0.0.0:80", "haproxy.service", "haproxy has taken port 80", ""),  # the load balancer on this machine
        ("0.0.0.0:80", "docker.service", "docker has taken port 80", ""),
        ("0.0.0.0:80", "", "another program has taken port 80", ""),
    ],
)
async def test_the_owner_is_named_and_the_start_is_refused(
    tmp_path: Path, address: str, owner: str, text: str, unit_to_stop: str
) -> None:
    host = Host(tmp_path, address, owner)
    [clue] = await host.service.read_clues("app1", 60)
    assert (clue.kind, clue.text, clue.unit_to_stop) == (api.ClueKind.LISTENER, text, unit_to_stop)
    result = await host.service.verify_configuration("app1")
    assert (result.is_passed, result.detail) == (False, f"nginx.service cannot start: {text}")
    assert result.fix.startswith(f"stop {unit_to_stop}" if unit_to_stop else "change the port")


@pytest.mark.parametrize(
    "case",
    [
        ("0.0.0.0:8080", "varnish.service"),
        ("192.0.2.2:443", "caddy.service"),
        ("0.0.0.0:80", "nginx.socket"),
        ("0.0.0.0:80", "", "nginx", "running"),
        ("0.0.0.0:80", "", "nginx", "start"),
        ("0.0.0.0:80", "nginx.service", "nginx", "start"),
        ("0.0.0.0:80", "haproxy@second.service", "haproxy"),
    ],
)
async def test_a_socket_that_is_not_in_the_way_is_no_clue(tmp_path: Path, case: tuple[str, ...]) -> None:
    host = Host(tmp_path, *case)
    assert await host.service.read_clues("app1", 60) == []
    assert (await host.service.verify_configuration("app1")).is_passed


class LoginHost(Host):
    """A login has port 80. Each reading shows the next of `inodes`, where 0 is no socket, and then the last one."""

    def __init__(self, folder: Path, inodes: Sequence[int], processes: str) -> None:
        super().__init__(folder, "0.0.0.0:80", "ssh.service")
        self._inodes = list(inodes)
        self._socket = self._answers["exec ss "]
        self._answers["end of list"] = processes

    async def run(self, argv: Sequence[str], **options: Any) -> api.Completed:
        if "exec ss " in " ".join(argv):
            inode = self._inodes.pop(0) if len(self._inodes) > 1 else self._inodes[0]
            self._answers["exec ss "] = self._socket.replace("ino:5", f"ino:{inode}") if inode else ""
        return await super().run(argv, **options)


def list_nginx(*arguments: str) -> str:
    lines = ("status:State: R", "status:PPid: 1", "status:Uid: 0", "cmdline:" + "\0".join(arguments))
    return "".join(f"/proc/7/{line}\n" for line in lines) + NO_PROCESSES


@pytest.mark.parametrize(
    ("inodes", "processes", "is_taken"),
    [
        pytest.param([5, 0], NO_PROCESSES, False, id="the test has ended"),
        pytest.param([5, 6], NO_PROCESSES, False, id="the next test has begun"),
        pytest.param([5, 5, 5, 0], list_nginx("nginx", "-T"), False, id="a slow test"),
        pytest.param([5, 5, 0], list_nginx(), False, id="the test is ending"),
        pytest.param([5, 5, 0], "", False, id="the processes are hidden"),
        pytest.param([5], NO_PROCESSES, True, id="another program"),
        pytest.param([5, 5, 0], list_nginx("nginx: master process nginx"), True, id="nginx, started by hand"),
        pytest.param([5], list_nginx("nginx", "-t"), True, id="another program beside tests"),
    ],
)
async def test_a_configuration_test_is_not_the_owner_of_a_port(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, inodes: list[int], processes: str, is_taken: bool
) -> None:
    monkeypatch.setattr("plugins.systemd.lasting_sockets.PAUSE_S", 0)
    result = await LoginHost(tmp_path, inodes, processes).service.verify_configuration("app1")
    assert result.is_passed is not is_taken
    assert ("ssh has taken port 80" in result.detail) is is_taken


@pytest.mark.parametrize(("inodes", "detail"), [([5, 0], None), ([5], "nginx.service: ssh.service also uses port 80")])
async def test_a_configuration_test_is_no_obstacle_to_the_next_boot(
    tmp_path: Path, inodes: list[int], detail: str | None
) -> None:
    commands = CommandRunner(LoginHost(tmp_path, inodes, NO_PROCESSES), 10)
    (tmp_path / "main.conf").write_text("http { server { listen 80; } }\n")
    fault = await find_socket_fault(commands, "nginx.service", await prepare_test(commands, "nginx.service"), ())
    assert (fault and fault.detail) == detail


async def test_a_unit_that_still_tries_to_get_its_port_cannot_start(tmp_path: Path) -> None:
    host = Host(tmp_path, "*:80", "apache2.service", state="start")
    assert (await host.service.verify_configuration("app1")).is_passed is False


async def test_the_same_clue_from_the_host_does_not_hide_the_unit_to_stop(tmp_path: Path) -> None:
    class Facts:
        async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[api.Clue]:
            return [api.Clue(kind=api.ClueKind.LISTENER, source="ss", subject="caddy", text="caddy has taken port 80")]

    host = Host(tmp_path, "*:80", "caddy.service")
    plugins = make_plugins(host.context, services={"app1": host.service}, host_facts=Facts())
    assert [clue.unit_to_stop for clue in (await read_clues(plugins, "app1", period_s=60)).clues] == ["caddy"]
