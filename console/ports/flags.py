"""What a plugin that drains servers with flag files measures on them, because their load balancer reports nothing."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.inspection import Verification
from console.ports.protocols import ProbeReply

COUNTED_PROBE_AGENT = "watchkeeper-probe"
"""The user agent of the probes that stand in for clients. No other request of a console is counted."""
SERIES_PROBE_AGENT = f"{COUNTED_PROBE_AGENT}-series"
"""The user agent of the probes that share one connection."""
FLAGGED_STATUS = 503


class CheckAnswer(Immutable, kw_only=True):
    """What the load balancer's health check would get from a server now."""

    path: str
    status: int | None = None
    """The HTTP status, or None if there is no answer."""
    problem: str = ""


class LoggedRequests(Immutable, kw_only=True):
    """What a server has logged since a count began. A request is logged when it ends."""

    request_count: int = 0
    """The number of requests, without health checks and without the console's own."""
    quiet_s: float = 0.0
    """The time after the last counted request for which the log is known to be complete."""
    failed_check_count: int = 0
    passed_check_count: int = 0
    series_count: int = 0
    """The requests with SERIES_PROBE_AGENT."""
    has_http2: bool = False
    """Whether the log shows a request with HTTP/2, also one from before the count."""
    sharing_problem: str = ""
    """Why `request_count` includes the requests of other sites; empty if it does not. Silence is still a proof."""
    problem: str = ""
    """Why nothing was counted; empty if the numbers are valid."""


class RequestsInFlight(Immutable, kw_only=True):
    """What a web server works on now."""

    count: int | None = None
    """The number of requests, or None if it is unknown because of `problem`."""
    undecided_count: int = 0
    """Further connections, which have requests in flight if they use HTTP/2, and are idle otherwise."""
    idle_connection_count: int = 0
    is_port_closed: bool = False
    """Whether the web server's own host cannot connect to it."""
    problem: str = ""


class RequestCounter(Protocol):
    """Counts the requests in the log of one server, from the first `read` on."""

    async def read(self) -> LoggedRequests:
        """Return the numbers so far. Never raises."""


@runtime_checkable
class KeepsFlags(Protocol):
    """A load balancer plugin that sets flags on the servers. Only the bundled one offers this; no method raises."""

    def get_quiet_s(self) -> float:
        """Return how long a server must get no request before it counts as drained."""

    async def read_check_answer(self, server: str) -> CheckAnswer:
        """Request the checked URL as the load balancer does."""

    def make_request_counter(self, server: str) -> RequestCounter:
        """Return a new counter, which reads only when it is asked."""

    async def read_requests_in_flight(self, server: str) -> RequestsInFlight:
        """Ask the web server of this server how many requests it works on."""

    def list_setup_tests(self, server: str) -> Mapping[str, Callable[[], Awaitable[Verification]]]:
        """Return the tests for `config test` by name. They change nothing."""


@runtime_checkable
class SendsCountedRequests(Protocol):
    """A probe that can stand in for clients."""

    async def send_counted_request(self) -> ProbeReply:
        """Send one request like `look`, but with the user agent COUNTED_PROBE_AGENT."""

    async def send_series(self, count: int) -> None:
        """Send up to so many requests on one connection, with the user agent SERIES_PROBE_AGENT. Never raises."""
