"""The table of a new node, and how it is added to the file."""

import codecs
import errno
import re
import tomllib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from console.change.file_update import FileDraft
from console.config.clusterfile import MAX_FILE_BYTES, ClusterFile, ClusterFileError
from console.config.editing import NewNode, save_node
from console.ports.plugins import PluginLoader
from console.ports.protocols import Completed
from console.watch.inspection.new_node import draft_node_table, resolve_host
from tests.plugins.shared.scripted_shell import ScriptedShell

pytestmark = pytest.mark.virtual_time

TEXT = """# café
name = "shop"  # the name
[shell]
plugin = "ssh"
[roles.member]
service = { plugin = "systemd", unit = "mongod" }
""" + "".join(
    f'[[nodes]]\nname = "db{n}"\naddress = "db{n}"\nroles = ["member"]\nssh = "ops@db{n}"\nport = 27018\n'
    f'size = {{ plugin = "libvirt", domain = "vm{n}" }}\n'
    for n in (1, 2)
)


def draft(path: Path, host: str = "db4") -> NewNode:
    return draft_node_table(ClusterFile.read(path, PluginLoader(())), "member", host, "")


def test_a_new_server_gets_the_health_check_of_the_peers_on_its_port(tmp_path: Path) -> None:
    node = '[[nodes]]\nname = "app{0}"\naddress = "app{0}"\nroles = ["app"]\nport = {1}\n'
    text = TEXT + node.format(1, 80) + node.format(2, 443) + 'health = { scheme = "https" }\n'
    (tmp_path / "shop.toml").write_text(text + '[health]\nplugin = "http"\n')
    file = ClusterFile.read(tmp_path / "shop.toml", PluginLoader(()))
    assert ["https" in draft_node_table(file, "app", f"app3:{port}", "").toml_text for port in (80, 443)] == [
        False,
        True,
    ]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "shop.toml").write_text(TEXT, "utf-8")
    return tmp_path / "shop.toml"


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("db4", {"name": "db4", "address": "db4", "port": 27018, "ssh": "ops@db4"}),
        ("new=[fd00::4]:1", {"name": "new", "address": "fd00::4", "port": 1, "ssh": "ops@new"}),
        ("db2:27019", {"name": "db2-27019", "address": "db2", "port": 27019, "ssh": "ops@db2", "service": {}}),
    ],
)
def test_no_setting_of_a_new_node_controls_another_one(path: Path, host: str, expected: dict[str, Any]) -> None:
    assert tomllib.loads(draft(path, host).toml_text)["nodes"] == [{**expected, "roles": ["member"]}]


@pytest.mark.parametrize(
    "content",
    [
        TEXT.rstrip().encode(),
        codecs.BOM_UTF8 + TEXT.replace("\n", "\r\n").encode(),
    ],
    ids=["no-newline", "windows"],
)
def test_every_byte_the_mode_and_a_link_are_kept(path: Path, content: bytes) -> None:
    path.write_bytes(content)
    path.chmod(0o664)
    link = path.with_name("link.toml")
    link.symlink_to(path)
    node = draft(link)
    for spare in (True, True, False, False):
        save_node(node, spare=spare)
        assert ClusterFile.read(path, PluginLoader(())).table.nodes[-1].spare is spare
    assert path.read_bytes().startswith(content)
    assert (path.stat().st_mode & 0o777, link.is_symlink()) == (0o664, True)
    assert [node.name for node in ClusterFile.read(path, PluginLoader(())).table.nodes] == ["db1", "db2", "db4"]


def test_a_list_of_inline_tables_keeps_its_comments(path: Path) -> None:
    path.write_text('name = "shop"\nnodes = [\n  { name = "db1", address = "db1" },  # the old one\n]\n')
    node = draft(path)
    save_node(node, spare=True)
    save_node(node)
    assert "spare" not in path.read_text()
    assert "},  # the old one\n" in path.read_text()
    assert tomllib.loads(path.read_text())["nodes"][1]["name"] == "db4"


@pytest.mark.thorough
def test_no_edit_makes_the_file_too_large_to_read(path: Path) -> None:
    content = TEXT.ljust(MAX_FILE_BYTES - 20, "#").encode()
    path.write_bytes(content)
    node = draft(path)
    with pytest.raises(ClusterFileError, match="would be larger than 4096 KiB"):
        save_node(node)
    update = FileDraft(ClusterFile.read(path, PluginLoader(())), node.name)
    update.text += f"\n{node.toml_text}"
    with pytest.raises(ClusterFileError, match="would be larger than 4096 KiB"):
        update.finish("add db4", [])
    assert path.read_bytes() == content


def test_a_full_disk_leaves_the_file_as_it_was(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("os.fsync", fail)
    with pytest.raises(ClusterFileError, match="No space left"):
        save_node(draft(path))
    assert ([*path.parent.iterdir()], path.read_text("utf-8")) == ([path], TEXT)


@pytest.mark.parametrize(("prefix", "expected"), [("db", "db4"), ("10.0.0.", "db4=10.0.0.4")])
async def test_a_name_is_written_like_the_addresses_of_the_others(path: Path, prefix: str, expected: str) -> None:
    file = ClusterFile.decode(TEXT.replace('address = "db', f'address = "{prefix}'), path, PluginLoader(()))
    shells: Any = SimpleNamespace(on=lambda _: ScriptedShell({"getent": "10.0.0.4 STREAM db4"}))
    assert await resolve_host(file, shells, "member", "db4") == expected


@pytest.mark.parametrize(
    ("full_name_ip", "expected"), [("10.0.0.4", "db4=db4.site.test:27018"), ("10.0.0.9", "db4:27018")]
)
async def test_a_short_name_gets_the_domain_of_the_others_if_that_is_the_same_host(
    path: Path, full_name_ip: str, expected: str
) -> None:
    async def run(argv: list[str], **_: object) -> Completed:
        return Completed(status=0, stdout={"db4": "10.0.0.4", "db4.site.test": full_name_ip}[argv[-1]], stderr="")

    file = ClusterFile.decode(re.sub(r'(address = "db\d)', r"\1.site.test", TEXT), path, PluginLoader(()))
    shells: Any = SimpleNamespace(on=lambda _: SimpleNamespace(run=run))
    assert await resolve_host(file, shells, "member", "db4:27018") == expected
