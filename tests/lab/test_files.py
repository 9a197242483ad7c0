"""Only the lab of a demo has state files."""

from pathlib import Path

import pytest

from console.lab.files import write_lab_files
from console.lab.layout import Layout, Ports
from plugins.haproxy.state_lines import FORMAT_VERSION, OWN_FILE_SUFFIX, OWNER_MARK


@pytest.mark.parametrize("with_state_files", [True, False])
def test_each_load_balancer_loads_a_state_file_of_its_own_or_none(tmp_path: Path, with_state_files: bool) -> None:
    layout = Layout("lab", str(tmp_path), str(tmp_path), "127.2.1", Ports())
    write_lab_files(layout, "haproxy", with_state_files=with_state_files)
    for name in ("lb1", "lb2"):
        path = Path(f"{tmp_path}/{name}{OWN_FILE_SUFFIX}")
        lines = (tmp_path / f"{name}.cfg").read_text().splitlines()
        settings = [line.strip() for line in lines if "server-state" in line]
        if with_state_files:
            assert settings == [f"server-state-file {path}", "load-server-state-from-file global"]
            assert path.read_text().splitlines() == [FORMAT_VERSION, OWNER_MARK]
        else:
            assert (settings, path.exists()) == ([], False)
