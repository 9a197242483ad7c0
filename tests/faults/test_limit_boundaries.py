"""Files at the limits in docs/limits.md are read, and those just above them are refused."""

from collections.abc import Callable
from pathlib import Path

import pytest

from console.change.runbook.format import Runbook
from console.ports.plugins import bundled
from console.ports.secrets import resolve
from console.tui.keymap import Keymap
from console.tui.themes import read_theme
from plugins.ssh import known_hosts, reader
from tests.faults.limited import cluster

RUNBOOK = min((Path(__file__).parents[2] / "console" / "runbooks").glob("*.toml"))
THEME = min(bundled("themes").glob("*.toml"))


def read_keys(path: Path) -> None:
    for mistake in Keymap.read(path.parent).mistakes:
        raise ValueError(mistake)


FILES: dict[str, tuple[int, str, Callable[[Path], object]]] = {
    "cluster.toml": (4096, 'name = "shop"\n', cluster),
    "runbook.toml": (32, RUNBOOK.read_text(), Runbook.read),
    "theme.toml": (1024, THEME.read_text(), read_theme),
    "keys.toml": (1024, "", read_keys),
    "password": (64, "", lambda path: resolve({"file": str(path)})),
    "ssh_config": (1024, "", lambda path: reader.read("lb1", path)),
    "known_hosts": (16384, "", lambda path: known_hosts.read([path], "lb1", 22, "")),
}


@pytest.mark.parametrize("name", FILES)
def test_a_file_is_read_up_to_its_limit(tmp_path: Path, name: str) -> None:
    limit_kib, text, read = FILES[name]
    path = tmp_path / name
    path.touch(0o600)
    path.write_bytes(text.encode().ljust(limit_kib * 1024, b"#"))
    read(path)
    path.write_bytes(text.encode().ljust(limit_kib * 1024 + 1, b"#"))
    with pytest.raises(Exception, match=f"larger than {limit_kib} KiB"):
        read(path)
