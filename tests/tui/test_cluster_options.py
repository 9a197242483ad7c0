from collections.abc import Iterator
from pathlib import Path

import pytest

from console.tui.cluster_options import CLUSTER_CLI_OPTIONS, set_cluster_cli_options
from console.tui.shell_command import format_runbook_resume_command


@pytest.fixture(autouse=True)
def _restored() -> Iterator[None]:
    yield
    CLUSTER_CLI_OPTIONS.clear()


def test_shown_commands_select_the_cluster_unless_it_is_the_only_one(tmp_path: Path) -> None:
    folder = tmp_path / "clusters"
    folder.mkdir()
    prod = folder / "prod.toml"
    prod.touch()
    set_cluster_cli_options(prod, tmp_path)
    assert format_runbook_resume_command("ab12") == "watchkeeper runbook resume ab12"
    (folder / "test.toml").touch()
    set_cluster_cli_options(prod, tmp_path)
    assert format_runbook_resume_command("ab12") == "watchkeeper --cluster prod runbook resume ab12"
    set_cluster_cli_options(tmp_path / "labs/lab/cluster.toml", tmp_path)
    assert format_runbook_resume_command("ab12") == "watchkeeper --cluster lab runbook resume ab12"
    set_cluster_cli_options(Path("/srv/my cluster.toml"), tmp_path)
    assert format_runbook_resume_command("ab12") == "watchkeeper --cluster '/srv/my cluster.toml' runbook resume ab12"
