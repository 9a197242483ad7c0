"""What a person reads at a terminal; pipes, `--plain` and `--json` keep the formats that scripts know."""

import asyncio
import io
import os
import pwd
import re
import sys
from collections.abc import Iterable
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace
from rich.cells import cell_len
from rich.console import Console

from console.change.journal import Journal
from console.cli.common.exit_codes import run_for_exit_code
from console.cli.output import tables
from console.cli.output.page import lay_out_table, lay_out_text
from console.cli.output.status_page import lay_out_snapshot, lay_out_verdict
from console.cli.root import root
from console.cluster.findings.titles import make_title
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Admin, Hold
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.card import list_causes
from console.presentation.lines import Line, Span
from tests.change.sharing.colleagues import CLUSTER, kill_run
from tests.cli.conftest import environment
from tests.cluster.faults import FAULTS
from tests.cluster.pictures import AT, begun, calm, draining, empty, unknown, with_spares
from tests.memory import cluster_file

TIME_PATTERN = re.compile(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?( UTC|Z|\+00:00)")
COLOUR_PATTERN = re.compile(r"\x1b\[(?:\d+;)*3\dm")
LONG_REASON = "patch db1 before the weekend, as agreed with the database team on Thursday"
PAGES = ("status", "readiness", "timeline", "journal show", "journal show --changes")
SNAPSHOTS = {"calm": calm, "spares": lambda: with_spares(calm()), "unknown": unknown, "begun": begun, "empty": empty}


def call(folder: Path, typed: str, *, columns: int | None = None, text: str = "", **variables: str) -> str:
    """The output of a command; with `columns`, at a terminal of that width."""
    (path := folder / "shop.toml").write_text(text or cluster_file(folder.name, failover=True))
    terminal = {"LC_ALL": "C.UTF-8", "COLUMNS": str(columns or 80)}
    with CliRunner().isolation(env=dict.fromkeys(os.environ) | environment(folder) | terminal | variables) as streams:
        sys.stdout.isatty = lambda: columns is not None  # type: ignore[method-assign]
        run_for_exit_code(lambda: root.main(["--cluster", str(path), *typed.split()], standalone_mode=False))
        return streams[0].getvalue().decode()


def read(lines: Iterable[Line]) -> list[str]:
    return ["".join(span.text for span in line).rstrip() for line in lines]


def find_column(line: str, text: str) -> int:
    return cell_len(line[: line.index(text)])


@pytest.fixture(autouse=True)
def _colourless_output(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tables, "stdout", Console(highlight=False, color_system=None, width=80))
    monkeypatch.setattr(tables, "is_plain_output", False)


@pytest.fixture
def site(tmp_path: Path) -> Path:
    """A healthy cluster whose journal has two changes."""
    (tmp_path / "state").mkdir()
    journal = Journal.open(tmp_path / "state", tmp_path.name)
    for run, action, target, reason in ("a3f2", "drain", "app2", "更新"), ("b4c1", "restart", "db1", LONG_REASON):
        fields = {"run": run, "action": action, "target": target}
        title = f"{action.capitalize()} {target}"
        journal.append_blocking("plan.confirmed", **fields, reason=reason, detail={"title": title})
        journal.append_blocking("plan.finished", **fields, outcome="done", detail={"says": f"{title}: done"})
    journal.close()
    return tmp_path


def test_columns_are_aligned_by_the_width_of_their_characters() -> None:
    rows = [[Span("数据库一"), Span("up"), Span("7")], [Span("db2"), Span("down"), Span("120")]]
    assert read(lay_out_table(rows, 80, right_aligned=(2,))) == ["数据库一  up      7", "db2       down  120"]


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        ("the writes paused for 12 s at step-down", ["the writes paused for", "12 s at step-down"]),
        ("if it is done, use `ready app2`", ["if it is done, use", "`ready app2`"]),
        ("see /var/log/mongodb/mongod.log.1 now", ["see", "/var/log/mongodb/mongod.log.1", "now"]),
        ("更新" * 8, ["更新" * 6, "更新" * 2]),
        ("▲ clients must switch to lb2", ["▲ clients must switch to", "  lb2"]),
        ("a \x1b[2J b", ["a \\x1b[2J b"]),
    ],
)
def test_text_is_wrapped_between_words(text: str, lines: list[str]) -> None:
    assert read(lay_out_text(Span(text), 24)) == lines


@pytest.mark.parametrize("width", [60, 80, 120])
@pytest.mark.parametrize("name", [*SNAPSHOTS, *FAULTS])
def test_the_status_begins_with_the_verdict_fits_and_names_each_cause(name: str, width: int) -> None:
    snapshot = (SNAPSHOTS | FAULTS)[name]()
    lines = read(lay_out_snapshot(snapshot, width))
    assert lines[0][2:].startswith(assess_cluster(snapshot).label)
    assert max(map(cell_len, lines)) <= width
    words = " ".join(" ".join(lines).split())
    assert all(make_title(cause) in words for cause in list_causes(snapshot))
    assert ("No findings." in lines) == (not snapshot.findings)


