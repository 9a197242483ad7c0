"""A server that was taken out because it failed keeps its fault until it is seen to work."""

import pytest

from console.cluster.findings import diagnose
from console.cluster.findings.history import FindingHistory
from console.cluster.snapshot import Admin, Health, Snapshot
from tests.cluster.faults import FAILED, REFUSED, with_traffic
from tests.cluster.pictures import calm, with_pools, with_server

SERVING = with_traffic(calm())
FAILING = with_traffic(calm(), app2=FAILED)
DOWN = with_pools(with_server(calm(), "app2", **REFUSED), "app2", check=Health.DOWN)
OUT = with_pools(calm(), "app2", admin=Admin.MAINT)
OUT_AND_DOWN = with_server(OUT, "app2", **REFUSED)


@pytest.mark.parametrize(
    ("states", "code"),
    [
        pytest.param([FAILING, OUT], "server-not-repaired", id="its health check proves nothing"),
        pytest.param([FAILING, OUT, calm(), OUT], "server-not-repaired", id="no client has tried it"),
        pytest.param([FAILING, OUT, SERVING, OUT], "server-drained", id="it has served since"),
        pytest.param([DOWN, OUT_AND_DOWN], "server-not-repaired", id="it is still down"),
        pytest.param([DOWN, OUT_AND_DOWN, OUT], "server-drained", id="it passes the check that it failed"),
        pytest.param([SERVING, OUT, OUT_AND_DOWN], "server-drained", id="it is stopped for planned work"),
    ],
)
def test_the_first_finding_after_these_states(states: list[Snapshot], code: str) -> None:
    history = FindingHistory()
    findings = [diagnose(snapshot, history) for snapshot in states][-1]
    assert findings[0].key == (code, "app2")
