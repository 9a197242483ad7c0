"""How a node fails: it is silent, its port is closed, or its requests stall."""

from console.base.values.reason import ReasonCode
from console.cluster.snapshot import AppServer, Balancer, Fault, Health, Member, Node


def is_timing_out(part: AppServer | Balancer | Member | Node | None) -> bool:
    """Whether a role or its host gives this console no answer in time."""
    return part is not None and part.health is not Health.UP and part.reason.code is ReasonCode.NO_ANSWER


def is_port_closed(member: Member) -> bool:
    return member.reason.code is ReasonCode.CONNECTION_REFUSED


def has_exited(server: AppServer | None) -> bool:
    """Whether its port is closed, which no fault of the database explains."""
    reason = server.reason.code if server and server.database_health is not Health.DOWN else None
    return reason in (ReasonCode.CONNECTION_REFUSED, ReasonCode.CONNECTION_CLOSED)


def is_stalled(server: AppServer) -> bool:
    """Whether its requests or its health check get no answer in time. A hanging check makes its last result old."""
    is_late = server.reason.code in (ReasonCode.NO_ANSWER, ReasonCode.OUTDATED)
    return (is_late and server.health is not Health.UP) or any(entry.fault is Fault.STALLED for entry in server.entries)


def is_faulty_for_balancers(server: AppServer) -> bool:
    return any(entry.fault or entry.check is Health.DOWN for entry in server.known_pool_entries)
