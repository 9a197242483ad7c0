"""A server whose health check fails again and again."""

from console.cluster.events.changes import diff_snapshots
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Health, Snapshot
from console.cluster.views import HealthView
from tests.cluster.pictures import AT

LAYOUT = Layout(cluster="small", nodes=(NodeLine(name="app1", address="10.0.1.11", roles=("app",)),))
UP = HealthView(server="app1", health=Health.UP)
DOWN = HealthView(server="app1", health=Health.DOWN, reason="mongodb: fail")
UNKNOWN = HealthView(server="app1", health=Health.UNKNOWN, reason="no answer within 2 s")


def seen(*checks: tuple[HealthView, float]) -> list[tuple[Health, str]]:
    """Health and reason after each check."""
    board, results = ObservationStore(LAYOUT), []
    for view, at_s in checks:
        board.put(view, at_s)
        server = board.make_snapshot(at_s, AT).app_servers[0]
        results.append((server.health, server.reason))
    return results


def test_a_flapping_server_stays_down_and_causes_few_events() -> None:
    others = [NodeLine(name=f"app{number}", address=f"10.0.1.1{number}", roles=("app",)) for number in (2, 3)]
    board, events = ObservationStore(Layout(cluster="small", nodes=(*LAYOUT.nodes, *others))), []

    def observe(second: int) -> Snapshot:
        board.put((UP, DOWN)[second % 2], second)
        for node in others:
            board.put(HealthView(server=node.name, health=Health.UP), second)
        return board.make_snapshot(second, AT)

    before = observe(0)
    for second in range(1, 61):
        now = observe(second)
        events += [event for event in diff_snapshots(before, now) if event.subject == "app1"]
        before = now
    assert before.app_servers[0].reason == "unstable: 3 failures within a minute"
    assert len(events) < 12


def test_it_is_up_again_after_a_healthy_minute() -> None:
    flapping = [((UP, DOWN)[second % 2], float(second)) for second in range(7)]
    assert seen(*flapping)[-1][0] is Health.DOWN
    assert seen(*flapping, (UP, 60.0))[-1][0] is Health.DOWN
    assert seen(*flapping, (UP, 62.0))[-1] == (Health.UP, "")


def test_one_long_failure_and_missing_answers_do_not_make_it_unstable() -> None:
    long = [(DOWN, float(second)) for second in range(20)]
    assert seen(*long, (UP, 20.0))[-1][0] is Health.UP
    silent = [((UP, UNKNOWN)[second % 2], float(second)) for second in range(20)]
    assert seen(*silent, (UP, 20.0))[-1][0] is Health.UP
