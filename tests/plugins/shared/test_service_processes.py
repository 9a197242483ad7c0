"""Whether a service runs a node: with processes of this machine, and with recorded answers for containers."""

import json
import os
import socket
import subprocess
from collections.abc import Iterator, Sequence
from types import SimpleNamespace

import pytest

from console.api import Completed, Context, NodeProcess, Refused, Shell
from plugins._shared.host.local import LocalShell
from plugins._shared.host.processes import END_OF_LIST_MARKER, LIST_PROCESSES_SCRIPT
from plugins._shared.host.service_processes import LIST_CGROUP_SCRIPT
from plugins.command import CommandService
from plugins.docker import DockerService

Program = tuple[int, int]
"""Its process ID and its port."""


def make_context(shell: Shell) -> Context:
    return Context("db1", SimpleNamespace(on=lambda name: shell))


def make_service(pid: object) -> CommandService:
    return CommandService(CommandService.Settings(state=["true"], pid=["echo", str(pid)]), make_context(LocalShell()))


@pytest.fixture(scope="module")
def programs() -> Iterator[list[Program]]:
    """Two children of this process, each with a listening socket."""
    children, found = [], []
    for _ in range(2):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            children.append(subprocess.Popen(["sleep", "600"], pass_fds=[listener.fileno()]))
            found.append((children[-1].pid, listener.getsockname()[1]))
    yield found
    for child in children:
        child.kill()
        child.wait()


async def test_the_process_id_decides(programs: list[Program]) -> None:
    (own, _), (other, _) = programs
    process = NodeProcess(node="db1", pid=own, program_pattern="^sleep$", hostname=socket.gethostname())
    assert (await make_service(own).verify_process(process)).is_passed is True
    assert (await make_service(os.getpid()).verify_process(process)).is_passed is True
    wrong = await make_service(other).verify_process(process)
    assert wrong.is_passed is False
    assert wrong.detail == f"its service does not run the process of db1 (PID {own}), but PID {other}"


async def test_the_same_process_id_on_another_host_is_no_match(programs: list[Program]) -> None:
    own = programs[0][0]
    process = NodeProcess(node="db1", pid=own, program_pattern="^sleep$", hostname="elsewhere")
    assert (await make_service(own).verify_process(process)).is_passed is None


async def test_without_a_process_id_only_the_port_of_another_node_is_a_mismatch(programs: list[Program]) -> None:
    (own, own_port), (other, other_port) = programs
    alone = NodeProcess(node="app1", ports=frozenset({own_port}))
    assert (await make_service(own).verify_process(alone)).is_passed is True
    assert (await make_service(other).verify_process(alone)).is_passed is None
    shared = NodeProcess(node="app1", ports=alone.ports, neighbour_by_port={other_port: "app2"})
    wrong = await make_service(other).verify_process(shared)
    assert (wrong.is_passed, wrong.detail) == (
        False,
        f"its service listens on port {other_port}, which is that of app2",
    )


async def test_a_port_that_is_also_used_at_another_address_decides_nothing(programs: list[Program]) -> None:
    own, port = programs[0]
    with socket.create_server(("127.0.0.2", port)):
        result = await make_service(own).verify_process(NodeProcess(node="app1", ports=frozenset({port})))
    assert result.is_passed is None
    assert result.detail.startswith("other processes also use port")


async def test_a_command_that_prints_no_process_id_decides_nothing() -> None:
    with pytest.raises(Refused, match="printed no process ID"):
        await make_service("none").verify_process(NodeProcess(node="db1"))


class TwoContainers:
    """A host with two containers, in each of which mongod has the process ID 1; `inspect` shows the first."""

    def __init__(self, hostname: str, port: int) -> None:
        ports = {"27017/tcp": [{"HostIp": "0.0.0.0", "HostPort": str(port)}], "28017/tcp": None}
        container = {"Id": "4f3c", "State": {}, "HostConfig": {}, "Config": {"Hostname": hostname}}
        self._inspected = json.dumps(container | {"NetworkSettings": {"Ports": ports}})

    async def run(self, argv: Sequence[str], **_: object) -> Completed:
        fields = ("State:\tS", "PPid:\t9", "Uid:\t999", "NSpid:\t{}\t1")
        processes = "".join(f"/proc/{pid}/status:{field.format(pid)}\n" for pid in (410, 520) for field in fields)
        outputs = {
            "inspect": self._inspected,
            "/proc/1/status": "",
            LIST_CGROUP_SCRIPT: "410\n",
            LIST_PROCESSES_SCRIPT: processes + END_OF_LIST_MARKER,
        }
        return Completed(status=0, stdout=next(outputs[word] for word in argv if word in outputs), stderr="")


@pytest.mark.parametrize(
    ("hostname", "port", "is_passed"),
    [("db1", 27017, True), ("db2", 27017, False), ("db1", 27018, False), ("db1", 27019, None)],
)
async def test_containers_differ_by_host_name_and_port(hostname: str, port: int, is_passed: bool | None) -> None:
    service = DockerService(DockerService.Settings(container="mongo"), make_context(TwoContainers(hostname, port)))
    process = NodeProcess(
        node="db1",
        pid=1,
        program_pattern="^mongod",
        hostname="db1",
        ports=frozenset({27017}),
        neighbour_by_port={27018: "db2"},
    )
    assert (await service.verify_process(process)).is_passed is is_passed
