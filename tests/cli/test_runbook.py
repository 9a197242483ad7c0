"""`runbook` without a terminal: list, show, run, resume and report."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from console.change.journal import Journal
from tests.change.runbook.shared_machines import put_on_machines
from tests.cli.conftest import Typing, watchkeeper
from tests.memory import cluster_file

pytestmark = pytest.mark.virtual_time

TEXT = """
title = "Weights"
purpose = "a test"
will_not = ["do more"]

[[parameters]]
name = "weight"
type = "integer"

[[stages]]
name = "all is well"
check = "every app server serves"

[[stages]]
name = "less for one"
action = "set-weight"
on = "app1"
with = { weight = "{weight}" }
"""

REFUSED = TEXT.replace('action = "set-weight"\non = "app1"\nwith = { weight = "{weight}" }', 'check = "no primary"')
"""Its second stage fails."""

MARKDOWN = """\
+++
title = "Weights, with words"
purpose = "a test"

[[stages]]
name = "all is well"
check = "every app server serves"

[[stages]]
name = "less for one"
action = "set-weight"
on = "app1"
with = { weight = 40 }
+++

Why there are two paragraphs.

This is the second.

## less for one

A server with less weight gets less traffic.

Its clients stay connected.
"""


@pytest.fixture
def memory(tmp_path: Path) -> str:
    path = tmp_path / "memory.toml"
    path.write_text(cluster_file("runbooks"))
    return str(path)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The directory of the user's runbooks."""
    made = tmp_path / ".config" / "watchkeeper" / "runbooks"
    made.mkdir(parents=True)
    (made / "weights.toml").write_text(TEXT)
    (made / "words.md").write_text(MARKDOWN)
    return made


def test_bundled_and_user_runbooks_are_listed(tmp_path: Path, folder: Path) -> None:
    _, out, _ = watchkeeper(tmp_path, "runbook", "list")
    assert "rolling-patch           Rolling operating-system patch" in out.splitlines()
    assert "weights                 Weights" in out.splitlines()


def test_a_runbook_is_shown_with_its_purpose_and_limits(tmp_path: Path) -> None:
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", "rolling-patch")
    assert "  will not: patch spare nodes" in out
    assert "  5: application servers, one at a time: for each app server\n" in out
    assert "\n    5.1: stop the node\n" in out


def test_the_downtime_and_each_rollback_are_shown(tmp_path: Path) -> None:
    path = tmp_path / "downtime.toml"
    path.write_text(
        'title = "Downtime"\npurpose = "a test"\n[[stages]]\nname = "ask"\nquestion = "Begin?"\ndowntime = true\n'
        '[[stages]]\nname = "all"\neach = "each app server"\n'
        '[[stages.stages]]\nname = "out"\naction = "maint"\non = "{target}"\ndowntime = true\n'
        '[[stages.stages]]\nname = "update"\nmanual = "Update {target}."\nrollback = "Restore {target}."\n'
    )
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", str(path))
    assert "Begin?\n    Downtime: you confirm it here with the name of the cluster.\n" in out
    assert "(maint the node)\n      Downtime: this stage is a part of it.\n" in out
    assert "Update the node.\n      Rollback: Restore the node.\n" in out


def test_manual_work_is_shown_in_the_lines_in_which_it_is_written(tmp_path: Path, memory: str) -> None:
    path = tmp_path / "hand.toml"
    path.write_text(
        'title = "By hand"\npurpose = "a test"\n[[stages]]\nname = "look"\nsays = "Once."\n'
        'manual = """\nDo this:\n  1. patch\n\n  2. look"""\n'
    )
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", str(path))
    assert "  1: look: manual step:\n      Do this:\n        1. patch\n\n        2. look\n    Once.\n" in out
    _, out, _ = watchkeeper(tmp_path, "runbook", "run", str(path), "--dry-run", "--cluster", memory)
    below = " " * 4
    assert out == f"needs input 1  look: Do this:\n{below}  1. patch\n\n{below}  2. look\n"


