"""A route on which a load balancer sends requests to a server even while that server is drained."""

from console.base.values.immutable import Immutable

RECENT_REQUEST_S = 10.0
"""How long after a request a server still counts as getting requests."""


class Bypass(Immutable, kw_only=True):
    """A rule, or a backend that is not managed, through which requests reach a drained server."""

    route: str
    """The route in the load balancer's own words, such as "`use-server` in app".

    Its conditions are left out, because they can hold secrets.
    """
    fix: str = ""
    """What closes the route, as a clause in the imperative; not needed if maintenance closes it."""
    ends_with_maint: bool = False
    is_for_sticky_clients: bool = False
    """Whether the route keeps sticky clients on the server, so that maintenance does not move them."""
    is_used: bool = False
    """Whether the route has counters of its own, which show a session or a request within RECENT_REQUEST_S."""
    is_redispatched: bool = False
    """Whether another server gets the request if this one refuses the connection."""
