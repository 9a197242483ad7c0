"""A server that was not seen recently cannot replace another one."""

import pytest

from console.change.planning.registry import action_named
from console.cluster.base.freshness import FRESH_S
from tests.cluster.pictures import calm, with_server


@pytest.mark.parametrize(
    ("name", "options"), [("drain", {}), ("maint", {}), ("remove-server", {}), ("set-weight", {"weight": 0})]
)
def test_a_server_leaves_only_if_another_one_was_seen_recently(name: str, options: dict[str, int]) -> None:
    action = action_named(name)
    one_old = with_server(calm(), "app1", age_s=FRESH_S + 1)
    both_old = with_server(one_old, "app3", age_s=FRESH_S + 1)
    assert not action.plan(one_old, "app2", action.values(options)).refusals
    [refusal] = action.plan(both_old, "app2", action.values(options)).refusals
    assert refusal.says == "other servers in service in every backend of app2"
    assert refusal.value.startswith("0 (not counted: app1")