def test_a_complete_run_is_in_the_journal(tmp_path: Path, folder: Path, memory: str) -> None:
    words = ("--param", "weight=50", "--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, "runbook", "run", "weights", *words, "--json")
    moments = [json.loads(line) for line in out.splitlines()]
    assert code == 0
    assert [(m["kind"], m["stage"]) for m in moments if m["kind"] not in ("event", "plan")] == [
        ("stage", "1"),
        ("check", "1"),
        ("done", "1"),
        ("stage", "2"),
        ("done", "2"),
        ("check", ""),  # that the server had too few requests to be measured
        ("finished", ""),
    ]
    _, told, _ = watchkeeper(tmp_path, "runbook", "report", moments[0]["runbook_run"], "--details")
    lines = told.splitlines()
    assert lines[0] == "# Weights"
    assert any(line.startswith("- outcome: **done**") and "Not measured" in line for line in lines)
    assert "- parameters: weight = 50" in lines
    assert [line for line in lines if line.startswith("## ")] == [
        "## Machines",
        "## 1 all is well",
        "## 2 less for one",
        "## Journal",
    ]
    assert [
        line for line in lines if "step.intent: set the weight of app1 on every load balancer: lb1: set server" in line
    ]
    _, journal, _ = watchkeeper(tmp_path, "journal", "show", "--json")
    kinds = [json.loads(line)["kind"] for line in journal.splitlines()]
    assert next(kind for kind in kinds if kind.startswith("runbook.")) == "runbook.began"
    assert kinds.index("runbook.reached") < kinds.index("plan.confirmed") < kinds.index("runbook.finished")


def test_a_run_says_what_clients_got_in_all_stages_before_its_outcome(tmp_path: Path, memory: str) -> None:
    words = ("--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, "runbook", "run", "move-primary", "--param", "to=db2", *words)
    total, outcome = out.splitlines()[-2:]
    assert (code, outcome.endswith(": done")) == (0, True), out
    assert total.startswith("  Clients in all stages: "), out
    assert "writes paused for " in total


def test_the_journal_shows_the_records_of_a_runbook_in_one_short_line_each(
    tmp_path: Path, folder: Path, memory: str
) -> None:
    words = ("--param", "weight=50", "--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    watchkeeper(tmp_path, "runbook", "run", "weights", *words)
    _, out, _ = watchkeeper(tmp_path, "journal", "show")
    told = [line.split("  ", 3)[3] for line in out.splitlines()]
    run = told[0].partition(" ")[0]
    assert [line.removeprefix(f"{run}  ") for line in told if line.startswith(run) and "started" not in line] == [
        "runbook began  weights weight=50  a test",
        "stage reached  stage 1",
        "stage ended  stage 1  done  application servers in service: 3 of 3",
        "stage reached  stage 2",
        "runbook replied  stage 2  continue  Set the weight of app1 to 50",
        "stage ended  stage 2  done",
        "runbook finished  done  Not measured: whether app1 serves clients, because too few requests were counted",
    ]


@pytest.mark.parametrize(
    ("words", "code", "says"),
    [
        (("run", "wieghts"), 2, "no runbook 'wieghts'; did you mean 'weights'?"),
        (("run", "weights"), 2, "--param weight=VALUE is required"),
        (("run", "weights", "--param", "weight"), 2, "--param weight: expected NAME=VALUE"),
        (("run", "weights", "--param", "weight=x"), 2, "--param weight: expected a whole number, got 'x'"),
        (
            ("run", "weights", "--param", "weight=5"),
            2,
            "No terminal to confirm the plans of weights; give --confirm runbooks",
        ),
        (("run", "weights", "--param", "weight=5", "--confirm", "x"), 2, "expected the cluster's name, runbooks"),
        (("run", "failover-drill", "--confirm", "runbooks"), 2, "failover-drill asks questions"),
    ],
)
def test_an_impossible_run_is_an_error_message(
    tmp_path: Path, folder: Path, memory: str, words: tuple[str, ...], code: int, says: str
) -> None:
    ended, _, err = watchkeeper(tmp_path, "runbook", *words, "--reason", "a test", "--cluster", memory)
    assert ended == code
    assert says in err


def test_a_refused_stage_stops_the_run_and_shows_how_to_resume(tmp_path: Path, folder: Path, memory: str) -> None:
    (folder / "weights.toml").write_text(REFUSED)
    words = ("--param", "weight=50", "--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, "runbook", "run", "weights", *words)
    assert code == 3
    assert "stopped: less for one: Primary: db1 (expected: none)" in out
    _, left, _ = watchkeeper(tmp_path, "runbook", "resume", "--cluster", memory)
    assert ": weights on runbooks by " in left
    run = left.split(":")[0]
    assert f"To resume: `watchkeeper runbook resume {run}`" in out
    code, out, _ = watchkeeper(tmp_path, "runbook", "resume", run, "--confirm", "runbooks", "--cluster", memory)
    assert (code, "all is well" in out) == (3, False), "completed stages do not run again"


@pytest.fixture
def interrupted(tmp_path: Path) -> str:
    """A run that was stopped before its only stage, which is manual work."""
    text = 'title = "By hand"\npurpose = "a test"\n[[stages]]\nname = "look"\nmanual = "Look."\n'
    with closing(Journal.open(tmp_path / "state", "runbooks")) as journal:
        detail = {"runbook_run": "1a2b3c4d", "runbook": "hand", "file": "hand.toml", "text": text, "values": {}}
        journal.append_blocking("runbook.began", reason="a test", detail=detail)
        journal.append_blocking("runbook.finished", detail={"runbook_run": "1a2b3c4d", "outcome": "stopped"})
    return "1a2b3c4d"


def test_a_rollback_needs_no_terminal_for_the_questions_of_the_runbook(
    tmp_path: Path, memory: str, interrupted: str
) -> None:
    words = ("runbook", "resume", interrupted, "--confirm", "runbooks", "--cluster", memory)
    code, _, err = watchkeeper(tmp_path, *words)
    assert (code, "hand asks questions: run it in a terminal" in err) == (2, True)
    code, out, _ = watchkeeper(tmp_path, *words, "--roll-back")
    assert (code, out.splitlines()[-1]) == (0, "  finished: By hand: rolled back")


def test_unfinished_runs_include_a_hint_to_the_runbooks(tmp_path: Path, interrupted: str) -> None:
    code, out, err = watchkeeper(tmp_path, "journal", "unfinished")
    assert (code, out) == (0, "")
    assert err == "1 runbook run can be resumed; to list it: `watchkeeper runbook resume`\n"


def test_an_unknown_name_in_a_later_stage_is_refused_before_the_first(
    tmp_path: Path, folder: Path, memory: str
) -> None:
    (folder / "weights.toml").write_text(TEXT.replace('on = "app1"', 'on = "ap1"'))
    words = ("--param", "weight=50", "--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    code, out, err = watchkeeper(tmp_path, "runbook", "run", "weights", *words)
    assert (code, out) == (2, "")
    assert "weights.toml:17: stage 2, on: no application server 'ap1'; did you mean 'app1'?" in err
    assert watchkeeper(tmp_path, "runbook", "resume", "--cluster", memory)[1] == "", "no run was started"


def test_a_markdown_runbook_is_listed_shown_and_run(tmp_path: Path, folder: Path, memory: str) -> None:
    _, out, _ = watchkeeper(tmp_path, "runbook", "list")
    assert "words                   Weights, with words" in out.splitlines()
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", "words")
    assert "a test\n\nWhy there are two paragraphs.\n\nThis is the second.\n" in out
    assert "    A server with less weight gets less traffic.\n\n    Its clients stay connected.\n" in out
    words = ("--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, "runbook", "run", "words", *words)
    assert (code, out.splitlines()[-1]) == (0, "  finished: Weights, with words: done")
    assert "  A server with less weight gets less traffic.\n\n  Its clients stay connected.\n" in out


def test_the_duration_of_a_stage_is_shown_after_its_first_run(tmp_path: Path, folder: Path, memory: str) -> None:
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", "words")
    assert out.splitlines()[-1] == "Duration: unknown: no earlier runs"
    words = ("--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    watchkeeper(tmp_path, "runbook", "run", "words", *words)
    _, out, _ = watchkeeper(tmp_path, "runbook", "show", "words", "--cluster", memory)
    assert "    took under 1 s (once before)" in out.splitlines()
    assert out.splitlines()[-1].endswith(", from earlier runs")


def test_a_report_is_one_html_file_and_its_screens_are_separate_files(
    tmp_path: Path, folder: Path, memory: str
) -> None:
    words = ("--reason", "a <b>test</b>", "--confirm", "runbooks", "--cluster", memory, "--json")
    _, out, _ = watchkeeper(tmp_path, "runbook", "run", "words", *words)
    run = json.loads(out.splitlines()[0])["runbook_run"]
    code, page, err = watchkeeper(
        tmp_path, "runbook", "report", run, "--details", "--html", "--svg", str(tmp_path / "svg")
    )
    assert code == 0
    assert page.startswith("<!DOCTYPE html>")
    assert "a &lt;b&gt;test&lt;/b&gt;" in page
    screens = sorted(path.name for path in (tmp_path / "svg").iterdir())
    assert screens == [f"{run}-01-before.svg", f"{run}-02-after-2.svg", f"{run}-03-end.svg"]
    assert [line for line in err.splitlines() if line.startswith("wrote ")] == [
        f"wrote {tmp_path / 'svg' / name}" for name in screens
    ]
    assert page.count("<figure") == len(screens)
    assert watchkeeper(tmp_path, "runbook", "report", run, "--details", "--html")[1] == page, (
        "the report is the same at any later time"
    )


def test_screens_that_cannot_be_written_are_an_error_message(tmp_path: Path, folder: Path, memory: str) -> None:
    words = ("--reason", "a test", "--confirm", "runbooks", "--cluster", memory, "--json")
    _, out, _ = watchkeeper(tmp_path, "runbook", "run", "words", *words)
    run = json.loads(out.splitlines()[0])["runbook_run"]
    code, _, err = watchkeeper(tmp_path, "runbook", "report", run, "--svg", "/proc/screens")
    assert code == 2
    assert f"--svg /proc/screens: cannot write {run}-01-before.svg: " in err


def test_a_report_of_an_unknown_run_lists_the_known_ones(tmp_path: Path) -> None:
    code, _, err = watchkeeper(tmp_path, "runbook", "report", "nope")
    assert code != 0
    assert "no runbook run 'nope' in this journal" in err


def test_the_schema_is_printed_for_an_editor(tmp_path: Path) -> None:
    code, out, _ = watchkeeper(tmp_path, "runbook", "schema")
    assert code == 0
    assert out == Path("console/change/runbook/bundled/runbook.schema.json").read_text("utf-8")


def test_a_broken_user_runbook_does_not_hide_the_others(tmp_path: Path, folder: Path) -> None:
    (folder / "broken.toml").write_text(TEXT.replace('check = "every', 'check = "evry'))
    code, out, err = watchkeeper(tmp_path, "runbook", "list")
    assert code == 0
    assert "weights                 Weights" in out.splitlines()
    assert "broken: invalid: " in err
    assert "did you mean 'every app server serves'?" in err


def test_a_dry_run_plans_every_stage_and_changes_nothing(tmp_path: Path, memory: str, folder: Path) -> None:
    words = ("runbook", "run", "weights", "--param", "weight=0", "--dry-run", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, *words)
    assert code == 0
    assert out.splitlines()[0].startswith("ok          1  all is well: application servers in service: 3 of 3")
    assert out.splitlines()[1].startswith("ok          2  less for one: Set the weight of app1 to 0: safe: ")
    _, journal, _ = watchkeeper(tmp_path, "journal")
    assert "runbook began" not in journal


def test_a_dry_run_that_would_be_refused_has_the_exit_code_of_a_refusal(
    tmp_path: Path, memory: str, folder: Path
) -> None:
    words = ("runbook", "run", "weights", "--param", "weight=999", "--dry-run", "--cluster", memory)
    code, out, _ = watchkeeper(tmp_path, *words)
    assert code == 3
    assert out.splitlines()[1].startswith("refused     2  less for one: --weight: expected -1 to 256, got 999")


def test_an_unknown_node_is_refused_with_the_nearest_name(tmp_path: Path, memory: str) -> None:
    words = ("--reason", "a test", "--confirm", "runbooks", "--cluster", memory)
    given = ("--param", "server=app1", "--param", "member=db33")
    code, _, err = watchkeeper(tmp_path, "runbook", "run", "decommission", *given, *words)
    assert code == 2
    assert "--param member: no secondary 'db33'; did you mean 'db3'? there are: db2, db3" in err


def test_an_approval_that_was_not_requested_is_refused(tmp_path: Path, memory: str) -> None:
    code, _, err = watchkeeper(tmp_path, "runbook", "approve", "1a2b3c4d", "--cluster", memory)
    assert code == 2
    assert "run '1a2b3c4d' does not wait for approval; waiting runs: none" in err


@pytest.mark.real_time
@pytest.mark.thorough
def test_a_problem_at_a_terminal_is_answered_by_word_or_number(tmp_path: Path, typing: Typing) -> None:
    path = tmp_path / "unknown.toml"
    path.write_text(REFUSED)
    operator = typing("problem")
    operator.read_until("problem> ")
    operator.type(f"runbook run {path} --param weight=50 --reason test")
    shown = operator.read_until("choose (1 to 4) [stop]: ")
    assert "1  retry: check again, and repeat the stage" in shown
    assert "Stage 1 of 2: all is well" in shown
    assert "done: all is well" not in shown
    operator.type("retry")
    operator.read_until("choose (1 to 4) [stop]: ")
    operator.type("3")
    operator.read_until("To resume: watchkeeper runbook resume")
    operator.read_until("problem> ")
    operator.type("quit")
    assert operator.ended() == 0


@pytest.mark.thorough
def test_on_a_shared_machine_a_patch_stops_all_roles_but_a_restart_only_the_named_one(tmp_path: Path) -> None:
    path = tmp_path / "machines.toml"
    path.write_text(put_on_machines(cluster_file("machines", failover=True)))
    command = ("--cluster", str(path), "runbook", "run", "--param", "only=db3")
    code, out, _ = watchkeeper(tmp_path, *command, "rolling-patch", "--dry-run")
    assert (code, out.splitlines()[0]) == (0, "machine     pw3: app3 (server) and db3 (member)")
    assert "Stop app3" in out
    options = ("--reason", "patch", "--confirm", "machines", "--json")
    code, out, _ = watchkeeper(tmp_path, *command, "rolling-restart", *options)
    titles = [line["plan"]["title"] for line in map(json.loads, out.splitlines()) if line["kind"] == "plan"]
    assert (code, titles) == (0, ["Restart db3"])
