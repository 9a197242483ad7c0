"""The load of the cluster: now, and at the peak of the last minutes."""

from console.cluster.base.immutable import Immutable


class ServerLoad(Immutable, kw_only=True):
    """The highest load seen on one application server."""

    server: str
    peak_requests_s: float | None = None
    """None if no rate was seen."""
    peak_sessions: int | None = None
    """None if it was never known."""


class Load(Immutable, kw_only=True):
    """The load of all load balancers together while this console was running."""

    over_s: float = 0.0
    """Seconds of observation; a peak over a few seconds is not reliable."""
    requests_s: float | None = None
    """Now; None until there are two reads."""
    errors_s: float | None = None
    peak_requests_s: float | None = None
    peak_sessions: int | None = None
    """The highest number at once, read every few seconds; None if it was never known."""
    servers: tuple[ServerLoad, ...] = ()

    @property
    def peak_of_one_s(self) -> float | None:
        """The highest requests per second seen on one server."""
        seen = [one.peak_requests_s for one in self.servers if one.peak_requests_s is not None]
        return max(seen, default=None)
