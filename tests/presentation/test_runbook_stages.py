"""The stages of a runbook are listed in plain words, also before its parameters have values."""

from pathlib import Path

import pytest

from console.change.runbook import Runbook
from console.config.locations import find_runbooks
from console.presentation.runbooks import present_stages

BUNDLED = find_runbooks(Path("/nonexistent"))


def test_a_stage_says_once_what_it_does() -> None:
    stages = Runbook.read(BUNDLED["add-capacity"]).table.stages
    assert [row.value for row in present_stages(stages, {"member": "db4"}, {})][:4] == [
        "check that there are no critical findings",
        "add the application server (add-server)",
        "wait until every app server serves, up to 2 min",
        "add the member (add-secondary db4)",
    ]


@pytest.mark.parametrize("name", BUNDLED)
def test_no_placeholder_is_shown(name: str) -> None:
    assert "{" not in str(present_stages(Runbook.read(BUNDLED[name]).table.stages, {}, {}))
