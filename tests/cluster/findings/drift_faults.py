"""Differences between configuration and process, with their findings."""

from console.cluster.snapshot import Admin, SavedState, Snapshot
from tests.cluster.pictures import calm, with_backend, with_pools, with_server

Found = tuple[str, str, str, str, str]


def without(balancer: str, backend: str) -> Snapshot:
    server = calm().find_app_server("app2")
    assert server
    kept = tuple(p for p in server.entries if (p.balancer, p.backend) != (balancer, backend))
    return with_server(calm(), "app2", entries=kept)


def with_saved(saved: SavedState) -> Snapshot:
    return with_pools(calm(), "app2", balancer="lb1", backend="app", saved=saved)


DIFFERENCE = "app2 has the state ready in app on lb1, but drain in /state"
DRIFT: list[tuple[Snapshot, Found]] = [
    (
        with_pools(calm(), "app2", balancer="lb1", lost=Admin.DRAIN),
        (
            "drain-lost",
            "warning",
            "app2",
            "app2 was in drain but takes traffic again in app on lb1 and web on lb1, after a reload or "
            "restart of lb1. Run `drain app2` to take it out of service again, or `ready app2` to "
            "leave it in service.",
            "drain app2",
        ),
    ),
    (
        with_pools(calm(), "app2", balancer="lb1", backend="app", lost=Admin.MAINT),
        (
            "drain-lost",
            "critical",
            "app2",
            "app2 was in maint but takes traffic again in app on lb1, after a reload or "
            "restart of lb1. Run `maint app2` to take it out of service again, or `ready app2` to leave it in "
            "service.",
            "maint app2",
        ),
    ),
    (
        with_saved(SavedState(path="/state", admin=Admin.DRAIN)),
        (
            "state-file-differs",
            "warning",
            "app2",
            f"{DIFFERENCE}, which the next reload loads. Run `ready app2` to save the running state.",
            "ready app2",
        ),
    ),
    (
        with_saved(SavedState(path="/state", admin=Admin.DRAIN, is_foreign=True)),
        (
            "state-file-differs",
            "info",
            "app2",
            f"{DIFFERENCE}. A reload or restart loads that, unless the site saves it first.",
            "",
        ),
    ),
    (
        with_saved(SavedState(path="/state", admin=Admin.READY, conflict="lb1 keeps port 80 for app2")),
        ("state-file-overrides", "warning", "app2", "lb1 keeps port 80 for app2.", ""),
    ),
    (
        with_saved(SavedState(path="/state", admin=Admin.READY, start_problem="it warns of a line")),
        (
            "state-file-blocks-start",
            "critical",
            "lb1",
            "lb1 would not start or reload: it warns of a line. Run `ready app2` to write the file again.",
            "ready app2",
        ),
    ),
    (
        without("lb2", "web"),
        ("pool-membership", "warning", "app2", "app2 is in web on lb1, but not on lb2.", "add-server app2"),
    ),
    (
        with_pools(calm(), "app2", balancer="lb2", backend="web", weight=60, written_weight=60),
        (
            "weights-differ",
            "warning",
            "app2",
            "The weight of app2 in web differs between load balancers: lb1 100, lb2 60.",
            "set-weight app2",
        ),
    ),
    (
        with_pools(calm(), "app2", dynamic=True),
        (
            "server-not-in-config",
            "warning",
            "app2",
            "app2 was added at run time: the next reload of lb1 and lb2 removes it. To keep it, add "
            "to backend app: server app2 10.0.1.12:8080 check weight 100; "
            "to backend web: server app2 10.0.1.12:8080 check weight 100",
            "",
        ),
    ),
    (
        with_backend(calm(), "lb2", "web", missing=("app9",)),
        (
            "server-only-in-config",
            "info",
            "app9",
            "app9 was deleted at run time, but is still configured in web on lb2: a reload adds it again.",
            "",
        ),
    ),
    (
        with_pools(calm(), "app2", backend="app", weight=30),
        (
            "weight-not-in-config",
            "info",
            "app2",
            "The weight of app2 differs from the configuration: 30 instead of 100 in app on lb1 and "
            "app on lb2. A reload resets it.",
            "",
        ),
    ),
]
