"""The updates that the package manager of a host knows of."""

from enum import StrEnum

from console.base.values.immutable import Immutable


class UpdateState(StrEnum):
    """Whether the proposed command installs an update."""

    INSTALLABLE = "installable"
    HELD = "held"
    """The site or its distribution holds the update back on purpose."""
    BLOCKED = "blocked"
    """Nobody holds the update back, but it conflicts with other packages."""


class UpdatedPart(StrEnum):
    """The kinds of package whose update an operator must know of before a patch."""

    KERNEL = "kernel"
    DATABASE = "database"
    BALANCER = "balancer"


class PendingUpdate(Immutable, kw_only=True):
    """One package with a newer version."""

    name: str
    state: UpdateState = UpdateState.INSTALLABLE
    part: UpdatedPart | None = None
    installed_version: str | None = None
    new_version: str | None = None
    """The version after the update. Both versions are set only for the database, and have no epoch."""
