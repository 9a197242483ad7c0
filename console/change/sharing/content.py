"""The content of a shared run: its records, and the states from which its plans were made. It has no operations."""

import zlib
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Annotated, Any, cast

import msgspec
from msgspec.structs import replace

from console.base.system.process import RECORD_ORIGIN_KEY
from console.base.values.immutable import Immutable
from console.base.values.masking import mask_values
from console.base.values.nested import map_texts
from console.base.values.reason import decode_reason, from_stored_text, to_stored_text
from console.change.journal import events
from console.change.journal.record import Record, make_fields, make_record
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.stored import StoredInspection, StoredSnapshot
from console.watch.team.summaries import ALTERED_DOCUMENT_MESSAGE, FORMAT_VERSION, RunId, UnixTime

MAX_UNCOMPRESSED_BYTES = 32 * 2**20
MAX_COMPRESSED_BYTES = 8 * 2**20
AUTHOR_FIELD_PREFIXES = ("user.", "host.", "source.", "web.")


class SharedRecord(Immutable, kw_only=True):
    """A journal record without its process and its place in the hash chain."""

    id: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]
    """Its hash in the journal in which it was first written."""
    at_s: UnixTime
    writer: dict[str, str]
    kind: str
    run_id: RunId | None = msgspec.field(name="run")
    action: str | None
    effect: str | None
    target: str | None
    step: Annotated[int, msgspec.Meta(ge=0, le=10_000)] | None
    outcome: str | None
    reason: str | None
    plan_hash: str | None
    detail: dict[str, Any]

    @classmethod
    def from_record(cls, record: Record) -> SharedRecord:
        return cls(
            id=record.original_hash,
            at_s=record.at.timestamp(),
            writer={
                name: str(value)
                for name, value in record.writer_fields.items()
                if name.startswith(AUTHOR_FIELD_PREFIXES)
            },
            kind=record.kind,
            run_id=record.run_id,
            action=record.action,
            effect=record.body.get("event.effect"),
            target=record.target,
            step=record.step,
            outcome=record.outcome,
            reason=record.reason,
            plan_hash=record.plan_hash,
            detail=events.reduce_plan_to_checks(record.detail),
        )

    @property
    def journal_fields(self) -> dict[str, Any]:
        """The fields of its copy in a journal."""
        at = datetime.fromtimestamp(self.at_s, UTC).isoformat()
        fields = make_fields(
            self.kind,
            self.detail,
            run=self.run_id,
            action=self.action,
            effect=self.effect,
            target=self.target,
            step=self.step,
            outcome=self.outcome,
            reason=self.reason,
            plan_hash=self.plan_hash,
        )
        return {**fields, RECORD_ORIGIN_KEY: {**self.writer, "@timestamp": at, "hash": self.id}}


class PlanInput(Immutable, kw_only=True):
    """What another console needs to plan a run again: its options, and the cluster before its first step."""

    version: int = FORMAT_VERSION
    parameters: dict[str, str | int | float]
    stored_snapshot: StoredSnapshot = msgspec.field(name="snapshot")
    stop_inspections: tuple[StoredInspection, ...] = ()
    """The inspections that versions up to 0.7.0 stored outside the snapshot."""
    steps_hash: str

    @classmethod
    def from_plan(cls, plan: Plan, snapshot: Snapshot) -> PlanInput:
        shared = replace(snapshot, evidence=(), reboot_reports=())  # not all operators may read the logs
        return cls(
            parameters=dict(plan.parameters),
            stored_snapshot=StoredSnapshot.from_snapshot(map_texts(shared, to_stored_text)),
            steps_hash=hash_steps(plan),
        )

    @property
    def snapshot(self) -> Snapshot:
        stored = self.stored_snapshot
        whole = replace(stored, inspections=(*stored.inspections, *self.stop_inspections))
        return cast(Snapshot, map_texts(whole.restore(), from_stored_text))


def hash_steps(plan: Plan) -> str:
    """The hash of a plan without its commands, which depend on the cluster file."""
    return replace(plan, steps=tuple(replace(step, command="") for step in plan.steps)).hash


class SharedRunContent(Immutable):
    """What a takeover needs. `packing.py` has its stored formats."""

    records: tuple[SharedRecord, ...]
    plan_inputs: dict[RunId, bytes]
    """A packed `PlanInput` for each run; none after the end."""


def to_journal_records(shared: Iterable[SharedRecord], cluster: str) -> list[Record]:
    """The records as if they were the only ones of a journal."""
    return [
        make_record(seq, {**item.journal_fields, "cluster": cluster}, item.id) for seq, item in enumerate(shared, 1)
    ]


def compress_json(value: object, secrets: Iterable[str] = ()) -> bytes:
    """Compressed JSON without the secrets; empty if it is too large."""
    encoded_secrets = [msgspec.json.encode(secret)[1:-1].decode() for secret in secrets]
    plain = mask_values(msgspec.json.encode(value, enc_hook=str.__str__).decode(), encoded_secrets).encode()
    packed = zlib.compress(plain, level=1) if len(plain) <= MAX_UNCOMPRESSED_BYTES else b""
    return packed if len(packed) <= MAX_COMPRESSED_BYTES else b""


def decompress_json[DecodedT](packed: bytes, kind: type[DecodedT]) -> DecodedT:
    """Return the value in compressed JSON. Raises ValueError if it is damaged or of another type."""
    try:
        document = zlib.decompressobj().decompress(packed, MAX_UNCOMPRESSED_BYTES)
        return msgspec.json.decode(document, type=kind, dec_hook=decode_reason)
    except zlib.error, msgspec.DecodeError, RecursionError, UnicodeError:
        raise ValueError(ALTERED_DOCUMENT_MESSAGE) from None
