"""The runbook format: each mistake is reported with its line, path, what was expected and the nearest valid name."""

from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.parameters import ParameterTable

PATH = Path("patch.toml")
TEXT = """\
title = "Patch"
purpose = "to be safe"

[[parameters]]
name = "deadline"
type = "number"
default = 30

[[stages]]
name = "all is well"
check = "every app server serves"

[[stages]]
name = "each server in turn"
each = "each app server"

  [[stages.stages]]
  name = "take it out"
  action = "maint"
  on = "{target}"
  with = { deadline = "{deadline}" }

  [[stages.stages]]
  name = "patch it"
  manual = "Patch {target} now."
"""


def read(text: str) -> Runbook:
    return Runbook.decode("patch", text, PATH)


def test_a_runbook_has_a_purpose_and_stages() -> None:
    runbook = read(TEXT)
    first, group = runbook.table.stages
    assert (first.kind, group.kind, [stage.kind for stage in group.stages]) == ("check", "each", ["action", "manual"])
    assert group.is_interactive
    assert not first.is_interactive


@pytest.mark.parametrize(
    ("was", "becomes", "mistake"),
    [
        ('check = "every', 'chekc = "every', "patch.toml:11: stage 1, chekc: unknown key; did you mean 'check'?"),
        (
            'manual = "Patch',
            'ask = "x"\n  manual = "Patch',
            "ask: unknown key; known keys are: action, also, approval, check, command, copy, download, downtime, ",
        ),
        ("title =", "want = []\ntitle =", "want: unknown key; known keys are: about, not_when, parameters, purpose, "),
        (
            '"every app server serves"',
            '"every app server serve"',
            "patch.toml:11: stage 1, check: no condition 'every app server serve'; "
            "did you mean 'every app server serves'?",
        ),
        (
            'each = "each app server"',
            'each = "each app servers"',
            "patch.toml:15: stage 2, each: no selector 'each app servers'; did you mean 'each app server'?",
        ),
        (
            '"maint"',
            '"mainte"',
            "patch.toml:19: stage 2.1, action: no action 'mainte'; did you mean 'maint'?",
        ),
        ("{ deadline", "{ deadlin", "stage 2.1, with: no parameter of maint 'deadlin'"),
        ('on = "{target}"', 'on = "{taget}"', "stage 2.1, on: no parameter 'taget'; did you mean 'target'?"),
        (
            '[[stages.stages]]\n  name = "patch it',
            '[[stages]]\n  name = "patch it',
            "patch.toml:25: stage 3, manual: the parameter 'target' exists only in the stages of an `each`; "
            "write [[stages.stages]] above this stage if it is one of them",
        ),
        (
            'check = "every app server serves"',
            'check = "the host answers"',
            "patch.toml:11: stage 1, check: the condition 'the host answers' exists only in the stages of an `each`",
        ),
        (
            '[[stages]]\nname = "all is well"',
            '[stages]\nname = "all is well"',
            "not valid TOML: Cannot overwrite a value (at line",
        ),
        ('title = "Patch"', "", "title: missing; it is required"),
        ("default = 30", "default = [1]", "parameter 1, default: expected"),
        (
            'manual = "Patch {target} now."',
            'manual = "x"\n  wait = "one primary"',
            "stage 2.2: expected one of action, command, copy, download, reboot, check, wait, question, manual, each; "
            "found wait",
        ),
        ('check = "every app server serves"', "", "patch.toml:9: stage 1: expected one of "),
        (
            'name = "deadline"',
            'name = "target"',
            "patch.toml:5: parameter 1, name: the name 'target' is already in use",
        ),
        ("[[stages]]", "[[stages]", "not valid TOML"),
    ],
)
def test_a_mistake_is_reported_with_its_line_and_the_nearest_name(was: str, becomes: str, mistake: str) -> None:
    assert was in TEXT
    with pytest.raises(RunbookError) as told:
        read(TEXT.replace(was, becomes, 1))
    assert mistake in str(told.value)


def test_one_stage_with_single_brackets_is_reported_with_its_line() -> None:
    text = 'title = "t"\npurpose = "p"\n\n[stages]\nname = "s"\ncheck = "one primary"\n'
    with pytest.raises(RunbookError, match=r"patch.toml:4: stages: expected a list of tables: write \[\[stages\]\]"):
        read(text)


def test_a_missing_file_is_an_error_message(tmp_path: Path) -> None:
    with pytest.raises(RunbookError, match=r"Cannot read runbook .*: No such file"):
        Runbook.read(tmp_path / "none.toml")


def test_an_invalid_duration_or_size_is_answered_with_an_example() -> None:
    with pytest.raises(RunbookError, match="--param pause: expected a duration such as 90s"):
        ParameterTable(name="pause", type="duration").resolve_value({"pause": "soon"})
    with pytest.raises(RunbookError, match="--param memory: expected an amount with its unit such as 512MiB"):
        ParameterTable(name="memory", type="size").resolve_value({"memory": "lots"})


def test_a_parameter_is_read_by_its_type_or_gets_its_default() -> None:
    runbook = read(TEXT)
    assert runbook.resolve_values({}) == {"deadline": 30.0}
    assert runbook.resolve_values({"deadline": "5"}) == {"deadline": 5.0}
    with pytest.raises(RunbookError, match="--param deadline: expected a number, got 'soon'"):
        runbook.resolve_values({"deadline": "soon"})
    with pytest.raises(RunbookError, match="has no parameter 'dedline'; did you mean 'deadline'"):
        runbook.resolve_values({"dedline": "5"})


def test_a_parameter_without_a_default_is_required() -> None:
    with pytest.raises(RunbookError, match="--param deadline=VALUE is required"):
        read(TEXT.replace("default = 30\n", "")).resolve_values({})


@pytest.mark.parametrize(
    ("was", "becomes", "mistake"),
    [
        (
            'type = "number"\ndefault = 30',
            'type = "duration"\ndefault = "60x"',
            "patch.toml:7: parameter 1, default: expected a duration such as 90s, 30min, 2h or 2h30m, got '60x'",
        ),
        (
            "default = 30",
            'default = 30\nchoices = ["60"]',
            "patch.toml:7: parameter 1, default: expected one of 60, got",
        ),
        (
            '"{deadline}"',
            '"soon"',
            "patch.toml:21: stage 2.1, with.deadline: expected a duration such as 90s, 30min, 2h or 2h30m, got 'soon'",
        ),
        (
            "[[stages]]",
            '[rehearsal]\nwith = { deadline = "soon" }\n\n[[stages]]',
            "patch.toml:10: rehearsal.with.deadline: expected a number, got 'soon'",
        ),
    ],
)
def test_an_invalid_value_in_a_file_is_reported_before_a_run(
    tmp_path: Path, was: str, becomes: str, mistake: str
) -> None:
    text = TEXT.replace(was, becomes, 1)
    (tmp_path / "patch.toml").write_text(text)
    with pytest.raises(RunbookError) as told:
        Runbook.read(tmp_path / "patch.toml")
    assert mistake in str(told.value)
    assert read(text), "a run that was started with another value can still be read from the journal"


def test_a_file_needs_a_title_but_a_stored_run_opens_without_one(tmp_path: Path) -> None:
    text = TEXT.replace('"Patch"', '" "')
    path = tmp_path / PATH
    path.write_text(text)
    with pytest.raises(RunbookError, match="title: expected a few words"):
        Runbook.read(path)
    assert read(text).table.stages
