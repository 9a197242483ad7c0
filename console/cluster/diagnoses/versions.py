"""Findings on the version of the database."""

from collections.abc import Iterator

from console.cluster.diagnoses.finding import FindingRank, NextStep, make_warning, register_diagnosis
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.text import inflect, join_names, parse_digits

DOCS_SECTION_TITLE = "Replica set"


@register_diagnosis(
    "compatibility-version-behind",
    warning=FindingRank.FUTURE_RISK + 85,
    step="raise-compatibility",
    preferred_steps=(lambda *_: NextStep(label="raise-compatibility", action="raise-compatibility"),),
    advice="once you no longer need a downgrade, run `raise-compatibility`",
)
def detect_old_compatibility_version(snapshot: Snapshot) -> Iterator[Finding]:
    """All members run a newer series than the feature compatibility version: the next series will not start."""
    members = [member for member in snapshot.replica_set.members if member.configured]
    compatibility = max(filter(None, (_parse_series(m.compatibility) for m in members if m.acknowledges)), default=None)
    running = min(filter(None, (_parse_series(member.version) for member in members)), default=None)
    if compatibility is None or running is None or running <= compatibility:
        return
    old, new = (f"{major}.{minor}" for major, minor in (compatibility, running))
    message = (
        f"The feature compatibility version is {old}, but the members run {new}: a newer MongoDB will not start on "
        "this data. Once you no longer need a downgrade, run `raise-compatibility`."
    )
    if unknown := [member.name for member in members if not member.version]:
        message += f" First check the version of {join_names(unknown)}: older members would be cut off."
    yield make_warning(snapshot.replica_set.title, message)


@register_diagnosis(
    "version-end-of-life",
    warning=FindingRank.FUTURE_RISK + 90,
    step="upgrade-mongodb",
    preferred_steps=(lambda *_: NextStep(label="upgrade-mongodb", runbook="upgrade-mongodb"),),
    advice="the runbook `upgrade-mongodb`, one series at a time",
)
def detect_end_of_life(snapshot: Snapshot) -> Iterator[Finding]:
    """Members run a series that no longer gets security fixes."""
    members = snapshot.replica_set.members
    ended = min((member.end_of_life for member in members if member.end_of_life), default=None)
    if ended and ended < snapshot.at.date():
        old = [member for member in members if member.end_of_life == ended]
        message = (
            f"{join_names(m.name for m in old)} {inflect(len(old), 'runs', 'run')} MongoDB "
            f"{join_names(m.version for m in old)}, "
            f"whose series reached its end of life on {ended}: it gets no regular security fixes. Upgrade one series "
            "at a time, and raise the feature compatibility version after each."
        )
        yield make_warning(snapshot.replica_set.title, message)


def _parse_series(version: str) -> tuple[int, int] | None:
    major, minor = map(parse_digits, f"{version}.".split(".")[:2])
    return None if major is None or minor is None else (major, minor)
