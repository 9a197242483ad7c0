"""The stored fields of a recording and of other stored values."""

import json
from collections.abc import Iterator
from pathlib import Path

from msgspec import inspect

from console.base.values.reason import Reason
from console.change.drills.results import DrillResult
from console.change.sharing.content import PlanInput, SharedRunContent
from console.cluster.events.timeline_entry import StoredEvent, TimelineEntry
from console.cluster.history.samples import Sample
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot.stored import StoredInspection, StoredSnapshot, collect_answer_types
from console.tui.last_state import LastState
from console.watch.recording.database import FORMAT_VERSION
from console.watch.recording.reader import RecordingInfo
from console.watch.team.summaries import ClusterFileSummary, SharedRun

RECORDINGS = Path(__file__).parent / "recordings"
STORED_TYPES = {
    "snapshot": StoredSnapshot,
    "sample": Sample,
    "event": StoredEvent,
    "incident": Incident,
    "action": TimelineEntry,
    "info": RecordingInfo,
}
OTHER_STORED_TYPES = {
    "drill": DrillResult,
    "shared run": SharedRun,
    "shared content": SharedRunContent,
    "plan input": PlanInput,
    "shared cluster file": ClusterFileSummary,
    "last state": LastState,
}


def describe_fields(types: dict[str, type] = STORED_TYPES) -> dict[str, dict[str, list[str]]]:
    """For each path, the values that a reader accepts and the keys that it requires, as `breaks` compares them."""
    fields: dict[str, dict[str, list[str]]] = {}
    for name, stored in types.items():
        for path, kind in _walk(name, inspect.type_info(stored)):
            field = fields.setdefault(path, {"values": []})
            match kind:
                case inspect.EnumType():
                    field["values"] += [str(option.value) for option in kind.cls]
                case inspect.LiteralType():
                    field["values"] += map(str, kind.values)
                case inspect.StructType():
                    field["required"] = [part.encode_name for part in kind.fields if part.required]
                case inspect.CustomType() if kind.cls is Reason:
                    field["values"].append(inspect.StrType.__name__)
                case _:
                    field["values"].append(type(kind).__name__)
    return fields


def _walk(path: str, kind: inspect.Type) -> Iterator[tuple[str, inspect.Type]]:
    match kind:
        case inspect.UnionType():
            parts = [("", option) for option in kind.types]
        case inspect.StructType():
            parts = [(f".{field.encode_name}", field.type) for field in kind.fields]
            if kind.cls is StoredInspection:
                answers = collect_answer_types().items()
                parts += [(f".answer<{topic}>", inspect.type_info(answer_type)) for topic, answer_type in answers]
        case inspect.TupleType():
            parts = [(f"[{index}]", item) for index, item in enumerate(kind.item_types)]
        case inspect.CollectionType():
            parts = [("[]", kind.item_type)]
        case inspect.DictType():
            parts = [(".*", kind.value_type)]
        case _:
            parts = []
    if not isinstance(kind, inspect.UnionType):
        yield path, kind
    for suffix, part in parts:
        yield from _walk(path + suffix, part)


def record_fields() -> None:
    """One line for each field, so that a difference is easy to read."""
    lines = (f"{json.dumps(path)}: {json.dumps(field)}" for path, field in sorted(describe_fields().items()))
    (RECORDINGS / f"format-{FORMAT_VERSION}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n", "utf-8")
