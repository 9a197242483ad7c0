"""Commands, actions, the plugin API and the settings of plugins are still those of the released version, or more."""

import json

import pytest

from tests.compat.compare import breaks
from tests.compat.conftest import LAST_RELEASE, Command, read_released
from tests.compat.interface import interface

pytestmark = pytest.mark.virtual_time
MEMORY_PORTS = ("balancer", "disk", "facts", "failover", "health", "probe", "replica_set", "service", "shell", "size")
FORMER_INSPECTION_FIELDS = (
    "backup_lock_id balancers_without_answer cache certificate certificate_paths command_host command_state "
    "data_directory database_access disk fingerprints installed_version ip_by_balancer long_writes member_clients "
    "operation oplog preparation site_certificate stop tls_role units_to_enable verification"
)
REMOVED = [
    "interface: commands: watchkeeper runbook resume: options: --unwind is gone",
    *(
        f"interface: plugin API: console.api:Inspection: {part}: {name} is gone"
        for part in ("made with: parameters", "members")
        for name in FORMER_INSPECTION_FIELDS.split()
    ),
    *(f"interface: plugin settings: memory/{port} is gone" for port in MEMORY_PORTS),
]
"""What the changelog names as removed."""


def test_nothing_released_is_missing_or_stricter() -> None:
    released = read_released(LAST_RELEASE, "interface")
    now = json.loads(json.dumps(interface(released["plugin API"])))
    assert sorted(breaks(released, now, "interface")) == sorted(REMOVED)


@pytest.mark.parametrize("release", [LAST_RELEASE])
@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("--version", 0),
        ("no-such-command", 2),
        ("status --cluster no-such-cluster", 2),
        ("status --cluster no/such/file.toml", 2),
        ("plan drain no-such-server --cluster memory", 2),
        ("run drain app1 --cluster memory", 2),
        ("run drain app1 --cluster memory --yes", 2),
        ("run remove-member db1 --cluster memory --yes --reason x", 3),
        ("lab status", 2),
        ("runbook show no-such-runbook", 2),
    ],
)
def test_exit_codes_are_those_of_the_released_version(watchkeeper: Command, words: str, code: int) -> None:
    assert watchkeeper(*words.split()).code == code


def test_a_break_is_found_and_an_addition_is_allowed() -> None:
    released = {"run": {"options": {"--yes": {"value": False}}, "required": ["target"], "choices": []}}
    more = {"run": {"options": {"--yes": {"value": False}, "--new": {}}, "required": [], "choices": []}, "new": {}}
    assert list(breaks(released, more, "")) == []
    less = {"run": {"options": {}, "required": ["target", "reason"], "choices": ["app1"]}}
    assert [one.lstrip(": ") for one in breaks(released, less, "")] == [
        "run: options: --yes is gone",
        "run: reason is now required",
        "run: took any value, and now only app1",
    ]
