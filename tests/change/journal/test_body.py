"""What a record carries: any value, no secret, no more than can be kept, and the true name of who wrote it."""

import json
import os
import pwd
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from console.change.journal import JOURNAL_FILE, Journal, JournalError, export_records, verify_chain
from console.change.journal.body import MAX_BODY_BYTES, MAX_RECORD_BYTES
from console.change.journal.record import identify_writer
from console.change.planning.plan_storage import decode_plan, encode_plan
from tests.cluster.test_growth import add_shared_backends
from tests.tui.fakes import StillSession


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Journal]:
    opened = Journal.open(tmp_path, "prod")
    yield opened
    opened.close()


@pytest.mark.parametrize(
    ("value", "kept"),
    [
        (2**53 - 1, 2**53 - 1),
        (2**53, str(2**53)),
        (-(2**70), str(-(2**70))),
        (float("nan"), "nan"),
        (float("inf"), "inf"),
        (True, True),
        (None, None),
        (Path("/srv"), "/srv"),
        (b"\xffok", "\\xffok"),
        ("\udce9", "\\udce9"),
        ((1, {"a": {2}}), [1, {"a": [2]}]),
        ({1: "x"}, {"1": "x"}),
    ],
)
def test_any_value_can_stand_in_a_detail(journal: Journal, value: object, kept: object) -> None:
    journal.append_blocking("step.result", run="a", detail={"value": value})
    [record] = journal.read_records()
    assert record.detail["value"] == kept
    assert verify_chain(journal._folder / JOURNAL_FILE).ok


def texts(value: Any) -> list[str]:
    return [value] if isinstance(value, str) else [text for item in value for text in texts(item)]


@pytest.mark.parametrize(
    "detail",
    [
        {"answer": "x" * 200_000},
        {str(number): "y" * 4000 for number in range(200)},
        {"lines": ["z" * 1000 for _ in range(500)]},
        {"k" * 1000 + str(number): number for number in range(500)},
        {"answer": "\u0001" * 60_000},
    ],
    ids=["one text", "many texts", "many items", "many names", "a text that grows when it is encoded"],
)
def test_no_record_is_larger_than_its_limit_and_what_was_cut_is_told(journal: Journal, detail: dict[str, Any]) -> None:
    journal.append_blocking("step.result", run="a", target="app2", detail=detail)
    [line] = export_records(journal._folder / JOURNAL_FILE)
    [record] = journal.read_records()
    assert len(line.encode()) < MAX_BODY_BYTES + 200
    assert (record.run_id, record.target) == ("a", "app2")
    assert "sha256 " in json.dumps(dict(record.detail))


def test_a_long_list_tells_how_long_it_was(journal: Journal) -> None:
    lines = journal.append_blocking("step.result", run="a", detail={"lines": ["z" * 300] * 500}).detail["lines"]
    assert lines[:100] == ["z" * 300] * 100
    assert lines[100].startswith("… (500 items, sha256 ")


def test_a_record_at_the_limit_is_kept_whole(journal: Journal) -> None:
    answer = "x" * (MAX_BODY_BYTES - 2000)
    assert journal.append_blocking("step.result", run="a", detail={"answer": answer}).detail["answer"] == answer


def test_no_secret_stands_anywhere_in_the_file(journal: Journal) -> None:
    for secret in ("hush", "hush-hush"):
        journal.add_secret(secret)
    detail = {"hush-hush": ["a hush-hush", {"b": ("hush",)}], "path": Path("/x/hush")}
    journal.append_blocking("step.intent", run="hush", target="hush", reason="hush-hush!", detail=detail)
    [record] = journal.read_records()
    assert record.reason == "***!"
    assert record.detail == {"***": ["a ***", {"b": ["***"]}], "path": "/x/***"}
    assert b"hush" not in (journal._folder / JOURNAL_FILE).read_bytes()


def test_a_secret_that_looks_like_a_kind_does_not_hide_an_intent(journal: Journal) -> None:
    journal.add_secret("intent")
    assert journal.append_blocking("step.intent", run="a", reason="intent").kind == "step.intent"


def test_an_empty_secret_changes_nothing(journal: Journal) -> None:
    journal.add_secret("")
    assert journal.append_blocking("step.intent", run="a", reason="why").reason == "why"


def test_the_environment_cannot_forge_who_wrote(journal: Journal, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.setenv(name, "mallory")
    monkeypatch.setenv("SSH_CONNECTION", "192.0.2.7 50022 192.0.2.1 22")
    monkeypatch.setenv("SUDO_USER", "anna")
    identify_writer.cache_clear()
    try:
        record = journal.append_blocking("session.opened")
    finally:
        identify_writer.cache_clear()
    assert record.user == pwd.getpwuid(os.getuid()).pw_name
    assert (record.body["source.ip"], record.body["user.sudo"]) == ("192.0.2.7", "anna")


def test_the_plan_of_a_server_in_many_backends_is_kept_whole(journal: Journal) -> None:
    plan = StillSession(add_shared_backends(100)).make_plan("drain", "app2")
    record = journal.append_blocking("plan.confirmed", run="a", detail={"plan": encode_plan(plan)})
    assert len(json.dumps(dict(record.detail))) > MAX_BODY_BYTES
    [stored] = journal.read_records()
    assert decode_plan(stored.event.plan).hash == plan.hash


def test_a_plan_that_cannot_be_kept_whole_is_refused(journal: Journal) -> None:
    with pytest.raises(JournalError, match="List fewer `backends`"):
        journal.append_blocking("plan.confirmed", run="a", detail={"plan": "x" * MAX_RECORD_BYTES})
    assert list(journal.read_records()) == []
