"""Which changes of the cluster stop a runbook."""

import pytest

from console.change.runbook.cluster_state import list_regressions


@pytest.mark.parametrize(
    ("primary", "tier", "old", "new", "expected"),
    [
        ("", "servers", "serves", "ready, up", ""),
        ("", "servers", "serves", "ready, down", ""),
        ("", "servers", "drain, up", "drain, down", ""),
        ("", "members", "UNKNOWN", "DOWN", ""),
        ("", "members", "SECONDARY, unknown", "DOWN", ""),
        ("", "members", "SECONDARY", "DOWN", "was SECONDARY and is now DOWN"),
        ("", "servers", "serves", "maint, down", "was serving and is now in maintenance (down)"),
        ("", "servers", "serves", "ready, up, weight 0", "was serving and is now not serving (weight 0)"),
        ("", "balancers", "answers", "down", "was up and is now down"),
        ("db1", "servers", "serves", "ready, up", "was serving and is now not serving"),
    ],
)
def test_consequences_of_an_existing_fault_do_not_stop_its_repair(
    primary: str, tier: str, old: str, new: str, expected: str
) -> None:
    before, now = ({"primary": primary, "members": {"db1": "SECONDARY"}, tier: {"node": state}} for state in (old, new))
    assert list(list_regressions(before, now, ())) == ([f"node {expected}"] if expected else [])
