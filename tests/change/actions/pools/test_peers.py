"""The backends that a server joins without `--like`."""

import pytest
from msgspec.structs import replace

from console.change.actions.pools.peers import list_peer_backends
from console.change.values.plan import PlanError
from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot
from console.cluster.views import BalancerView
from tests.cluster.pictures import AT

ENTRY = PoolMember(
    balancer="lb1",
    backend="",
    server="",
    admin=Admin.READY,
    check=Health.UP,
    check_says="",
    weight=1,
    sessions=0,
    queue=0,
)
SHOP = {"shop:80": "app1 app2 app3", "api:81": "app1 app2", "admin:82": "app1"}


def make_snapshot(servers_by_backend: dict[str, str]) -> Snapshot:
    """The server `sorry` is a backup."""
    entries = tuple(
        replace(
            ENTRY, backend=key.split(":")[0], server=name, address=f"{name}:{key.split(':')[1]}", backup=name == "sorry"
        )
        for key, names in servers_by_backend.items()
        for name in names.split()
    )
    nodes = tuple(NodeLine(name=n, address=n, domain="", roles=("app",)) for n in sorted({e.server for e in entries}))
    store = ObservationStore(
        Layout(cluster="shop", nodes=nodes, balancers=(BalancerLine(name="lb1", plugin="haproxy"),))
    )
    store.put(BalancerView(balancer="lb1", health=Health.UP, servers=entries), 0.0)
    return store.make_snapshot(0.0, AT)


@pytest.mark.parametrize(
    ("others", "name", "address", "joined"),
    [
        ({}, "spare", "spare", {"shop", "api"}),
        ({"wiki:80": "wiki1"}, "spare", "spare", {"shop", "api"}),
        ({"wiki:80": "wiki1 wiki2"}, "app4", "app4", {"shop", "api"}),
        ({"wiki:80": "wiki1"}, "wiki2", "wiki2", {"wiki"}),
        ({"wiki:90": "wiki1 wiki2"}, "spare", "spare:90", {"wiki"}),
        ({"wiki:80": "wiki1 sorry", "shop:80": "app1 app2 app3 sorry"}, "app4", "app4", {"shop", "api"}),
    ],
)
def test_a_new_server_joins_the_group_that_fits(
    others: dict[str, str], name: str, address: str, joined: set[str]
) -> None:
    assert list_peer_backends(make_snapshot(SHOP | others), AppServer(name=name, address=address)) == joined


def test_the_plan_asks_if_several_groups_fit() -> None:
    snapshot = make_snapshot(SHOP | {"wiki:80": "wiki1 wiki2"})
    with pytest.raises(PlanError, match=r"--like: .* app1 for api and shop; wiki1 for wiki"):
        list_peer_backends(snapshot, AppServer(name="spare", address="spare"))


def test_a_server_in_service_lacks_only_the_backends_of_its_own_group() -> None:
    snapshot = make_snapshot(SHOP | {"wiki:80": "wiki1 wiki2"})
    assert list_peer_backends(snapshot, snapshot.find_app_server("app3")) == {"shop", "api"}
