"""The report of a runbook run as values: changes, operators, reasons, proofs and effects on clients.

All texts are safe for a terminal; other formats must escape them.
"""

from datetime import datetime

import msgspec

from console.change.model.plan import Check
from console.change.runbook.measurements import Counted, Handover, Picture, counted, handover
from console.cluster.base.immutable import Immutable


class Line(Immutable, kw_only=True):
    """One record."""

    at: datetime
    kind: str
    says: str
    who: str
    seq: int
    hash: str
    step: int | None = None
    stage: str = ""


class Change(Immutable, kw_only=True):
    """One run of an action: its checks, and each step with its command and proof."""

    run: str
    title: str
    impact: str
    plan_hash: str
    checks: tuple[Check, ...]
    lines: tuple[Line, ...]


class StageEvidence(msgspec.Struct, kw_only=True):
    """One pass through a stage, or the events between two stages."""

    key: str = ""
    """Key of the stage; empty between two stages."""
    title: str = ""
    began: datetime
    reached: int = 0
    """Record of the start of the stage; 0: the stage had not started yet."""
    ended: datetime | None = None
    outcome: str = ""
    says: str = ""
    changes: tuple[Change, ...] = ()
    lines: list[Line] = msgspec.field(default_factory=list)
    """Problems, answers, pauses and approvals."""
    before: Picture | None = None
    after: Picture | None = None

    @property
    def took_s(self) -> float | None:
        """None while it has not ended."""
        return (self.ended - self.began).total_seconds() if self.ended else None

    @property
    def counted(self) -> Counted:
        """Requests during this time."""
        return counted((self.before, self.after))

    @property
    def handover(self) -> Handover | None:
        """Change of the Primary during this time."""
        return handover(self.before, self.after)


class Moment(Immutable, kw_only=True):
    """The state of the cluster at one important moment."""

    file: str
    """File name: `1f2e3d4c-02-after-3-app1-1.svg`."""
    title: str
    at: datetime
    picture: Picture
    record: int


class Evidence(Immutable, kw_only=True):
    """The report of the whole run."""

    id: str
    runbook: str
    title: str
    purpose: str
    cluster: str
    who: str
    reason: str
    values: tuple[tuple[str, str], ...]
    began: datetime
    ended: datetime | None
    """None while it has not ended."""
    outcome: str
    ending: str
    passages: tuple[StageEvidence, ...]
    moments: tuple[Moment, ...]
    counted: Counted
    handovers: tuple[Handover, ...]
    first: Line
    last: Line
    broken: tuple[int, ...]
    """Numbers of corrupt records."""

    @property
    def took_s(self) -> float | None:
        """None while it has not ended."""
        return (self.ended - self.began).total_seconds() if self.ended else None

    @property
    def longest_gap_s(self) -> float | None:
        """Longest time without a Primary, in seconds; None if one was not measured."""
        gaps = [one.gap_s for one in self.handovers]
        return None if None in gaps else max((gap for gap in gaps if gap is not None), default=0.0)
