"""Declares, makes and sorts findings."""

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum, IntEnum, auto
from functools import partial, wraps
from typing import Literal

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.snapshot.repair import Repair

DEFAULT_NEXT_STEP = "read the details of {subject}"
DIAGNOSIS_FAILED_CODE = "diagnosis-failed"

LOG = logging.getLogger(__name__)
LOG.addHandler(logging.NullHandler())  # without a handler, Python prints the traceback
_LOGGED_FAILURES: set[str] = set()
"""The failures of diagnoses that were logged already. A diagnosis fails again with each snapshot."""


class FindingRank(IntEnum):
    """The order within a severity, the worst consequence first. Add a number only to order findings without a layer."""

    OUTAGE = 1000
    """Requests or writes fail, or that is unknown."""
    DATA_AT_RISK = 2000
    """Data is at risk."""
    REDUNDANCY = 3000
    """Redundancy is lost: hosts, then what runs on them, then what that means for the cluster."""
    FUTURE_RISK = 4000
    """A later event will do harm. Findings from this rank on do not change the verdict."""
    CONSOLE_IMPAIRED = 5000
    """This console works with limits."""
    NOT_FAULT_TOLERANT = 6000
    """The deployment is not fault-tolerant."""
    WAITING = 7000
    """An operator waits, or has to finish something."""
    NOTICE = 8000


class Layer(IntEnum):
    """Where a fault is. It can only be a consequence of a fault in an earlier layer; see causes.py."""

    HOST = auto()
    MEMBER = auto()
    MAJORITY = auto()
    """What the loss of members means for the replica set."""
    WRITES = auto()
    RECONNECTION = auto()
    """The connections between the application servers and a new Primary."""
    BALANCER = auto()
    SERVER = auto()
    ANSWERS = auto()
    """What a server does with the requests of a load balancer."""
    POOL = auto()
    ADDRESS = auto()


DATABASE_LAYERS = {Layer.MEMBER, Layer.MAJORITY, Layer.WRITES}
REQUEST_LAYERS = {Layer.SERVER, Layer.ANSWERS, Layer.POOL, Layer.ADDRESS}


class DiagnosisScope(Enum):
    """When a diagnosis runs."""

    CLUSTER = auto()
    """For every snapshot."""
    SERVER = auto()
    """For every snapshot, but it depends only on one application server, so equal servers are examined once."""
    REQUIREMENT = auto()
    """For `check` and the screen of findings."""
    ON_DEMAND = auto()
    """Only where it is called."""


class Precision(IntEnum):
    """How much a finding says about its fault. Of those that follow each other, the most precise names the incident."""

    REASON = auto()
    """Why something fails: a disk is full."""
    STATE = auto()
    """What has failed: a member is down."""
    SYMPTOM = auto()
    """Only what follows from a failure: requests get errors."""
    SILENCE = auto()
    """Only that an answer is late."""


class IncidentText(Immutable):
    """How a finding appears in the history."""

    wording: str
    """Its words, with `{}` for one or more subjects: `{} failed`."""
    precision: Precision = Precision.STATE
    needs_critical: bool = False
    """Whether the finding is a part of an incident only while it is critical."""


class NextStep(Immutable, kw_only=True):
    """What to do about a finding; an instruction if it names no action and no runbook."""

    label: str
    """The step in a few words: `start db1`."""
    action: str = ""
    target: str = ""
    """The target of the action."""
    runbook: str = ""
    member_to_adopt: str = ""
    """The address of a member to add to the cluster file."""
    node_to_update: str = ""
    """The node whose table in the cluster file is outdated."""
    machine_to_replace: str = ""
    opens_unfinished_runs: bool = False
    view: Literal["", "logs", "operations"] = ""
    """What to look at: the errors of all nodes, or the running operations of the `target`."""
    is_final: bool = False
    """Whether the finding knows the reason, so that no action is searched for."""
    repair: Repair | None = None
    """The result of the planner, if the step was found by planning."""

    @property
    def can_be_opened(self) -> bool:
        """Whether the console can do the step itself; otherwise it is an instruction."""
        edits_file = self.member_to_adopt or self.node_to_update or self.machine_to_replace
        return bool(self.action or self.runbook or edits_file or self.opens_unfinished_runs or self.view)


READ_ERRORS_STEP = NextStep(label="read the errors of all nodes", view="logs")
StepProposal = str | NextStep | Callable[[Finding, Snapshot], NextStep | None]
"""An instruction, a fixed step, or a function that returns None if its step does not apply."""


class FindingType(Immutable, kw_only=True):
    """Everything about one kind of finding; see `register_diagnosis`."""

    code: str
    title: str
    incident: IncidentText | None
    rank_by_severity: Mapping[Severity, int]
    layer: Layer | None
    steps: tuple[StepProposal, ...]
    scope: DiagnosisScope
    is_based_on_timeouts: bool
    detect: Callable[..., Iterator[Finding]]


FINDING_TYPES: dict[str, FindingType] = {}
"""The kinds of finding by code; complete once `console.cluster.findings` has been imported."""


