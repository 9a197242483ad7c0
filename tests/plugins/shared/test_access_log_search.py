"""Which access log `init` chooses, among the files that real processes have open."""

import os
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import cast

import pytest

from console import api
from plugins._discovery import access_logs
from plugins._discovery.inventory import InventoryReader
from plugins._logs.discovery import OPEN_FILES_SCRIPT
from plugins._shared.host.local import LocalShell
from plugins._shared.host.programs import NGINX
from plugins._shared.host.services import Service
from tests.plugins.shared.scripted_shell import ScriptedShell
from tests.plugins.shared.test_inventory import format_unit


def format_request(age_s: float = 0) -> str:
    logged = time.strftime("%d/%b/%Y:%H:%M:%S +0000", time.gmtime(time.time() - age_s))
    return f'10.0.0.9 - - [{logged}] "GET / HTTP/1.1" 200 2 "-" "curl"\n'


class Host:
    """This machine, with a folder in place of its control groups, and scripted units and listeners."""

    def __init__(self, folder: Path, processes: ExitStack) -> None:
        self.folder = folder
        self.answers: dict[str, str] = {}
        self._processes = processes

    def start(self, unit: str, text_by_log: dict[str, str]) -> int:
        """Start a process that has these logs open, and return its ID. The last log is the newest."""
        with ExitStack() as files:
            numbers = []
            for index, (name, text) in enumerate(text_by_log.items()):
                (path := self.folder / name).write_text(text)
                os.utime(path, (index, index))
                numbers.append(files.enter_context(path.open("a")).fileno())
            quiet = subprocess.DEVNULL
            process = subprocess.Popen(["sleep", "60"], pass_fds=numbers, stdout=quiet, stderr=quiet)
        self._processes.enter_context(process)
        self._processes.callback(process.kill)
        (self.folder / unit).mkdir()
        (self.folder / unit / "cgroup.procs").write_text(str(process.pid))
        return process.pid

    async def run(self, argv: Sequence[str], **_: object) -> api.Completed:
        if OPEN_FILES_SCRIPT in argv:
            script = OPEN_FILES_SCRIPT.replace("/sys/fs/cgroup", str(self.folder))
            script = script.replace("/proc/$2/cgroup", f"{self.folder}/$2.cgroup")
            argv = ["sh", "-c", f'systemctl() {{ echo "/$5"; }}\n{script}', *argv[3:]]
        elif str(self.folder) not in " ".join(argv):
            return await ScriptedShell(self.answers).run(argv)
        return await LocalShell().run(argv)

    async def choose(self, *services: Service, application_folder: str = "") -> tuple[str, str]:
        logs = await access_logs.list_logs(cast(api.Shell, self), services, application_folder)
        path, doubt = await access_logs.find_access_log(cast(api.Shell, self), api.Inventory(logs=logs))
        return path.removeprefix(f"{self.folder}/"), doubt.removeprefix(f"{self.folder}/")


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    monkeypatch.setitem(access_logs.USUAL_FOLDERS, NGINX, (str(tmp_path),))
    with ExitStack() as processes:
        yield Host(tmp_path, processes)


def make_unit(program: str) -> Service:
    return Service(plugin="systemd", name=f"{program}.service", program=program)


@pytest.mark.parametrize(("listener", "expected"), [("shop", "requests.log"), ("nginx", "access.log")])
async def test_the_log_is_that_of_the_program_on_the_port(host: Host, listener: str, expected: str) -> None:
    host.start("shop.service", {"requests.log": format_request(5), "error.log": "Booting worker\n"})
    host.start("nginx.service", {"access.log": format_request()})
    host.answers = {
        "systemctl": format_unit("nginx", "/sbin/nginx") + format_unit("shop", "/bin/python3"),
        "ss -Hltnep": f"LISTEN 0 5 *:8080 *:* ino:1 sk:1 cgroup:/system.slice/{listener}.service <->",
    }
    shell = cast(api.Shell, host)
    inventory = await InventoryReader.read(api.NodeLine(name="m1", address="m1", roles=("app",), port=8080), "", shell)
    assert await access_logs.find_access_log(shell, inventory) == (str(host.folder / expected), "")


@pytest.mark.parametrize(
    ("text_by_log", "expected"),
    [
        ({"access.log": "{request}", "other_vhosts_access.log": ""}, ("access.log", "")),
        ({"out.log": "{old}"}, ("out.log", "out.log has no recent request")),
        ({"access.log": "", "error.log": ""}, ("access.log", "access.log has no recent request")),
        ({"old_access.log": "{old}", "access.log": "GET / 200\n"}, ("", "access.log is not in the combined format")),
        ({"out.log": "Listening\n", "error.log": ""}, ("", "")),
        ({"an access.log": "{request}"}, ("", "")),
    ],
)
async def test_the_lines_decide(host: Host, text_by_log: dict[str, str], expected: tuple[str, str]) -> None:
    lines = {"request": format_request(), "old": format_request(86400)}
    host.start("shop.service", {name: text.format_map(lines) for name, text in text_by_log.items()})
    assert await host.choose(make_unit("shop")) == expected


@pytest.mark.parametrize(("age_s", "expected"), [(5, "access.log"), (86400, "shop.log")])
async def test_a_proxy_is_preferred_while_it_logs_requests(host: Host, age_s: int, expected: str) -> None:
    host.start("nginx.service", {"access.log": format_request(age_s)})
    host.start("shop.service", {"shop.log": format_request()})
    assert await host.choose(make_unit("nginx"), make_unit("shop")) == (expected, "")


async def test_only_a_web_server_has_usual_logs_if_its_open_files_are_hidden(host: Host) -> None:
    (host.folder / "access.log").write_text(format_request())
    assert await host.choose(make_unit("nginx")) == ("access.log", "")
    assert await host.choose(make_unit("shop")) == ("", "")
    host.start("nginx.service", {})
    assert await host.choose(make_unit("nginx")) == ("", ""), "it is seen to write no log"


async def test_the_log_of_a_container_is_named_by_its_path_on_the_host(host: Host) -> None:
    for name in ("inside", "outside"):
        (host.folder / name).mkdir()
    process_id = host.start("docker-1.scope", {"inside/shop.log": format_request()})
    (host.folder / "outside/shop.log").hardlink_to(host.folder / "inside/shop.log")
    (host.folder / f"{process_id}.cgroup").write_text("0::/docker-1.scope\n")
    mounts = ((f"{host.folder}/inside", f"{host.folder}/outside"),)
    container = Service(plugin="docker", name="shop", program="shop", process_id=process_id, mounts=mounts)
    assert await host.choose(container) == ("outside/shop.log", "")


async def test_the_access_log_of_the_docker_build_is_found(host: Host) -> None:
    log = host.folder / "log/nginx/access.log"
    log.parent.mkdir(parents=True)
    log.write_text(format_request())
    container = Service(plugin="docker", name="web", program="nginx")
    assert await host.choose(container, application_folder=str(host.folder)) == ("log/nginx/access.log", "")
    assert await host.choose(make_unit("shop"), application_folder=str(host.folder)) == ("", "")
