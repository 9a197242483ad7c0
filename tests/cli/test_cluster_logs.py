"""`logs` without a node, on a cluster in memory."""

import asyncio
import json
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from console.base.system.tasks import TaskOwner
from console.cli.output import tables
from console.cli.output.cluster_logs import ClusterLogPrinter, LogOptions
from console.cli.root import root
from console.cluster.evidence.log_entries import LogExcerpt
from tests.cluster.logged import CAUSE, NOISE, STATE_CHANGE, make_entry, make_site_logs
from tests.memory import WORLDS_BY_NAME, World, cluster_file
from tests.tui.logging_site import LoggingSession

Command = Callable[..., Result]
JSON_REFERENCE = Path(__file__).parents[2] / "docs/reference/json.md"


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setitem(WORLDS_BY_NAME, "logging", world := World())
    world.log_entries = make_site_logs(datetime.now(UTC))
    world.log_problems["db3"] = "permission denied"
    return world


@pytest.fixture
def run(world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Command:
    monkeypatch.setattr(tables, "is_plain_output", False)
    monkeypatch.setattr(tables, "stdout", tables.stdout)
    (tmp_path / "memory.toml").write_text(cluster_file("logging"))
    options = ["--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state")]
    return lambda words, typed=None: CliRunner().invoke(root, [*options, *words.split()], input=typed)


def test_the_groups_are_printed_with_the_onset_and_what_was_not_read(run: Command) -> None:
    result = run("logs")
    title, _, *rows = result.stdout.splitlines()
    assert title.startswith("Errors of all nodes, last 15 min: 2 new since ")
    assert [row.split("  ")[-1].strip() for row in rows] == [CAUSE, STATE_CHANGE, NOISE]
    assert result.stderr == "not read: service on db3: permission denied; run `watchkeeper config roles`\n"
    assert result.exit_code == 0


@pytest.mark.thorough
def test_json_has_the_same_groups_and_only_documented_keys(run: Command) -> None:
    document = json.loads(run("logs --json").stdout)
    assert [(group["new"], group["count"]) for group in document["groups"]] == [(True, 41), (True, 2), (False, 290)]
    [line] = json.loads(run("logs --json --all --filter db1").stdout)["entries"]
    section = JSON_REFERENCE.read_text().partition("### `logs`")[2].partition("\n#")[0].replace("[]", "")
    keys = {*document, *document["groups"][0], *document["not_read"][0], *line}
    assert {key for key in keys if f"`{key}`" not in section} == set()


@pytest.mark.thorough
def test_period_onset_and_filter_can_be_chosen(run: Command) -> None:
    assert STATE_CHANGE not in run("logs --since 30s").stdout
    assert "3 new since" in run("logs --since 1h --new 30min").stdout
    assert "2 new since" in (text := run("logs --filter !Deprecated").stdout)
    assert NOISE not in text


@pytest.mark.thorough
def test_all_lines_are_merged_by_time(run: Command, world: World) -> None:
    times = [line.split()[0] for line in run("logs --all").stdout.splitlines()]
    assert times == sorted(times)
    assert len(times) == sum(map(len, world.log_entries.values()))


@pytest.mark.thorough
def test_unread_logs_are_not_reported_as_free_of_errors(run: Command, world: World) -> None:
    world.log_problems = dict.fromkeys(json.loads(run("logs --json").stdout)["nodes"], "permission denied")
    result = run("logs")
    assert (result.exit_code, result.stdout) == (5, "Errors of all nodes, last 15 min: no log could be read\n")


@pytest.mark.thorough
def test_a_remark_on_a_log_that_was_read_is_printed(run: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    async def read(_: object, node: str, **options: object) -> list[LogExcerpt]:
        return [LogExcerpt(node=node, source="mongod", location="getLog", fix="set log_path" if "db" in node else "")]

    monkeypatch.setattr("console.watch.inspection.cluster_logs.read_node_logs", read)
    assert run("logs").stderr == "in part: db1 db2 db3: set log_path\n"


@pytest.mark.parametrize("words", ["--lines 5", "--all app1", "--new 1h", "--since 0"])
def test_an_option_that_would_have_no_effect_is_refused(run: Command, words: str) -> None:
    result = run(f"logs {words}")
    assert result.exit_code == 2
    assert words.split()[0] in result.stderr


@pytest.mark.thorough
def test_plain_mode_names_each_value(run: Command) -> None:
    assert f"nodes app2; source nginx; message {CAUSE}" in run("--plain", "logs\n").stdout


@pytest.mark.virtual_time
async def test_following_prints_each_later_error_once_while_a_host_hangs(capsys: pytest.CaptureFixture[str]) -> None:
    session = LoggingSession()
    session.hanging["db2"] = asyncio.Event()
    printer = ClusterLogPrinter(session, session.snapshot, LogOptions(900, None, False, "", False))
    async with TaskOwner() as tasks:
        tasks.start("following", printer.follow())
        await asyncio.sleep(5)
        assert capsys.readouterr().err == "waiting for db2\n"
        session.world.log_entries["app1"].append(make_entry(datetime.now(UTC), 0, "a later error"))
        await asyncio.sleep(10)
    [line] = capsys.readouterr().out.splitlines()
    assert line.endswith("error   app1 nginx: a later error")
