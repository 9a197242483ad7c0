"""The approved files are exactly those that the tests compare, and `screenshots/` has those that the documents show."""

from pathlib import Path

import pytest

from tests.documents import ANIMATION
from tests.screens import (
    test_balancer_screens,
    test_connections_screens,
    test_deployment_screens,
    test_detail_screens,
    test_file_update_screens,
    test_fleet_screens,
    test_flows,
    test_log_screens,
    test_machine_patch_flow,
    test_machine_screens,
    test_maintenance_screens,
    test_manual_screens,
    test_new_host_screens,
    test_operations_screens,
    test_operator_screens,
    test_recovery_screens,
    test_regular_work_flows,
    test_repair_screens,
    test_replacement_screens,
    test_replay_screens,
    test_resize_screens,
    test_runbook_screens,
    test_screens,
    test_shell_screens,
    test_sudo_screens,
    test_takeover_screens,
    test_timeline_screens,
    test_unmanaged_screens,
    test_what_if_screens,
)
from tests.screens.approved import APPROVED, COLOURED_CASES, SCREENSHOTS, list_files, list_shown_pictures

CASES = (
    *test_balancer_screens.SCREENS,
    *test_connections_screens.SCREENS,
    *test_deployment_screens.SCREENS,
    *test_detail_screens.SCREENS,
    *test_detail_screens.TOLD,
    *test_fleet_screens.SCREENS,
    *test_flows.SCREENS,
    *test_log_screens.SCREENS,
    *test_operations_screens.SCREENS,
    *test_operator_screens.SCREENS,
    *(f"runbook-{state}" for state in test_runbook_screens.SCREENS),
    *test_regular_work_flows.SCREENS,
    *test_repair_screens.SCREENS,
    *test_replacement_screens.SCREENS,
    *test_replay_screens.SCREENS,
    *test_resize_screens.SCREENS,
    *test_new_host_screens.SCREENS,
    *test_machine_patch_flow.SCREENS,
    *test_machine_screens.SCREENS,
    *test_maintenance_screens.SCREENS,
    *test_manual_screens.SCREENS,
    *test_screens.SCREENS,
    *(f"{screen}-connecting" for screen in test_screens.CONNECTING),
    *test_file_update_screens.SCREENS,
    *test_recovery_screens.SCREENS,
    *test_shell_screens.SCREENS,
    *test_sudo_screens.SCREENS,
    *test_takeover_screens.SCREENS,
    *test_timeline_screens.SCREENS,
    *test_what_if_screens.SCREENS,
    *test_unmanaged_screens.SCREENS,
)


def list_compared_files() -> list[Path]:
    return [file for name in CASES for file in list_files(name).values()]


def test_every_file_belongs_to_exactly_one_case(request: pytest.FixtureRequest) -> None:
    """`make snapshots` deletes the files that belong to none."""
    compared = list_compared_files()
    assert len(compared) == len(set(compared))
    files = {path for folder in (SCREENSHOTS, APPROVED) for path in folder.rglob("*") if path.is_file()}
    unused = files - {*compared, ANIMATION, SCREENSHOTS / "README.md"}
    while unused and request.config.getoption("update_snapshots"):
        unused.pop().unlink()
    assert not unused


def test_every_picture_of_the_documents_is_compared() -> None:
    assert list_shown_pictures() - set(list_compared_files()) == {ANIMATION}


def test_every_coloured_case_exists() -> None:
    assert COLOURED_CASES - set(CASES) == set()
