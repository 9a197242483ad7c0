"""The impact of a plan, and the risks that only its action can know. Only grade.py gives a grade."""

from collections.abc import Sequence
from datetime import UTC, datetime
from enum import StrEnum, auto
from functools import reduce

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import abbreviate_names, inflect
from console.cluster.fault_tolerance.site_numbers import Redundancy, measure_redundancy
from console.cluster.replication.quorum import Quorum
from console.cluster.snapshot import Snapshot


class RiskKind(StrEnum):
    """What can go wrong that the model of the site does not show. The values are stored."""

    DATA_LOSS = auto()
    """Data of the application is lost."""
    IRREVERSIBLE = auto()
    CLIENT_HARM = auto()
    """Clients may fail for a reason that is no state of a node."""
    WEAKNESS = auto()
    """The site is weaker afterwards than its numbers show."""
    OMISSION = auto()
    """A part of the site is left out, which matters only if the plan takes something away."""
    SIDE_EFFECT = auto()
    """A consequence that must be mentioned, but changes no grade."""


class Risk(Immutable):
    """A fact about a plan, as a clause of its summary."""

    kind: RiskKind
    text: str
    deleted: tuple[str, ...] = ()
    """The names of the databases or files that it deletes."""
    exposed_nodes: tuple[str, ...] = ()
    """The nodes that are in service on the machine on which it runs a command."""


class SafetyGrade(StrEnum):
    """How close a change comes to an outage."""

    SAFE = "safe"
    DEGRADED = "degraded"
    UNSAFE = "unsafe"

    @property
    def word(self) -> str:
        """The word that people read. DEGRADED is a verdict on the cluster, so only scripts and stored data use it."""
        return "caution" if self is SafetyGrade.DEGRADED else self.value

    @property
    def description(self) -> str:
        """The words that complete "This plan is …"."""
        return f"graded {self.word.upper()}" if self is SafetyGrade.DEGRADED else self.word


class Impact(Immutable, kw_only=True):
    """What a change would leave in service, and what one further loss would leave."""

    grade: SafetyGrade
    summary: str = field(name="says")
    before: Redundancy
    after: Redundancy
    after_next_loss: Redundancy = field(name="after_one_more")
    considerations: tuple[str, ...] = field(name="weighed", default=())
    """What else was considered, one sentence each: the peak, failure domains, the oplog."""
    is_irreversible: bool = field(name="is_final", default=False)
    """Whether the change cannot be reversed, which may be the only reason for its grade."""
    is_temporary: bool = field(name="is_brief", default=False)
    """Whether the change ends with the plan, although the target is not restarted."""
    deleted: tuple[str, ...] = ()
    """The names of the databases or files that it deletes."""
    exposed_nodes: tuple[str, ...] = ()
    """The nodes that are in service on the machine on which it runs a command."""
    is_harmless: bool = False
    """Whether the change takes nothing away that works now."""
    names_harm: bool = False
    """Whether the grade has another reason than the loss of a spare."""
    is_routine: bool = False
    """Whether it is degraded only by the planned, temporary loss of a spare on a healthy site. People read WARNING."""
    missing_nodes: tuple[str, ...] = ()
    """The nodes that are already down, unknown or held, if it would be routine without them."""

    @property
    def needs_name(self) -> bool:
        """Whether it must be confirmed with a typed name."""
        return self.grade is not SafetyGrade.SAFE and not self.is_routine

    @property
    def description(self) -> str:
        """The words that complete "This plan is …"."""
        return "graded WARNING" if self.is_routine else self.grade.description

    @property
    def missing_nodes_clause(self) -> str | None:
        """`app3 is already out of service or not seen to work`; None if that is not the reason for its grade."""
        if not self.missing_nodes:
            return None
        verb = inflect(len(self.missing_nodes), "is", "are")
        return f"{abbreviate_names(self.missing_nodes)} {verb} already out of service, or not seen to work"

    @property
    def only_delays_majority_writes(self) -> bool:
        """Whether requests and default writes go on, as during the stop of a member beside an arbiter."""
        after = self.after
        has_primary = after.votes_up >= after.majority and after.electable_count > 0
        delays_majority = self.before.is_majority_met and after.data_voters_up < after.write_majority
        keeps_servers = after.servers_up > 0 or self.before.servers_up == 0
        is_served = has_primary and after.is_write_concern_met and keeps_servers
        return delays_majority and is_served and not self.is_irreversible

    def is_worse_than(self, other: Impact) -> bool:
        """Whether it deletes or exposes more than another impact, or has a worse grade or a further reason for it."""
        if self.deletes_more_than(other) or not set(self.exposed_nodes) <= set(other.exposed_nodes):
            return True
        if self.grade is not other.grade:
            return self.grade is SafetyGrade.UNSAFE or other.grade is SafetyGrade.SAFE
        if other.is_routine and self.names_harm:
            return True
        if self.grade is SafetyGrade.SAFE or self.summary == other.summary:
            return False
        if self.grade is SafetyGrade.UNSAFE:
            stops_writes = other.after.can_write and not self.after.can_write
            return stops_writes or self.after.servers_up == 0 < other.after.servers_up
        # A resync, for example, is always degraded, also while one more member can be lost.
        has_last_server = self.after.servers_up <= 1 < other.after.servers_up
        has_no_spare_member = self.after.tolerated_losses == 0 < other.after.tolerated_losses
        return has_last_server or has_no_spare_member or (self.is_irreversible and not other.is_irreversible)

    def deletes_more_than(self, other: Impact) -> bool:
        return not set(self.deleted) <= set(other.deleted)


