"""The states of all parts of a cluster."""

from enum import StrEnum


class Health(StrEnum):
    """Whether something is in service; UNKNOWN is neither up nor down."""

    UP = "up"
    DOWN = "down"
    UNKNOWN = "unknown"


class Admin(StrEnum):
    """The administrative state of a server: in service, no new clients, or no clients at all."""

    READY = "ready"
    DRAIN = "drain"
    MAINT = "maint"


class MemberState(StrEnum):
    """The replica-set member states of MongoDB's manual, and UNKNOWN."""

    STARTUP = "STARTUP"
    PRIMARY = "PRIMARY"
    SECONDARY = "SECONDARY"
    RECOVERING = "RECOVERING"
    STARTUP2 = "STARTUP2"
    UNKNOWN = "UNKNOWN"
    ARBITER = "ARBITER"
    DOWN = "DOWN"
    ROLLBACK = "ROLLBACK"
    REMOVED = "REMOVED"


class ServiceState(StrEnum):
    """The state of a node's service in the host's service manager."""

    RUNNING = "running"
    STOPPED = "stopped"
    PARTIAL = "partly running"
    """Of several services, some run and some are stopped."""
    UNKNOWN = "unknown"


class Severity(StrEnum):
    """How urgent a finding is."""

    CRITICAL = "critical"
    WARNING = "warning"
    INFO = "info"
