"""The prediction of a rollback; tests/change/test_actions.py compares that of each plan with its result."""

from console.change.operations.nodes.operations import StartOrStopService
from console.change.operations.nodes.proofs import HasServiceState
from console.change.planning.prediction import predict_rollback_outage
from console.change.values.plan import Step
from console.cluster.snapshot import Health, MemberState, ServiceState
from tests.cluster.pictures import calm, with_member


def test_a_rollback_that_would_stop_writes_is_named() -> None:
    started = Step(
        description="start the service of db2",
        op=StartOrStopService("db2", "start"),
        proof=HasServiceState("db2", ServiceState.RUNNING),
        undo=StartOrStopService("db2", "stop"),
    )
    assert predict_rollback_outage(calm(), [started]) is None
    lost = with_member(calm(), "db3", health=Health.DOWN, state=MemberState.DOWN)
    assert predict_rollback_outage(lost, [started]) == "to roll back 'start the service of db2' would stop writes"
