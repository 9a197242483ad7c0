"""The command `timeline` shows the incidents of an earlier console, and the changes of all operators."""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.change.journal.history import JournalHistory, add_shared_changes
from console.change.sharing.work import list_shared_changes
from console.cluster.incidents.incident import Cause, Incident, PrimaryElection
from console.cluster.incidents.timeline import build_timeline
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.history import build_history
from console.watch.recording.location import find_recording_path
from console.watch.recording.writer import RecordingWriter
from tests.change.action_cases import start_confirmed
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.cli.conftest import watchkeeper
from tests.cluster.incidents.series import at, feed, kill
from tests.cluster.pictures import AT, calm
from tests.memory import cluster_file


def test_stored_incidents_are_shown_and_a_damaged_recording_is_named(tmp_path: Path) -> None:
    (file := tmp_path / "shop.toml").write_text(cluster_file("shop"))
    path = find_recording_path(ClusterFile.read(file, PluginLoader((find_bundled_dir("plugins"),))), tmp_path)
    start_s = int((datetime.now(UTC) - AT).total_seconds()) - 3600
    tracker = feed((5, calm()), (9, kill(calm(), "lb1", "lb2")), (9, calm()), start_s=start_s)
    with RecordingWriter(path, "shop") as writer:
        writer.append(replace(calm(), at=at(start_s + 23)), (), tracker.incidents)
    arguments = "timeline", "--cluster", str(file), "--state-dir", str(tmp_path)

    gap, incident = map(json.loads, watchkeeper(tmp_path, *arguments, "--json")[1].splitlines())
    assert gap["unobserved"][0]["reason"] == "no console or recorder was running"
    assert incident["cause"]["subjects"] == ["lb1", "lb2"]
    assert [(part["service"], part["lasted_s"]) for part in incident["interruptions"]] == [("requests", 9)]

    assert "lb1" in watchkeeper(tmp_path, *arguments, "--since", "2h")[1]
    [recent] = watchkeeper(tmp_path, *arguments, "--since", "30min")[1].splitlines()
    assert "Not observed" in recent  # it began earlier, but has lasted until now

    path.write_bytes(b"not a database" * 1000)
    code, out, err = watchkeeper(tmp_path, *arguments)
    assert (code, out) == (0, "no incidents are known, and the journal has no changes\n")
    assert "Recorded incidents are missing" in err


@pytest.mark.virtual_time(step_s=0.5)
async def test_a_colleague_gets_the_same_changes_with_their_elections(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        for action, target in (("drain", "app2"), ("step-down", "db1")):
            await start_confirmed(ann, ann.make_plan(action, target)).wait()
        await ann.sharing.sync()
    async with open_console(tmp_path, "bob") as bob:
        shared = list_shared_changes(bob.team.list_runs())
    elected_at = shared[0].at + (shared[0].ended_at - shared[0].at) / 2
    election = Incident(
        id="term-2",
        kind="event",
        cause=Cause(code="election", text="election for an unknown reason"),
        started_at=elected_at - timedelta(seconds=8),
        is_reconstructed=True,
        elections=(PrimaryElection(at=elected_at, term=2, member="db2"),),
    )
    seen = {}
    for user in ("ann", "bob"):
        journal = JournalHistory(tmp_path / user, CLUSTER)
        journal.read_new(None)
        changes, entries = add_shared_changes(journal.changes, journal.entries, shared)
        history = build_history(build_timeline([election], entries), changes)
        seen[user] = [(entry.summary, entry.election_text) for entry in history]
    assert seen["bob"] == seen["ann"]
    assert [text for _, text in seen["bob"]] == ["db2 took over", ""]


def test_piped_output_has_the_changes_of_a_colleague(tmp_path: Path) -> None:
    (file := tmp_path / "shop.toml").write_text(cluster_file("shop"))
    ann = "--cluster", str(file), "--state-dir", str(tmp_path / "ann")
    assert watchkeeper(tmp_path, "run", "drain", "app2", "--reason", "kernel", "--yes", *ann)[0] == 0
    with patch("tests.cli.conftest.WORLDS_BY_NAME", {}):  # the cluster of the first command stays
        _, out, _ = watchkeeper(tmp_path, "timeline", "--json", "--cluster", str(file))
    [action] = json.loads(out)["actions"]
    assert (action["title"], action["reason"], action["outcome"]) == ("drain app2", "kernel", "done")
