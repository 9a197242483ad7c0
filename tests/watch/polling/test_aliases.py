"""Standard names of keys beside the released ones."""

import tomllib
from pathlib import Path

import msgspec
import pytest
from jsonschema import Draft202012Validator

from console.base.toml.decode import decode_table
from console.change.runbook import Runbook
from console.change.runbook.error import RunbookError
from console.change.runbook.schema import make_schema
from plugins.syslog import Syslog

RUNBOOK = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "n"\nquestion = "Go?"\n'


def decode(lines: str) -> Runbook:
    return Runbook.decode("book", RUNBOOK + lines, Path("book.toml"))


def test_a_runbook_and_its_schema_accept_both_names() -> None:
    standard = 'description = "a"\ntimeout = 9\n[[parameters]]\nname = "p"\ntype = "text"\ndescription = "b"'
    released = standard.replace("description", "says").replace("timeout", "patience_s")
    assert decode(standard).table == decode(released).table
    assert Draft202012Validator(make_schema()).is_valid(tomllib.loads(RUNBOOK + standard))


@pytest.mark.parametrize(
    ("lines", "error"),
    [
        ("description = [1]", ":6: .*description: expected"),
        ('description = "{nothing}"', ":6: .*description: no parameter 'nothing'"),
        ('timeout = "soon"', ":6: .*timeout: expected"),
        ("timeouts = 1", ":6: .*unknown key; .*timeout"),
        ("patience_s = 1\ntimeout = 2", ":7: .*timeout: means the same as `patience_s`"),
    ],
)
def test_an_error_names_the_key_as_it_is_written(lines: str, error: str) -> None:
    with pytest.raises(RunbookError, match=error):
        decode(lines)


def test_settings_accept_standard_names_with_units() -> None:
    settings = decode_table({"max_bytes": "8k", "timeout": "2 min"}, Syslog.Settings, "$")
    assert settings == Syslog.Settings(most_bytes=8192, deadline_s=120)


def test_a_key_of_a_plugin_is_never_taken_for_an_alias() -> None:
    class Settings(msgspec.Struct, forbid_unknown_fields=True):
        timeout: int
        deadline_s: int

    assert decode_table({"timeout": "1", "deadline_s": 2}, Settings, "$") == Settings(1, 2)
