"""What the state of a tier (tier_state.py) means for the stages of a runbook.

1. An unread tier stops the run, because an empty or short list of its nodes is no fact.
2. An absent tier has been read, and has no node. Its stages and checks are omitted.
3. In a present tier, a selector without targets stops the run, unless the operator has limited it to other nodes.
4. A run is not done if none of its selectors has found a target, or if one has left out a member that is down.

Example: lb1 does not answer, so no server is known to be in a backend. `each app server` stops the run by rule 1.
"""

from msgspec.structs import replace

from console.base.values.text import inflect, join_names
from console.change.runbook.certificates import TLS_SELECTORS
from console.change.runbook.machines import MACHINE_SELECTOR
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import (
    ALL_NODES_KEYWORD,
    SELECTORS,
    list_unavailable_nodes,
    select_nodes,
)
from console.change.runbook.stage_keys import list_stages
from console.change.runbook.tables import StageTable, fill_placeholders
from console.change.runbook.tier_state import (
    UNREAD_FIX,
    TierName,
    TierState,
    describe_silence,
    explain_unread_tier,
    read_tier,
)
from console.change.values.plan import Check
from console.cluster.snapshot import Health, Member, Snapshot

MEMBER_SELECTORS = ("each secondary", "each member", "each member or arbiter")
TIERS_BY_SELECTOR: dict[str, tuple[TierName, ...]] = {
    **dict.fromkeys((*MEMBER_SELECTORS, "primary", "each spare member"), ("members",)),
    **dict.fromkeys(("each app server", "each spare app server"), ("servers",)),
    **dict.fromkeys(TLS_SELECTORS, ("servers",)),
    "each balancer": ("balancers",),
    MACHINE_SELECTOR: ("servers", "members"),
}
TIER_BY_CONDITION: dict[str, TierName] = {
    "every app server serves": "servers",
    "every remaining app server serves": "servers",
    "one app server can fail": "servers",
    "an app server may be lost": "servers",
    "every app server would start": "servers",
    "the app servers have the same files": "servers",
    "the app servers are idle": "servers",
    "every member replicates": "members",
    "one primary": "members",
    "no primary": "members",
    "one member can fail": "members",
    "a member may be lost": "members",
    "writes succeed": "members",
    "no election is pending": "members",
    "the upgrade path is supported": "members",
    "every member runs the version": "members",
    "every balancer answers": "balancers",
}


def explain_absent_tier(snapshot: Snapshot, stage: StageTable, on: str) -> str | None:
    """Return why the stage is omitted, if its tier is absent (rule 2); otherwise None.

    `on` is its target, with the parameters filled in.
    """
    condition_tier = TIER_BY_CONDITION.get(stage.check or stage.wait)
    if condition_tier:
        return _explain_absence(snapshot, (condition_tier,))
    return _explain_absence(snapshot, TIERS_BY_SELECTOR.get(stage.each or on, ()))


def _explain_absence(snapshot: Snapshot, tiers: tuple[TierName, ...]) -> str | None:
    readings = [read_tier(snapshot, tier) for tier in tiers]
    if readings and all(reading.state is TierState.ABSENT for reading in readings):
        return readings[0].reason
    return None


def check_tier_is_read(snapshot: Snapshot, condition: str, check: Check) -> Check:
    """The check of a condition; a failed one with the cause if its tier is unread, because a count would mislead."""
    tier = TIER_BY_CONDITION.get(condition)
    unread = explain_unread_tier(snapshot, tier) if tier else None
    if unread is None or (tier == "members" and not check.ok and not check.is_warning_only):
        return check  # these name the members that do not answer
    return replace(check, ok=False, is_warning_only=False, actual=unread, fix=UNREAD_FIX)


def find_selection_problem(snapshot: Snapshot, selector: str, only: str = "", also: str = "") -> str | None:
    """Why the run must stop at this selector (rules 1 and 3), and the way on; None if it may continue."""
    tiers = TIERS_BY_SELECTOR[selector]
    is_limited = only not in ("", ALL_NODES_KEYWORD)
    unavailable = list_unavailable_nodes(snapshot, only)
    if is_limited and not unavailable:
        return None
    if unread := explain_unread_tier(snapshot, *tiers):
        return f"{unread}. {UNREAD_FIX}"
    if unavailable:
        return f"{', '.join(unavailable)} is down, or no longer in the cluster"
    if silent := [member for member in list_missed_members(snapshot, selector) if member.health is Health.UNKNOWN]:
        return f"{describe_silence(silent)}. {UNREAD_FIX}"
    is_optional = selector in TLS_SELECTORS  # of these two selectors, one is always empty
    if is_optional or _explain_absence(snapshot, tiers) or select_nodes(snapshot, selector, only, also):
        return None
    return f"`{selector}` finds no node. `watchkeeper status` shows the nodes and their states"


def list_missed_members(snapshot: Snapshot, selector: str, only: str = "") -> list[Member]:
    """The members for which this selector stands, but which it does not find in their present state."""
    if selector not in MEMBER_SELECTORS or only not in ("", ALL_NODES_KEYWORD):
        return []
    found = SELECTORS["each member or arbiter"](snapshot)
    includes_arbiters = selector == "each member or arbiter"
    missed = (member for member in snapshot.replica_set.members if member.configured and member.name not in found)
    return [member for member in missed if includes_arbiters or not member.arbiter]


def describe_missed_targets(progress: RunbookProgress, snapshot: Snapshot) -> str | None:
    """Return why a run that has reached its end has missed targets, and so is not done (rule 4); otherwise None."""
    if names := sorted(progress.missed_members):
        return f"Left out, because {inflect(len(names), 'it was', 'they were')} not available: {join_names(names)}"
    if any(progress.targets.values()):
        return None
    values = progress.parameter_values
    stages = list_stages(progress.runbook, values)
    absences = [explain_absent_tier(snapshot, stage, fill_placeholders(stage.on, values)) for _, stage in stages]
    for (_, stage), absence in zip(stages, absences, strict=True):
        if stage.each or (absence and (stage.on or all(absences))):
            return f"No stage had a target: {absence or f'`{stage.each}` has found none of the chosen nodes'}"
    return None
