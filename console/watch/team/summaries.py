"""The summaries of shared documents, and their format.

A run has format 2: lines of JSON, so that the store writes only those that have changed. The first has the version and
the checksum of the others. Then follow what changes with each step, the rest of the run, and one line for each change.
A cluster file has format 1, like the runs up to 0.8.0: one line with version, checksum and data.
"""

import hashlib
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Annotated, Any

import msgspec
from msgspec import field

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.cluster.snapshot.activity import Activity, Effect, read_effect

FORMAT_VERSION = 1
RUN_FORMAT_VERSION = 2
STEP_FIELDS = ("position", "content_digest")
ALTERED_DOCUMENT_MESSAGE = "was altered or damaged"

RunId = Annotated[str, msgspec.Meta(pattern=r"\A[0-9A-Za-z]{1,32}\Z")]
UnixTime = Annotated[float, msgspec.Meta(ge=0, le=1e11)]


class NewerFormatError(ValueError):
    """The document has a format that this version does not know."""


class ChangeSummary(Immutable, kw_only=True):
    """The shared fields of a `RunState`."""

    run: RunId
    started_at_s: UnixTime = field(name="started_s")
    operator: str
    action: str
    effect: str
    target: str
    title: str
    reason: str
    outcome: str
    has_ended_hold: bool = False
    """Whether the run has ended the hold of its target. Always false in the documents of version 0.5.0 and earlier."""
    waits_for_copy: bool = False
    """Whether it runs, but holds no lease. Always false in the documents of version 0.6.0 and earlier."""
    ended_at_s: UnixTime | None = None
    """When it ended; None while it runs, and in the documents of version 0.7.0 and earlier."""
    client_impact: str = ""
    parameters: tuple[tuple[str, str], ...] = ()
    """The `summary_parameters` of its action. Always empty in the documents of version 0.8.0 and earlier."""

    @property
    def at(self) -> datetime:
        return datetime.fromtimestamp(self.started_at_s, UTC)

    @property
    def ended_at(self) -> datetime | None:
        return None if self.ended_at_s is None else datetime.fromtimestamp(self.ended_at_s, UTC)

    @property
    def action_and_target(self) -> str:
        return name_change(self.action, self.target, self.title, dict(self.parameters))

    @property
    def activity(self) -> Activity:
        return Activity(self.action, self.target, read_effect(self.effect))

    @property
    def has_returned_target(self) -> bool:
        """Whether the run has put its target back into service.

        A `start` that ends no hold leaves its server disabled, so its effect alone does not show this.
        """
        return self.has_ended_hold or (self.outcome == Outcome.DONE and self.activity.effect is Effect.READY)


def name_change(action: str, target: str, title: str, parameters: Mapping[str, str]) -> str:
    """Return the action with its target, or `reboot` for a command of that kind.

    Versions up to 0.8.0 have stored no parameters in a summary, so only the title shows their reboots.
    """
    is_reboot_kind = parameters["kind"] == "reboot" if "kind" in parameters else title.startswith("Reboot ")
    is_reboot = action == "run-command" and is_reboot_kind
    return f"{'reboot' if is_reboot else action} {target}".strip()


def makes_up_for(later: Activity, stopped: Activity) -> bool:
    """Whether a completed change does what an earlier, stopped run has left: `start db3` after half a `restart db3`."""
    restores = later.effect.returns_to_service or later.effect is Effect.RESTART
    completes_drain = stopped.effect is Effect.DRAIN and later.effect in (Effect.MAINT, Effect.STOP)
    return later.target == stopped.target and (later.action == stopped.action or restores or completes_drain)


