"""What the options of `runbook run` confirm, and what its exit code says."""

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from tests.cli import conftest
from tests.memory import cluster_file
from tests.memory.world import WORLDS_BY_NAME, World, world

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

CONFIRMED = ("--reason", "a test", "--confirm", "shop")


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[World]:
    """One cluster for all commands of a test."""
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))
    WORLDS_BY_NAME.clear()
    with patch.object(conftest, "WORLDS_BY_NAME", {}):
        yield world("shop")


def run(folder: Path, *words: str) -> tuple[int, str]:
    code, out, err = conftest.watchkeeper(folder, "--cluster", str(folder / "shop.toml"), *words)
    return code, out + err


def find_run_id(output: str) -> str:
    return output.partition("`watchkeeper runbook resume ")[2].partition("`")[0]


def test_an_unsafe_stage_is_accepted_only_by_its_name(tmp_path: Path, shop: World) -> None:
    shop.spares["db4"] = replace(shop.spares["db4"], databases=(("vault", 2**20),))
    nodes = ("--param", "server=app4", "--param", "member=db4")
    code, output = run(tmp_path, "runbook", "run", "add-capacity", *nodes, *CONFIRMED)
    assert (code, len(shop.config)) == (5, 3)
    assert "deletes the data on db4: vault" in output
    assert "--accept 'add the member'" in output
    resume = ("runbook", "resume", find_run_id(output), "--confirm", "shop", "--accept")
    assert run(tmp_path, *resume, "add the application server")[0] == 5
    assert run(tmp_path, *resume, "add the member")[0] == 0
    assert [member.votes for member in shop.config] == [1, 1, 1, 0]


@pytest.mark.usefixtures("shop")
def test_added_capacity_can_be_like_a_named_server(tmp_path: Path) -> None:
    nodes = ("--param", "server=app4", "--param", "member=db4", "--param", "like=app1")
    code, output = run(tmp_path, "runbook", "run", "add-capacity", *nodes, *CONFIRMED)
    assert code == 0
    assert "the backends of app1" in output


def test_no_option_but_a_name_ends_the_hold_of_a_colleague(tmp_path: Path, shop: World) -> None:
    assert run(tmp_path, "run", "maint", "app2", "--reason", "wrong key", "--yes")[0] == 0
    shop.lease_store.holds["app2"] = replace(shop.lease_store.holds["app2"], owner="ann@bastion")
    code, output = run(tmp_path, "run", "ready", "app2", "--reason", "a test", "--yes")
    assert code == 3
    assert "warning: work of other operators on app2" in output
    code, output = run(tmp_path, "runbook", "run", "ready", "app2", *CONFIRMED)
    assert (code, "--accept 'ready app2'" in output) == (3, True)
    assert shop.get_admin_states("app2") == {"maint"}


def test_a_recent_change_by_another_run_needs_again(tmp_path: Path, shop: World) -> None:
    assert run(tmp_path, "run", "step-down", "--reason", "a test", "--yes")[0] == 0
    move = ("runbook", "run", "move-primary", "--param", "to=db1", *CONFIRMED)
    code, output = run(tmp_path, *move)
    assert (code, "--again" in output, shop.primary != "db1") == (3, True, True)
    assert (run(tmp_path, *move, "--again")[0], shop.primary) == (0, "db1")


def test_a_run_that_stops_after_a_change_ends_with_5(tmp_path: Path, shop: World) -> None:
    assert run(tmp_path, "runbook", "run", "drain", "app1", "app2", "app3", *CONFIRMED)[0] == 5
    assert run(tmp_path, "runbook", "run", "drain", "app3", *CONFIRMED)[0] == 3


def test_sessions_that_remain_at_the_deadline_roll_the_stage_back(tmp_path: Path, shop: World) -> None:
    shop.balancers["lb1"].sessions["app", "app2"] = 1
    code, output = run(tmp_path, "runbook", "run", "maint", "app2", "--param", "deadline=5", *CONFIRMED)
    assert (code, "Rolled back" in output) == (3, True)
    assert shop.get_admin_states("app2") == {"ready"}


def test_rolling_patch_is_refused_because_nobody_would_patch(tmp_path: Path, shop: World) -> None:
    code, output = run(tmp_path, "runbook", "run", "rolling-patch", *CONFIRMED)
    assert (code, "run it in a terminal" in output, shop.command_log) == (2, True, [])


def test_check_ends_with_0_only_for_a_healthy_cluster(tmp_path: Path, shop: World) -> None:
    assert run(tmp_path, "check")[0] == 0
    shop.kill("db3")
    code, output = run(tmp_path, "check", "--json")
    assert (code, '"DEGRADED"' in output) == (3, True)
