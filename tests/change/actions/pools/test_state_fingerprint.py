"""Which results of a health check make a plan outdated."""

import pytest

from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.snapshot import Health
from tests.cluster.pictures import calm, with_pools


def make_plan(name: str, check: Health) -> Plan:
    action = find_action(name)
    return action.make_plan(with_pools(calm(), "app2", checked=True, check=check), "app2", action.parse_parameters({}))


@pytest.mark.parametrize("action", ["drain", "maint", "stop", "restart"])
def test_the_pending_check_after_a_reload_is_no_change_but_a_failed_one_is(action: str) -> None:
    pending = make_plan(action, Health.UNKNOWN)
    assert pending.hash == make_plan(action, Health.UP).hash
    assert not pending.is_repeated_by(make_plan(action, Health.DOWN))