class SharedRun(Immutable, kw_only=True, tag="work"):
    """A single run, or a run of a runbook with its changes."""

    main_change: ChangeSummary = field(name="line")
    changes: tuple[ChangeSummary, ...] = ()
    """The newest changes of a runbook, oldest first."""
    is_runbook: bool
    progress_text: str = field(name="position")
    """The stage or step that it has reached."""
    owner: str
    journal_id: str
    """The journal of the only console that may continue it; empty during a takeover."""
    former_journal_ids: tuple[str, ...] = ()
    """The journals of its former owners, one for each takeover."""
    is_unfinished: bool
    heartbeat_ttl_s: float = field(name="running_for_s")
    """How long it counts as running after each write; 0 if it does not run."""
    content_digest: str
    """The digest of its shared records; empty if they are too large to be shared."""

    @property
    def id(self) -> str:
        return self.main_change.run

    @property
    def all_changes(self) -> tuple[ChangeSummary, ...]:
        return self.main_change, *self.changes

    @property
    def is_running(self) -> bool:
        return self.heartbeat_ttl_s > 0

    @property
    def state(self) -> str:
        if self.is_running:
            return "running"
        return "stopped" if self.main_change.outcome == Outcome.PARTIAL else "interrupted"

    @property
    def state_label(self) -> str:
        """The state as people read it."""
        return "unfinished" if self.state == Outcome.INTERRUPTED else self.state

    @property
    def summary(self) -> str:
        state = f"{self.state_label} at {self.progress_text}" if self.is_unfinished else self.main_change.outcome
        change = self.main_change
        return f"run {self.id}: {change.action_and_target} by {self.owner} (reason: {change.reason}), {state}"

    @property
    def resume_command(self) -> str:
        return f"watchkeeper {'runbook' if self.is_runbook else 'journal'} resume {self.id}"


class ClusterFileSummary(Immutable, kw_only=True, tag="file"):
    """The names in the cluster file of one operator."""

    id: str
    """Identifies the machine and the state directory."""
    owner: str
    balancers: tuple[str, ...]
    members: tuple[str, ...]
    file_id: str = ""
    """Identifies the machine and the path of the file; empty in the documents of older consoles."""


DocumentSummary = SharedRun | ClusterFileSummary


class _Envelope(Immutable):
    version: int
    checksum: str = ""
    data: msgspec.Raw = msgspec.field(default_factory=msgspec.Raw)


def compute_digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def encode_summary(summary: DocumentSummary) -> str:
    if isinstance(summary, SharedRun):
        data = _encode_run_lines(summary)
        envelope = msgspec.json.encode({"version": RUN_FORMAT_VERSION, "checksum": compute_digest(data)})
        return (envelope + b"\n" + data).decode()
    data = msgspec.json.encode(summary)
    return msgspec.json.encode(_Envelope(FORMAT_VERSION, compute_digest(data), msgspec.Raw(data))).decode()


def decode_summary(text: str) -> DocumentSummary:
    """Return the summary in a stored text. Raises ValueError, whose message completes "The document …"."""
    try:
        first_line, _, other_lines = text.encode().partition(b"\n")
        envelope = msgspec.json.decode(first_line, type=_Envelope)
        if envelope.version == RUN_FORMAT_VERSION and envelope.checksum == compute_digest(other_lines):
            return _decode_run_lines(other_lines)
        if envelope.version == FORMAT_VERSION and envelope.checksum == compute_digest(bytes(envelope.data)):
            summary: DocumentSummary = msgspec.json.decode(envelope.data, type=DocumentSummary)
            return summary
    except ValueError, msgspec.DecodeError, RecursionError:
        raise ValueError(ALTERED_DOCUMENT_MESSAGE) from None
    if envelope.version > RUN_FORMAT_VERSION:
        raise NewerFormatError(f"has the format {envelope.version}, which needs a newer Watchkeeper")
    raise ValueError(ALTERED_DOCUMENT_MESSAGE)


def _encode_run_lines(run: SharedRun) -> bytes:
    fields = msgspec.to_builtins(run)
    changes = fields.pop("changes")
    step_fields = {name: fields.pop(name) for name in STEP_FIELDS}
    return b"\n".join(map(msgspec.json.encode, (step_fields, fields, *changes)))


def _decode_run_lines(data: bytes) -> SharedRun:
    """Return the run that these JSON lines store. Raises ValueError or msgspec.DecodeError."""
    step_fields, fields, *changes = msgspec.json.Decoder(dict[str, Any]).decode_lines(data)
    return msgspec.convert({**fields, **step_fields, "changes": changes}, SharedRun)
