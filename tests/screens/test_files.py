"""`screenshots/` holds exactly the files that the tests compare, and a difference from them is noticed."""

from pathlib import Path

import pytest

from tests.cluster.pictures import calm
from tests.screens import (
    approved,
    test_connections_screens,
    test_detail_screens,
    test_fleet_screens,
    test_runbook_screens,
    test_screens,
    test_timeline_screens,
    test_topology_screens,
)
from tests.screens.approved import SCREENSHOTS, Gallery, list_files
from tests.tui.fakes import StillSession, console_on

CASES = (
    *test_connections_screens.SCREENS,
    *test_detail_screens.SCREENS,
    *test_detail_screens.TOLD,
    *test_fleet_screens.SCREENS,
    *(f"runbook-{state}" for state in test_runbook_screens.SCREENS),
    *test_screens.SCREENS,
    *(f"{screen}-connecting" for screen in test_screens.CONNECTING),
    *test_timeline_screens.SCREENS,
    *test_topology_screens.SCREENS,
)


def test_every_file_belongs_to_exactly_one_case() -> None:
    compared = [SCREENSHOTS / file for name in CASES for file in list_files(name).values()]
    assert len(compared) == len(set(compared))
    assert {path for path in SCREENSHOTS.rglob("*") if path.is_file()} - set(compared) == set()


async def test_a_screen_that_differs_fails_at_every_size(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"APPROVE": False, "PICTURES": None, "TIMEOUT_S": 0.2}.items():
        monkeypatch.setattr(approved, name, value)
    with pytest.raises(AssertionError, match=r"(?s)60x20\.txt.*80x24\.txt.*120x40\.svg.*\n *- Help: every key"):
        await Gallery(tmp_path)(console_on(StillSession(calm()), tmp_path), "help", lambda pilot: pilot.pause())
    assert (tmp_path / "help/default-80x24.svg").exists()
