"""The keys and types in what commands print with --json."""

import json
import re
from collections.abc import Iterable
from typing import Any

from tests.compat.compare import Shape, shape
from tests.compat.conftest import run_command

COMMANDS = {
    "advise": "advise --json --for 0 --cluster memory",
    "check": "check --json --cluster memory",
    "config test": "config test --json --cluster memory",
    "fleet": "fleet --json",
    "hosts": "hosts --json --cluster memory",
    "info": "info --json",
    "journal export": "journal export",
    "journal show": "journal show --json --last 100000",
    "journal team": "journal team --json --cluster as-lab.toml",
    "journal unfinished": "journal unfinished --json",
    "journal verify": "journal verify --json",
    "keys": "keys --json",
    "logs": "logs app1 --json --cluster memory",
    "plan": "plan drain app2 --json --cluster memory",
    "plugins": "plugins --json",
    "raw": "raw app1 --json --cluster memory",
    "replay": "replay --json --cluster as-lab.toml",
    "run": "run drain app3 --sticky keep --yes --reason compatibility --json --cluster memory",
    "runbook dry run": "runbook run nightly --dry-run --json --cluster memory",
    "runbook list": "runbook list --json",
    "status": "status --json --cluster memory",
    "timeline": "timeline --json --for 1 --cluster as-lab.toml",
    "readiness": "readiness --json --cluster memory",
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


def describe_output(name: str) -> dict[str, Shape]:
    """The shape of each kind of document that a command prints for the installed user."""
    done = run_command(*COMMANDS[name].split())
    assert done.code == 0, done.err
    return {
        kind: {path: types for path, types in shape(lines, NAMED.get(name, ())).items() if not FREE.search(path)}
        for kind, lines in by_kind(name, map(json.loads, done.out.splitlines())).items()
    }
