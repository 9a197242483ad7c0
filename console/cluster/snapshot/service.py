"""What clients get: whether requests and writes succeed."""

from datetime import timedelta
from enum import StrEnum

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.cluster.snapshot.outcomes import Traffic
from console.cluster.snapshot.past import FailurePeriod

CONNECTION_WARNING_RATIO = 0.8
"""The share of a connection limit from which there is a warning."""
CERT_WARNING_PERIOD = timedelta(days=14)
"""How long before the end of a certificate there is a warning.

An automatic renewal usually begins 30 days before the end, so it has failed by then.
"""


class SuccessState(StrEnum):
    """Whether the operations of clients succeed."""

    YES = "yes"
    PARTLY = "partly"
    NO = "no"
    NOT_MEASURED = "not measured"


class Availability(Immutable, kw_only=True):
    """Whether requests, or writes, succeed."""

    result: SuccessState = SuccessState.NOT_MEASURED
    is_waiting: bool = False
    """Whether the result is "partly" or "no" because operations wait; any errors among them are too few for a fault."""
    is_recovering: bool = False
    """Whether the result is "not measured" because failures have only just ended."""
    is_only_probed: bool = False
    """Whether the result is "yes" for the probes, while nothing counts the answers that clients get."""
    traffic: Uncompared[Traffic] = Traffic()
    """What clients got in the last seconds."""
    totals: Uncompared[Traffic] = Traffic()
    """What they got since this console started, without its probes; it never falls."""
    evidence: Uncompared[str] = "not read yet"
    """What shows it, or why it is not measured; a phrase without a full stop."""
    headline_value: Uncompared[str] = ""
    """One number for the first line of the screen: `238/s`, `4 ms`, or the share that fails, `66 %`."""
    age_s: Uncompared[float | None] = None
    """Seconds since the evidence was read."""
    needs_more_readings: Uncompared[bool] = field(default=False, name="pending")
    """Whether another reading may change the result. Commands that run once then take one."""

    @property
    def is_failing(self) -> bool:
        """Whether some or all operations fail."""
        return self.result in (SuccessState.PARTLY, SuccessState.NO)

    @property
    def state(self) -> str:
        """The result, with waiting and recovering as states of their own."""
        if self.is_waiting:
            return "waiting" if self.result is SuccessState.NO else "partly waiting"
        return "recovering" if self.is_recovering else str(self.result)

    def describe(self) -> str:
        """The state with its evidence and age."""
        age = "" if self.age_s is None else f"; {self.age_s:.1f} s ago"
        return f"{self.state} ({self.evidence}{age})"


class ServiceAvailability(Immutable, kw_only=True):
    """Whether requests succeed, and whether writes do.

    The verdict, runs and runbooks read these answers, and do not decide again.
    """

    requests: Availability = Availability()
    writes: Availability = Availability()
    request_failures: Uncompared[tuple[FailurePeriod, ...]] = ()
    """The periods of failed requests that have just begun or ended."""

    @property
    def is_failing(self) -> bool:
        return self.requests.is_failing or self.writes.is_failing

    @property
    def needs_more_readings(self) -> bool:
        """Whether another reading may change an answer."""
        return self.requests.needs_more_readings or self.writes.needs_more_readings

    @property
    def by_name(self) -> dict[str, Availability]:
        """Both answers, by the name that operators see."""
        return {"requests": self.requests, "writes": self.writes}


class ConsoleState(Immutable, kw_only=True):
    """What has just kept this console from observing the cluster."""

    is_cpu_starved: bool = field(name="starved", default=False)
    """Whether it gets too little CPU time to keep its deadlines."""
    suspended_s: float = 0.0
    """For how long it did not run."""
    nodes_silent_before: tuple[str, ...] = ()
    """The load balancers and members whose silence has another cause than the lack of CPU time; set while starved."""
    failures: tuple[str, ...] = ()
    """Its background tasks that have raised an exception: `reading lb1: KeyError: 'web'`."""