def test_the_status_has_the_tiers_in_the_order_of_a_request_with_their_spares() -> None:
    snapshot = with_spares(calm())
    lines = read(lay_out_snapshot(snapshot, 80))
    titles = [match[0] for line in lines if (match := re.match("BALANCERS|SERVERS|REPLICA SET", line))]
    assert titles == ["BALANCERS", "SERVERS", "REPLICA SET"]
    assert any(re.match(rf"  {snapshot.spare_members[0].name} +○ spare", line) for line in lines)
    assert len(lay_out_snapshot(calm(), 80)) <= 22


def test_the_status_names_a_hold_once() -> None:
    hold = Hold(target="app2", admin=Admin.DRAIN, owner="ann", reason="kernel", since=AT, until=None)
    snapshot = assess_snapshot(replace(draining(), holds=(hold,)))
    assert "\n".join(read(lay_out_snapshot(snapshot, 400))).count("by ann at") == 1


def test_an_outage_does_not_say_what_can_be_lost() -> None:
    assert "can lose" in " ".join(read(lay_out_verdict(calm(), 80)))
    assert "can lose" not in " ".join(read(lay_out_verdict(FAULTS["majority-lost"](), 80)))


@pytest.mark.virtual_time
@pytest.mark.parametrize("command", [*PAGES, "timeline --events"])
def test_a_page_fits_the_terminal_and_has_no_colour_without_a_fault(
    site: Path, command: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert max(map(cell_len, call(site, command, columns=80).splitlines())) <= 80
    monkeypatch.setattr(tables, "stdout", Console(file=(out := io.StringIO()), color_system="standard"))
    call(site, command, columns=80)
    coloured = [line for line in out.getvalue().splitlines() if COLOUR_PATTERN.search(line)]
    assert "\x1b[" in out.getvalue()
    assert [line for line in coloured if "?" not in line] == []


@pytest.mark.virtual_time
@pytest.mark.parametrize("command", PAGES)
def test_a_page_is_ascii_where_the_console_is(site: Path, command: str) -> None:
    assert not call(site, command, columns=80).isascii()
    assert call(site, f"--ascii {command}", columns=80).isascii()
    assert call(site, command, columns=80, LC_ALL="C").isascii()


@pytest.mark.virtual_time
def test_the_readiness_of_a_healthy_site_fits_one_screen_and_leads_to_all_tests(site: Path) -> None:
    lines = call(site, "readiness", columns=80).splitlines()
    assert len(lines) <= 22  # the command and the next prompt need a line each
    assert "No test has failed" in lines[0]
    assert "`watchkeeper --plain readiness`" in lines[-1]
    passed_count = call(site, "--plain readiness", columns=80).count(": passed: ")
    assert f"tests: {passed_count} passed, 0 failed" in lines[1]


@pytest.mark.virtual_time
def test_readiness_shows_a_failed_test_and_an_accepted_risk(tmp_path: Path) -> None:
    two_racks = cluster_file(tmp_path.name, failover=True).replace("rack-c", "rack-b")
    page = call(tmp_path, "readiness", columns=80, text=two_racks)
    assert page.startswith("▲ 1 failure would not be survived\n")
    assert '▲ rack-b fails the test "takeover"\n  found  1 of 3 votes, 2 needed [takeover-fails]\n  next   ' in page
    risk = '[[accepted_risks]]\ncode = "takeover-fails"\nsubject = "rack-b"\nreason = "two racks"\nuntil = 2999-03-01\n'
    page = call(tmp_path, "readiness", columns=80, text=two_racks + risk)
    assert "○ Accepted risk: takeover-fails of rack-b\n" in page
    assert "fails the test" not in page


@pytest.mark.virtual_time
def test_changes_have_aligned_results_and_the_newest_is_first(site: Path) -> None:
    summary, _, titles, _, *rows = call(site, "journal show --changes", columns=80).splitlines()
    assert summary == "This journal: 2 changes; the newest first"
    assert (rows[0][-4:], rows[-1][-4:]) == ("b4c1", "a3f2")
    assert find_column(titles, "result") == find_column(rows[0], "done") == find_column(rows[-1], "done")


@pytest.mark.virtual_time(step_s=0.5)
def test_who_did_what_has_one_format(tmp_path: Path) -> None:
    asyncio.run(kill_run(tmp_path, "maint", "app2"))
    commands = "timeline", "journal team", "journal show --changes"
    options = {"text": cluster_file(CLUSTER), "WATCHKEEPER_STATE_DIR": str(tmp_path / "ann")}
    pages = [call(tmp_path, command, columns=120, **options) for command in commands]
    titles = r"\nUTC       who did what +result +run\n[\d-]{10}\n"
    row = r'\d\d:\d\d  [●▲]  ann: put app2 into maintenance \("a test"\)  \S.*  \w{8}\n'
    assert all(re.search(titles + row, page) for page in pages), pages
    colleague = call(tmp_path, "journal team", columns=200, text=cluster_file(CLUSTER))
    assert re.match(r"▲ .*takes it over\n\n▲ All operators of shop: 1 change; 1 unfinished", colleague, re.DOTALL)


@pytest.mark.virtual_time
def test_the_records_begin_with_the_last_change(site: Path) -> None:
    page = call(site, "journal show", columns=200)
    assert re.match(rf'● Last change: \S+: restart db1 \("{LONG_REASON}"\): done\n', page)
    assert re.search(r'run a3f2, \S+: drain app2 \("更新"\)\n  1  \S+  started  .*\n  2  \S+  ended    Drain', page)


PLAIN_LINES = {
    "journal show --last 2": f"""\
3  TIME  USER  b4c1  started  restart db1  {LONG_REASON}  Restart db1
4  TIME  USER  b4c1  ended  restart db1  Restart db1: done
""",
    "journal show --changes": f"TIME  USER  drain app2  done  更新\nTIME  USER  restart db1  done  {LONG_REASON}\n",
    "timeline": f"""\
TIME  USER: restart db1 ("{LONG_REASON}")  done
TIME  USER: drain app2 ("更新")  done
""",
}
STATUS_FOR_SCRIPTS = """\
NAME (test) at TIME
can lose: 2 application servers, 1 member, 1 load balancer (if clients switch)
verdict: HEALTHY
requests succeed: not measured (EVIDENCE)
writes succeed: yes (EVIDENCE)
application server  health  pools                       sessions  health check ms  seen     |
app1                up      lb1 ready/up, lb2 ready/up  0         3                0.0 s ago|
app2                up      lb1 ready/up, lb2 ready/up  0         3                0.0 s ago|
app3                up      lb1 ready/up, lb2 ready/up  0         3                0.0 s ago|
balancer  health  version  up for  seen     |
lb1       up      memory           0.0 s ago|
lb2       up      memory           0.0 s ago|
member  state      health  votes  lag  version  seen     |
db1     PRIMARY    up      1      0 s  memory   0.0 s ago|
db2     SECONDARY  up      1      0 s  memory   0.0 s ago|
db3     SECONDARY  up      1      0 s  memory   0.0 s ago|
no findings
""".replace("|", "")


def mask(text: str, folder: Path) -> str:
    """Without what differs from run to run."""
    text = re.sub(r"(?<= succeed: )([a-z ]+) \(.*\)", r"\1 (EVIDENCE)", TIME_PATTERN.sub("TIME", text))
    return re.sub(rf"\b{re.escape(pwd.getpwuid(os.getuid()).pw_name)}\b", "USER", text.replace(folder.name, "NAME"))


@pytest.mark.virtual_time
@pytest.mark.parametrize("command", PLAIN_LINES)
def test_the_history_has_the_same_lines_for_pipes_and_for_plain(site: Path, command: str) -> None:
    assert mask(call(site, command), site) == PLAIN_LINES[command]
    assert mask(call(site, f"--plain {command}", columns=80), site) == PLAIN_LINES[command]


@pytest.mark.virtual_time
def test_the_status_has_the_same_lines_for_pipes_and_for_plain(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tables, "stdout", Console(highlight=False, color_system=None, width=120, height=24))
    text = cluster_file(site.name)
    assert mask(call(site, "status", text=text), site) == STATUS_FOR_SCRIPTS
    assert mask(call(site, "--plain status", columns=120, text=text), site) == STATUS_FOR_SCRIPTS


@pytest.mark.virtual_time
def test_readiness_has_the_same_lines_for_pipes_and_for_plain(site: Path) -> None:
    piped = mask(call(site, "readiness"), site)
    assert piped.startswith("readiness of NAME at TIME\nverdict: HEALTHY\nrequests succeed: ")
    assert "\n\nmachine app1\n  if it fails now:\n    clients: service continues\n    takeover: passed: " in piped
    assert re.search(r"\nresult: .*\ntests: \d+ passed, 0 failed, 0 accepted, \d+ not checked\n$", piped)
    plain = mask(call(site, "--plain readiness", columns=80), site)
    assert plain == piped


@pytest.mark.virtual_time(step_s=0.5)
def test_the_team_has_the_same_lines_for_pipes_plain_and_json(tmp_path: Path) -> None:
    asyncio.run(kill_run(tmp_path, "maint", "app2"))
    run = partial(call, tmp_path, text=cluster_file(CLUSTER))
    piped = mask(run("journal team"), tmp_path)
    assert re.match(r"\w{8}  TIME  ann  maint app2  interrupted  a test\n", piped)
    assert mask(run("--plain journal team", columns=80), tmp_path) == piped
    assert run("journal team --json", columns=80) == run("journal team --json") != ""
    assert run(f"--plain journal team {piped[:8]}", columns=80) == run(f"journal team {piped[:8]}") != ""
    assert run(f"journal team {piped[:8]}", columns=80).startswith("▲ Last change: ann: ")


@pytest.mark.virtual_time
@pytest.mark.parametrize("command", PAGES)
def test_json_is_the_same_at_a_terminal(site: Path, command: str) -> None:
    piped = call(site, f"{command} --json")
    assert piped.startswith("{")
    assert mask(call(site, f"{command} --json", columns=80), site) == mask(piped, site)
