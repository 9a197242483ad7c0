"""Output with --json still has every key of the released version."""

import json
import re
from collections.abc import Iterable
from typing import Any

import pytest

from tests.compat.compare import document_breaks, shape
from tests.compat.conftest import Command, read_released

COMMANDS = {
    "advise": "advise --json --for 0 --cluster memory",
    "check": "check --json --cluster memory",
    "config test": "config test --json --cluster memory",
    "fleet": "fleet --json",
    "hosts": "hosts --json --cluster memory",
    "info": "info --json",
    "journal export": "journal export",
    "journal show": "journal show --json --last 100000",
    "journal unfinished": "journal unfinished --json",
    "journal verify": "journal verify --json",
    "keys": "keys --json",
    "logs": "logs app1 --json --cluster memory",
    "plan": "plan drain app2 --json --cluster memory",
    "plugins": "plugins --json",
    "raw": "raw app1 --json --cluster memory",
    "run": "run drain app3 --yes --reason compatibility --json --cluster memory",
    "runbook dry run": "runbook run nightly --dry-run --json --cluster memory",
    "runbook list": "runbook list --json",
    "status": "status --json --cluster memory",
    "timeline": "timeline --json --for 1 --cluster as-lab.toml",
    "topology": "topology --json --cluster memory",
}
KIND = {"journal export": "event.kind", "journal show": "kind", "run": "kind"}
"""The key that says of which kind a line is: each kind has keys of its own."""
NAMED = {"info": ("$.clusters",), "plugins": ("$", "$.*.provides"), "topology": ("$.app_servers[].balancers",)}
"""Objects whose keys are names of things."""
FREE = re.compile(r"\.(detail|body)[.[]")
"""Below these keys, records differ from one to the next."""


def by_kind(name: str, lines: Iterable[dict[str, Any]]) -> dict[str, list[dict[str, Any]]]:
    found: dict[str, list[dict[str, Any]]] = {}
    for line in lines:
        found.setdefault(f"{name} {line[KIND[name]]}" if name in KIND else name, []).append(line)
    return found


@pytest.mark.parametrize("name", COMMANDS)
def test_every_released_key_still_exists(watchkeeper: Command, release: str, name: str) -> None:
    released = {
        kind: {path: types.split() for path, types in paths.items()}
        for kind, paths in read_released(release, "documents").items()
    }
    done = watchkeeper(*COMMANDS[name].split())
    assert done.code == 0, done.err
    documents = by_kind(name, [json.loads(line) for line in done.out.splitlines()])
    assert documents.keys() & released.keys()
    for kind, lines in documents.items():
        now = {path: types for path, types in shape(lines, NAMED.get(name, ())).items() if not FREE.search(path)}
        assert list(document_breaks(released.get(kind, {}), now)) == []


def test_a_missing_key_or_another_type_is_found() -> None:
    released = shape([{"name": "app1", "age_s": 1.5, "pools": [{"weight": 1}]}, {"name": "app2", "pools": []}])
    assert list(document_breaks(released, shape([{"name": "app1", "pools": [], "new": 1}]))) == []
    assert list(document_breaks(released, shape([{"age_s": "old", "pools": [{"load": 1}]}]))) == [
        "$.age_s was absent or number, is now also string",
        "$.name is gone",
        "$.pools[].weight is gone",
    ]
