"""`replay` and `report` without a terminal and in plain mode."""

import json
import shutil
from pathlib import Path

import pytest

from console.cli.output import tables
from tests.cli.conftest import watchkeeper
from tests.memory import WORLDS_BY_NAME, cluster_file
from tests.presentation.replay.failover import CLUSTER, damage_snapshot, record_failover

pytestmark = pytest.mark.virtual_time
AT_FAILURE = ("--at", "2026-11-23T03:05:02")


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A user with one cluster and its recording, which is kept whatever the date is."""
    clusters = tmp_path / ".config/watchkeeper/clusters"
    clusters.mkdir(parents=True)
    (clusters / "shop.toml").write_text(cluster_file(CLUSTER) + "[recording]\nconsole = false\n")
    record_failover(tmp_path / "state")
    monkeypatch.chdir(tmp_path)
    for name in ("stdout", "is_plain_output"):  # plain mode changes them
        monkeypatch.setattr(tables, name, getattr(tables, name))
    return tmp_path


def test_a_moment_is_printed_without_contacting_the_cluster(home: Path) -> None:
    code, out, _ = watchkeeper(home, "replay", *AT_FAILURE)
    assert (code, WORLDS_BY_NAME) == (0, {})
    assert out.startswith("REPLAY, not the current state")
    assert "there is no Primary" in out
    document = json.loads(watchkeeper(home, "replay", *AT_FAILURE, "--event", "1", "--step", "-1", "--json")[1])
    assert (document["at"][:19], document["replay"]["notes"]) == ("2026-11-23T03:05:05", [])


def test_plain_mode_has_replay_and_charts(home: Path) -> None:
    code, out, _ = watchkeeper(home, "--plain", typed=f"replay {' '.join(AT_FAILURE)}\ncharts 7d app9\n")
    assert code == 0
    assert "there is no Primary" in out
    assert "no values of app9 were recorded in the last 7 d" in out


def test_an_export_opens_without_the_cluster_also_if_it_is_damaged(home: Path) -> None:
    _, out, _ = watchkeeper(home, "replay", "--export", "night", "--from", "2026-11-23T03:04")
    assert out == "Saved 2026-11-23 03:04:00 to 03:07:00 UTC as night\n"
    for folder in (".config", "state"):
        shutil.rmtree(home / folder)
    damage_snapshot(home / "night", 330)
    code, out, _ = watchkeeper(home, "replay", "night", "--at", "03:05")
    assert code == 0
    assert "there is no Primary" in out
    assert "note: The snapshots from 2026-11-23 03:05:25 UTC to 03:07:00 UTC are damaged" in out
    assert "No snapshot of 03:06:00 UTC" in watchkeeper(home, "replay", "night", "--at", "03:06")[1]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("replay --at noon", "such as 03:10"),
        ("replay 03:10", "a time with --at"),
        ("replay state", "not a file"),
        ("replay .config/watchkeeper/clusters/shop.toml", "Check that it is a recording"),
        ("replay --from 03:00", "period of --export"),
        ("replay --export state", "it exists"),
        ("replay --export new --from 2026-11-24 --to 2026-11-23", "before its start"),
        ("replay --export new --at 2020-01-01", "There is no snapshot"),
        ("replay --state-dir other", "There is no recording"),
    ],
)
def test_a_mistake_is_explained(home: Path, line: str, message: str) -> None:
    code, out, err = watchkeeper(home, *line.split())
    assert (code, out) == (2, "")
    assert message in err


def test_a_report_comes_from_the_recording_or_from_an_export(home: Path) -> None:
    watchkeeper(home, "replay", "--export", "night")
    code, markdown, _ = watchkeeper(home, "report", *AT_FAILURE)
    assert code == 0
    assert markdown.startswith("# db1 failed, db2 took over, writes stopped for ")
    shutil.rmtree(home / ".config")
    assert watchkeeper(home, "report", "night")[1] == markdown
    assert "<svg" in watchkeeper(home, "report", "night", "--at", "03:05", "--html")[1]
    code, _, err = watchkeeper(home, "report", "night", "--at", "01:00")
    assert code == 2
    assert watchkeeper(home, "report", "night", *err.splitlines()[-1].split()[:2])[1] == markdown