def find_worst_impact(impacts: Sequence[Impact]) -> Impact:
    """Return the worst of these impacts, or the first of equally bad ones. It is harmless only if all are."""
    worst = reduce(lambda worst, impact: impact if impact.is_worse_than(worst) else worst, impacts)
    return _merge_reasons(replace(worst, is_harmless=all(impact.is_harmless for impact in impacts)), impacts)


def _merge_reasons(merged: Impact, impacts: Sequence[Impact]) -> Impact:
    """The merged impact, which needs a typed name if any of its parts does."""
    return replace(
        merged,
        names_harm=any(impact.names_harm for impact in impacts),
        is_routine=merged.grade is SafetyGrade.DEGRADED and not any(impact.needs_name for impact in impacts),
        missing_nodes=tuple(sorted({name for impact in impacts for name in impact.missing_nodes})),
    )


def merge_impacts(impacts: Sequence[Impact], before: Redundancy) -> Impact:
    """The impact of several changes in a row, at the worst moment of each tier. Of equal ones, the first is shown."""
    app = max(impacts, key=lambda i: (-i.after.servers_up, -i.after_next_loss.servers_up, *_rank_risk(i)))
    members = max(impacts, key=lambda i: (-i.after.votes_up, -i.after_next_loss.votes_up, *_rank_risk(i)))
    # An impact counts one more loss only in the tiers that its plan changes; it describes these tiers.
    tiers = [
        *([app] if app.after_next_loss.servers_up < app.after.servers_up else []),
        *([members] if members.after_next_loss.votes_up < members.after.votes_up else []),
    ]
    worst = tiers or [max(impacts, key=_rank_risk)]
    merged = Impact(
        grade=max((impact.grade for impact in impacts), key=list(SafetyGrade).index),
        summary="; ".join(dict.fromkeys(impact.summary for impact in worst)),
        before=before,
        after=_merge_redundancy(app.after, members.after),
        after_next_loss=_merge_redundancy(app.after_next_loss, members.after_next_loss),
        considerations=tuple(dict.fromkeys(message for impact in worst for message in impact.considerations)),
    )
    return _merge_reasons(merged, impacts)


def _merge_redundancy(app: Redundancy, members: Redundancy) -> Redundancy:
    """Combine the numbers of the application servers at one moment with those of the replica set at another."""
    return replace(app, **{name: getattr(members, name) for name in Quorum.__struct_fields__})


def _rank_risk(impact: Impact) -> tuple[int, ...]:
    worst = impact.after_next_loss
    after = impact.after
    grade = list(SafetyGrade).index(impact.grade), impact.names_harm
    return *grade, -worst.servers_up, -worst.votes_up, -after.servers_up, -after.votes_up


_NOTHING = measure_redundancy(Snapshot(cluster="", at=datetime.min.replace(tzinfo=UTC)))
UNGRADED = Impact(
    grade=SafetyGrade.UNSAFE, summary="not graded", before=_NOTHING, after=_NOTHING, after_next_loss=_NOTHING
)
"""The impact of a draft, until the planner has graded it."""
