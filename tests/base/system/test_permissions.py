"""Files that decide what is executed are refused if every user of the machine can change them."""

from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.system.files import describe_world_writable_risk
from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.plugins import PluginError, PluginLoader
from console.tui.keymap import Keymap


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "folder" / "file"
    path.parent.mkdir(mode=0o755)
    path.touch(0o644)
    return path


@pytest.mark.parametrize("mode", [0o600, 0o644, 0o664, 0o640])
def test_files_of_an_owner_and_a_group_are_accepted(file: Path, mode: int) -> None:
    file.chmod(mode)
    assert describe_world_writable_risk(file) is None


def test_a_file_that_everybody_can_write_is_reported_with_the_fix(file: Path) -> None:
    file.chmod(0o666)
    assert describe_world_writable_risk(file) == f"every user of this machine can change it. Run `chmod o-w {file}`"


@pytest.mark.parametrize(("mode", "secure"), [(0o777, False), (0o1777, True), (0o775, True)])
def test_a_folder_in_which_everybody_can_replace_files_is_reported(file: Path, mode: int, secure: bool) -> None:
    file.parent.chmod(mode)
    fix = f"every user of this machine can replace it. Run `chmod o-w {file.parent}`"
    assert describe_world_writable_risk(file) == (None if secure else fix)


def test_a_link_is_as_secure_as_its_own_folder_and_its_target(file: Path, tmp_path: Path) -> None:
    link = tmp_path / "links" / "link"
    link.parent.mkdir()
    link.symlink_to(file)
    assert describe_world_writable_risk(link) is None
    link.parent.chmod(0o777)
    assert f"chmod o-w {link.parent}" in describe_world_writable_risk(link)
    link.parent.chmod(0o755)
    file.chmod(0o646)
    assert f"chmod o-w {file}" in describe_world_writable_risk(link)


def _cluster_file(path: Path) -> None:
    ClusterFile.read(path, PluginLoader(()))


def _plugin(path: Path) -> None:
    PluginLoader((path.parent,)).load(path.stem, "health")


@pytest.mark.parametrize(
    ("name", "read", "error"),
    [
        ("shop.toml", _cluster_file, ClusterFileError),
        ("nightly.toml", Runbook.read, RunbookError),
        ("insecure_kiosk.py", _plugin, PluginError),
    ],
)
def test_nothing_is_read_from_a_file_that_everybody_can_write(
    tmp_path: Path, name: str, read: Callable[[Path], object], error: type[Exception]
) -> None:
    path = tmp_path / name
    path.write_text("raise SystemExit('executed')")
    path.chmod(0o666)
    with pytest.raises(error, match=f"Run `chmod o-w {path}`"):
        read(path)


def test_keys_that_everybody_can_change_are_ignored(tmp_path: Path) -> None:
    path = tmp_path / "keys.toml"
    path.write_text('"dashboard.actions" = "x"')
    path.chmod(0o666)
    keymap = Keymap.read(tmp_path)
    assert keymap.keys == {}
    assert f"chmod o-w {path}" in keymap.errors[0]