def register_diagnosis[**DetectorParams](
    code: str,
    *,
    title: str,
    incident: IncidentText | None = None,
    critical: int | None = None,
    warning: int | None = None,
    info: int | None = None,
    layer: Layer | None = None,
    step: StepProposal | tuple[StepProposal, ...] = DEFAULT_NEXT_STEP,
    scope: DiagnosisScope = DiagnosisScope.CLUSTER,
    is_based_on_timeouts: bool = False,
) -> Callable[[Callable[DetectorParams, Iterator[Finding]]], Callable[DetectorParams, Iterator[Finding]]]:
    """Declare a finding at the function that detects it, with a rank for each severity that it can have.

    Without any rank, it is a warning about lost redundancy.
    `title`: at most 60 characters, with `{subject}`. A single finding may have one with measured values in its place.
    That one is also its message, if it has no other.
    `incident`: only a finding with this text, and with a layer, is a part of an incident.
    `layer`: only a finding with a layer can be a cause or a consequence of another one.
    `step`: what it proposes to `console/cluster/repair`; of several, the first that applies. An instruction may have
    `{subject}`. With `{hosts}`, it is the correction on the suspected hosts, which an action may complete.
    The manual shows the first sentence of the function's docstring, in its module's `DOCS_SECTION_TITLE`.
    `is_based_on_timeouts`: missing answers can cause it, so it is left out while this console is starved or suspended.
    """
    ranks = {Severity.CRITICAL: critical, Severity.WARNING: warning, Severity.INFO: info}
    rank_by_severity = {severity: rank for severity, rank in ranks.items() if rank is not None}
    steps = step if isinstance(step, tuple) else (step,)

    def declare(function: Callable[DetectorParams, Iterator[Finding]]) -> Callable[DetectorParams, Iterator[Finding]]:
        @wraps(function)
        def detect(*args: DetectorParams.args, **kwargs: DetectorParams.kwargs) -> Iterator[Finding]:
            for finding in function(*args, **kwargs):
                yield replace(finding, code=code, message=finding.message or f"{finding.title}.")

        if code in FINDING_TYPES:
            raise ValueError(f"the finding {code} is declared twice")
        FINDING_TYPES[code] = FindingType(
            code=code,
            title=title,
            incident=incident,
            rank_by_severity=rank_by_severity or {Severity.WARNING: FindingRank.REDUNDANCY},
            layer=layer,
            steps=steps,
            scope=scope,
            is_based_on_timeouts=is_based_on_timeouts,
            detect=detect,
        )
        return detect

    return declare


register_requirement = partial(register_diagnosis, scope=DiagnosisScope.REQUIREMENT)


def run_diagnoses(scope: DiagnosisScope, snapshot: Snapshot) -> list[Finding]:
    """The findings of all diagnoses with this scope, unsorted; one that raises becomes a finding itself."""
    findings: list[Finding] = []
    for declared in FINDING_TYPES.values():
        if declared.scope is scope:
            try:
                findings += declared.detect(snapshot)
            except Exception as error:
                findings += FINDING_TYPES[DIAGNOSIS_FAILED_CODE].detect(snapshot.cluster, declared, error)
                if (failure := f"{declared.code}: {type(error).__name__}") not in _LOGGED_FAILURES:
                    _LOGGED_FAILURES.add(failure)
                    LOG.error("the diagnosis %s failed", declared.code, exc_info=error)
    return findings


def make_critical(subject: str, message: str = "", action: str = "", *, title: str = "") -> Finding:
    """Return a critical finding: requests or writes fail, or data is at risk."""
    return Finding(
        code="", severity=Severity.CRITICAL, subject=subject, message=message, fix_action=action, title=title
    )


def make_warning(
    subject: str, message: str = "", action: str = "", *, title: str = "", faults: Iterable[str] = ()
) -> Finding:
    """Return a warning: redundancy is lost, or a fault needs attention soon."""
    return Finding(
        code="",
        severity=Severity.WARNING,
        subject=subject,
        message=message,
        fix_action=action,
        title=title,
        faults=tuple(faults),
    )


def make_info(subject: str, message: str = "", action: str = "", *, title: str = "") -> Finding:
    """Return a finding that only informs: no redundancy is lost."""
    return Finding(code="", severity=Severity.INFO, subject=subject, message=message, fix_action=action, title=title)


def sort_findings(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return the findings by severity, rank, layer and subject. Each cause is followed by its consequences."""
    groups: dict[tuple[str, str], list[Finding]] = {}
    for finding in sorted(findings, key=_make_sort_key):
        groups.setdefault(finding.cause or finding.key, []).append(finding)
    return tuple(finding for group in groups.values() for finding in sorted(group, key=lambda f: f.cause is not None))


def _make_sort_key(finding: Finding) -> tuple[int, int, int, str, str, str]:
    severity = _SEVERITIES.index(finding.severity)
    return severity, _get_rank(finding), get_layer(finding) or 0, finding.subject, finding.code, finding.message


def affects_verdict(finding: Finding) -> bool:
    """Whether something has stopped, is at risk, or has lost its redundancy now, and not only after a later event."""
    return finding.severity is not Severity.INFO and _get_rank(finding) < FindingRank.FUTURE_RISK


def is_present_fault(finding: Finding) -> bool:
    """Whether the finding says that a part of the cluster has failed."""
    return affects_verdict(finding) and get_layer(finding) is not None


def is_tip(finding: Finding) -> bool:
    """Whether a finding is about a later event, or only worth knowing. Nothing is wrong or unfinished now."""
    rank = _get_rank(finding)
    if finding.severity is Severity.INFO:
        return not FindingRank.WAITING <= rank < FindingRank.NOTICE
    return FindingRank.FUTURE_RISK <= rank < FindingRank.CONSOLE_IMPAIRED


def get_layer(finding: Finding) -> Layer | None:
    return FINDING_TYPES[finding.code].layer if finding.code in FINDING_TYPES else None


def _get_rank(finding: Finding) -> int:
    """Return the rank of a finding within its severity.

    Without a declared rank, or between two outages, a finding is the last of those that change the verdict.
    """
    if finding.is_paused:
        return FindingRank.FUTURE_RISK - 1
    ranks = FINDING_TYPES[finding.code].rank_by_severity if finding.code in FINDING_TYPES else {}
    return ranks.get(finding.severity, FindingRank.FUTURE_RISK - 1)


_SEVERITIES = tuple(Severity)
