"""Actions that a plugin does not support are refused for every backend, before a plan is made."""

from copy import replace

from console.cluster.snapshot import Backend, Health
from console.cluster.views import BalancerView
from console.ports.capabilities import UNSUPPORTED_REASON, mark_unsupported_backends
from console.ports.plugins import Context
from tests.memory import MemoryBalancer
from tests.memory.views import make_balancer_view

VIEW = BalancerView(
    balancer="lb1", health=Health.UP, backends=("app", "web"), pools=(Backend(name="app", refuses_weights="static-rr"),)
)


class OnlyLooks:
    async def look(self) -> BalancerView:
        return VIEW

    async def close(self) -> None: ...


def test_an_unsupported_action_is_refused_with_a_message() -> None:
    app, web = mark_unsupported_backends(OnlyLooks(), VIEW).pools
    assert (app.name, app.refuses_drain, app.refuses_servers, app.refuses_ending) == (
        "app",
        UNSUPPORTED_REASON,
        UNSUPPORTED_REASON,
        UNSUPPORTED_REASON,
    )
    assert app.refuses_weights == "static-rr", "the plugin's own reason is kept"
    assert (web.name, web.refuses_weights) == ("web", UNSUPPORTED_REASON)


def test_a_backend_known_only_from_its_servers_is_included() -> None:
    place = MemoryBalancer(MemoryBalancer.Settings(world="capabilities"), Context(name="lb1"))
    view = make_balancer_view(place.world, "lb1")
    told = mark_unsupported_backends(OnlyLooks(), replace(view, backends=(), pools=()))
    assert [(pool.name, pool.refuses_servers) for pool in told.pools] == [
        ("app", UNSUPPORTED_REASON),
        ("web", UNSUPPORTED_REASON),
    ]


def test_supported_actions_come_from_the_plugin() -> None:
    able = MemoryBalancer(MemoryBalancer.Settings(world="capabilities"), Context(name="lb1"))
    app, web = mark_unsupported_backends(able, VIEW).pools
    assert app == VIEW.pools[0]
    assert web == Backend(name="web")


def test_a_reason_counts_in_either_field() -> None:
    able = MemoryBalancer(MemoryBalancer.Settings(world="capabilities"), Context(name="lb1"))
    view = replace(VIEW, pools=(*VIEW.pools, Backend(name="web", unsupported={"weights": "static-rr"})))
    reasons = [
        (pool.unsupported["weights"], pool.refuses_weights) for pool in mark_unsupported_backends(able, view).pools
    ]
    assert reasons == [("static-rr", "static-rr")] * 2
