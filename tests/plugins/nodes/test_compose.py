"""The size that a real Compose would give a container. Only the engine is a stand-in."""

import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path

import pytest

from console.api import Completed, Size, SizeDefinition
from plugins._shared.containers.compose import PROJECT_LABEL, SERVICE_LABEL, ComposeService
from plugins._shared.host.node_commands import CommandRunner
from tests.contract.fake_vendors.docker import NAME, Docker
from tests.contract.fake_vendors.host import GIB
from tests.contract.nodes import made
from tests.plugins.support.inline_keys import Wiretap
from tests.plugins.support.sudo_rules import UserShell, needs_root

COMPOSE = shutil.which("docker-compose")
pytestmark = [pytest.mark.thorough, pytest.mark.skipif(COMPOSE is None, reason="docker-compose is not installed")]

PASSWORD = "password-of-the-database"
HOST_SIZE = Size(cpus=8, memory_bytes=32 * GIB)
WANTED = Size(cpus=1.1, memory_bytes=2 * GIB)
SERVICES = f"""\
x-large: &large
  mem_limit: 2g
  cpus: 1.1
services:
  other:
    image: a
    mem_limit: 7g
  db:
    image: a
    environment:
      PASSWORD: {PASSWORD}
      cpus: "5"
      SCRIPT: |
        mem_limit: 6g
        {PASSWORD}
"""


class ComposeHost(Docker):
    def __init__(self) -> None:
        super().__init__()
        self.wiretap = Wiretap()

    async def run(self, argv: Sequence[str], **options: object) -> Completed:
        is_for_compose = argv[0] == "sh" and any("compose" in word for word in argv[3:])
        return await (self.wiretap if is_for_compose else super()).run(argv, **options)


def write_project(folder: Path, lines: str, override: str = "") -> dict[str, str]:
    """Returns the labels of the container."""
    (folder / ".env").write_text("MEMORY=2048m\n")
    (folder / "compose.yaml").write_text(SERVICES + "".join(f"    {line}\n" for line in lines.splitlines()))
    (folder / "override.yaml").write_text(f"services:\n  db:\n    {override or 'image: b'}\n")
    return {
        PROJECT_LABEL: "shop",
        SERVICE_LABEL: "db",
        f"{PROJECT_LABEL}.working_dir": str(folder),
        f"{PROJECT_LABEL}.config_files": f"{folder}/compose.yaml,override.yaml",
    }


async def read_definition(labels: dict[str, str]) -> SizeDefinition:
    host = ComposeHost()
    host.labels = labels
    view = await made("docker", "size", {"container": NAME}, host).look()
    assert (bool(view.size), view.forbidden, view.notes) == (True, "", ())
    assert PASSWORD not in host.wiretap.text
    return view.definition


@pytest.mark.parametrize(
    ("lines", "override"),
    [
        ("mem_limit: 2147483648\ncpus: 1.1", ""),
        ("<<: *large", ""),
        ("mem_limit: ${MEMORY}\ncpu_quota: 55000\ncpu_period: 50000", ""),
        ("mem_limit: 1g\ncpus: 1.1", "mem_limit: 2g"),
        ("deploy: { resources: { limits: { memory: 2G, cpus: '1.1' }, reservations: { memory: 1G } } }", ""),
        ("<<: *large\nprofiles: [database]", ""),
    ],
    ids=["plain", "anchor", "variable and quota", "override", "deploy", "profile"],
)
async def test_each_way_to_write_a_size_counts(tmp_path: Path, lines: str, override: str) -> None:
    definition = await read_definition(write_project(tmp_path, lines, override))
    assert (definition.problem, definition.list_missing_settings(WANTED)) == ("", [])


async def test_the_named_lines_give_the_file_the_size(tmp_path: Path) -> None:
    missing = (await read_definition(write_project(tmp_path, ""))).list_missing_settings(WANTED)
    assert missing == ["`mem_limit: 2147483648`", "`cpus: 1.1`"]
    edited = await read_definition(write_project(tmp_path, "\n".join(missing).replace("`", "")))
    assert edited.list_missing_settings(WANTED) == []


async def test_the_lines_have_the_form_that_the_file_uses(tmp_path: Path) -> None:
    definition = await read_definition(write_project(tmp_path, "deploy: { resources: { limits: { cpus: '1.1' } } }"))
    assert definition.list_missing_settings(WANTED) == ["`memory: 2147483648` below deploy.resources.limits"]


@pytest.mark.parametrize(
    ("changed_labels", "problem"),
    [
        ({SERVICE_LABEL: "renamed"}, "does not list this service"),
        ({f"{PROJECT_LABEL}.config_files": "gone.yaml"}, "gone.yaml"),
        ({f"{PROJECT_LABEL}.config_files": ""}, "do not name its file"),
    ],
)
async def test_a_file_that_cannot_be_read_has_no_size(
    tmp_path: Path, changed_labels: dict[str, str], problem: str
) -> None:
    definition = await read_definition(write_project(tmp_path, "<<: *large") | changed_labels)
    assert problem in definition.problem
    assert definition.list_missing_settings(WANTED) == ["`mem_limit: 2147483648`", "`cpus: 1.1`"]


@needs_root
async def test_a_closed_file_is_read_with_the_printed_rule() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        labels = write_project(folder, "mem_limit: ${MEMORY}")
        shell = make_user_shell(folder)
        commands = CommandRunner(shell, 30, sudo=True, host="db1")
        compose = ComposeService(commands, "docker", labels)
        assert await compose.list_sudo_commands() == []
        (folder / ".env").chmod(0o600)
        assert "sudo" in (await compose.read_definition(HOST_SIZE)).problem
        shell.install(
            "\n".join(rule.text for rule in await commands.list_permissions(await compose.list_sudo_commands()))
        )
        assert (await compose.read_definition(HOST_SIZE)).size == Size(cpus=8, memory_bytes=2 * GIB)


def make_user_shell(folder: Path) -> UserShell:
    """This user can read the folder, and finds Compose wherever it is installed."""
    (folder / "bin").mkdir()
    shutil.copy(COMPOSE, folder / "bin")
    for path in (folder, *folder.rglob("*")):
        path.chmod(0o755)
    return UserShell(folder, {"/usr/local/sbin": folder / "bin"})
