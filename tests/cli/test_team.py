"""The runs of other operators on the command line."""

import asyncio
import json
import os
from pathlib import Path
from unittest.mock import patch

import pytest
from click.testing import CliRunner

from console.change.journal.record import identify_writer
from console.cli.common.exit_codes import run_for_exit_code
from console.cli.root import root
from console.cluster.snapshot import Admin
from console.config.clusterfile import ClusterFileError
from console.watch.instances.plugin_instances import PluginInstances
from tests.change.sharing.colleagues import CLUSTER, kill_run, stop_patch
from tests.cli.conftest import environment
from tests.memory import cluster_file, world

pytestmark = pytest.mark.virtual_time(step_s=0.5)


def call(folder: Path, *arguments: str, text: str = "") -> tuple[int, str, str]:
    """Exit code, stdout and stderr; the cluster in memory is kept."""
    (path := folder / "shop.toml").write_text(text or cluster_file(CLUSTER))
    with CliRunner().isolation(env={**dict.fromkeys(os.environ), **environment(folder)}) as streams:
        code = run_for_exit_code(lambda: root.main([*arguments, "--cluster", str(path)], standalone_mode=False))
        return code, streams[0].getvalue().decode(), streams[1].getvalue().decode()


def test_a_runbook_is_listed_reported_and_rolled_back_after_a_confirmation(tmp_path: Path) -> None:
    run = asyncio.run(stop_patch(tmp_path))
    code, out, err = call(tmp_path, "runbook", "resume")
    assert (code, out, f"`watchkeeper runbook resume {run}` takes it over" in err) == (0, "", True)
    assert "ann  stop app1  done  a test" in call(tmp_path, "journal", "team")[1]
    report = call(tmp_path, "runbook", "report", run, "--details")[1]
    assert all(text in report for text in ("stopped by: ann@", "systemctl stop app1", "read from the replica set"))
    assert f"Use `watchkeeper runbook resume {run}`" in call(tmp_path, "journal", "resume", run)[2]
    command = ("runbook", "resume", run, "--roll-back", "--confirm", CLUSTER)
    code, _, err = call(tmp_path, *command)
    assert (code, "give --take-over" in err, world(CLUSTER).stopped_nodes) == (2, True, {"app1"})
    code, out, _ = call(tmp_path, *command, "--take-over")
    assert (code, world(CLUSTER).stopped_nodes) == (5, {"app1"})  # the start would end the hold of ann
    assert "`--accept 'start app1'`" in out
    assert (call(tmp_path, *command, "--accept", "start app1")[0], world(CLUSTER).stopped_nodes) == (0, set())
    code, _, err = call(tmp_path, *command, "--state-dir", str(tmp_path / "ann"))
    assert (code, "has ended it: rolled back" in err) == (3, True)


@pytest.mark.parametrize(("verb", "state"), [("resume", Admin.MAINT), ("undo", Admin.READY), ("close", Admin.DRAIN)])
def test_a_single_run_is_taken_over(tmp_path: Path, verb: str, state: Admin) -> None:
    asyncio.run(kill_run(tmp_path, "maint", "app2"))
    change = json.loads(call(tmp_path, "journal", "team", "--json")[1])
    assert (change["what"], change["outcome"]) == ("maint app2", "interrupted")
    assert "ann  step.intent  step 1" in call(tmp_path, "journal", "team", change["run"])[1]
    options = () if verb == "close" else ("--yes", "--json")
    code, out, err = call(tmp_path, "journal", verb, change["run"], "--take-over", "--reason", "a test", *options)
    assert (code, world(CLUSTER).get_admin_states("app2")) == (0, {state}), out + err
    assert "planned from your file" in err
    assert call(tmp_path, "journal", "unfinished") == (0, "", "")


def test_an_unreadable_list_is_not_shown_as_empty(tmp_path: Path) -> None:
    world(CLUSTER).lease_store.refusal_reason = "no Primary found"
    assert call(tmp_path, "journal", "team") == (
        2,
        "",
        "Error: Cannot read the changes of the team: no Primary found\n",
    )


@pytest.mark.parametrize("command", ["journal unfinished", "runbook resume", "runbook report {}"])
@pytest.mark.thorough
def test_the_local_journal_is_read_without_the_cluster(tmp_path: Path, command: str) -> None:
    arguments = (*command.format(asyncio.run(stop_patch(tmp_path))).split(), "--state-dir", str(tmp_path / "ann"))
    expected = 0, call(tmp_path, *arguments)[1]
    assert call(tmp_path, "--read-only", *arguments)[:2] == expected
    with patch.object(PluginInstances, "from_file", side_effect=ClusterFileError("invalid setting")):
        assert call(tmp_path, *arguments)[:2] == expected
    needs_file = command == "runbook resume"
    assert call(tmp_path, *arguments, text="[broken")[:2] == ((2, "") if needs_file else expected)
    world(CLUSTER).lease_store.refusal_reason = "no Primary found"
    assert call(tmp_path, *arguments)[:2] == expected


@pytest.mark.thorough
def test_a_report_has_the_name_stated_on_a_shared_account(tmp_path: Path) -> None:
    with patch.dict(identify_writer(), {"user.stated": "Carol"}):
        run = asyncio.run(stop_patch(tmp_path))
    assert "stated: Carol" in call(tmp_path, "runbook", "report", run)[1]
