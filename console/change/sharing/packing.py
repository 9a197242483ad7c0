"""The bytes in which the content of a shared run is stored.

Format 2 is one zstd stream of JSON lines: the version, then the records, with each plan input after the first record
of its run. While a run is unfinished, new lines only add bytes at the end, so the store writes only these. They are
few, because the stream compresses each state of the cluster against the earlier ones.

Format 1, up to 0.8.0, is one `SharedRunContent` as compressed JSON. It is only read.
"""

import io
import zlib
from collections.abc import Callable, Iterator, Sequence
from compression import zstd
from contextlib import suppress

import msgspec

from console.base.values.immutable import Immutable
from console.change.journal import Record
from console.change.sharing.content import (
    MAX_COMPRESSED_BYTES,
    MAX_UNCOMPRESSED_BYTES,
    SharedRecord,
    SharedRunContent,
    compress_json,
    decompress_json,
)
from console.watch.team.summaries import ALTERED_DOCUMENT_MESSAGE, RunId

VERSION_LINE = b'{"version":2}\n'
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
COMPRESSION_OPTIONS: dict[int, int] = {
    zstd.CompressionParameter.compression_level: 9,
    zstd.CompressionParameter.window_log: 22,
    zstd.CompressionParameter.hash_log: 18,
}
"""The options of zstd. The window of 4 MiB reaches back to the previous state of a large cluster."""
MAX_PLAN_INPUTS_BYTES = 256 * 2**20
"""The largest unpacked size of all plan inputs of a shared run together."""


class _PlanInputLine(Immutable):
    run: RunId
    plan_input: msgspec.Raw


class _Line(Immutable, omit_defaults=True):
    """One line of the stream: either a record or a plan input."""

    record: SharedRecord | None = None
    before: _PlanInputLine | None = None


Source = Record | tuple[str, bytes]
"""What a line is made from: a record, or the id of a run with its packed plan input."""


class GrowingContent:
    """The packed content of one unfinished run. Each line is compressed once, however often the run is shared."""

    def __init__(self) -> None:
        self._restart()

    def pack(self, records: Sequence[Record], read_plan_input: Callable[[str], bytes]) -> bytes:
        """The content with these records; empty if it is too large."""
        sources = list(_list_sources(records, read_plan_input))
        if sources[: len(self._sources)] != self._sources:
            self._restart()
        for source in sources[len(self._sources) :]:
            self._append(source)
        is_too_large = len(self._packed) > MAX_COMPRESSED_BYTES or self._record_bytes > MAX_UNCOMPRESSED_BYTES
        return b"" if is_too_large else bytes(self._packed)

    def _restart(self) -> None:
        self._compressor = zstd.ZstdCompressor(options=COMPRESSION_OPTIONS)
        self._packed = bytearray(self._compressor.compress(VERSION_LINE))
        self._sources: list[Source] = []
        self._record_bytes = 0
        self._plan_input_bytes = 0

    def _append(self, source: Source) -> None:
        if isinstance(source, tuple):
            line = _encode_plan_input(*source)
            self._plan_input_bytes += len(line)
            if self._plan_input_bytes > MAX_PLAN_INPUTS_BYTES:
                line = b""
        else:
            line = _encode_record(source)
            self._record_bytes += len(line)
        # A block for each line makes the bytes independent of when the run was shared, and by which process.
        self._packed += self._compressor.compress(line, zstd.ZstdCompressor.FLUSH_BLOCK)
        self._sources.append(source)


def pack_ended_run(records: Sequence[Record]) -> bytes:
    """The content of a run that nobody can take over, and which so needs no plan inputs; empty if it is too large."""
    plain = b"".join(map(_encode_record, records))
    if len(plain) > MAX_UNCOMPRESSED_BYTES:
        return b""
    packed = zstd.compress(VERSION_LINE + plain, options=COMPRESSION_OPTIONS)
    return packed if len(packed) <= MAX_COMPRESSED_BYTES else b""


def unpack_content(packed: bytes) -> SharedRunContent:
    """The content in either format. Raises ValueError."""
    if not packed.startswith(ZSTD_MAGIC):
        return _unpack_format_1(packed)
    try:
        lines = list(_decode_lines(packed))
    except zstd.ZstdError, msgspec.DecodeError, RecursionError, UnicodeError:
        raise ValueError(ALTERED_DOCUMENT_MESSAGE) from None
    inputs = {line.before.run: line.before.plan_input for line in lines if line.before}
    records = tuple(line.record for line in lines if line.record)
    return SharedRunContent(records, {run: compress_json(plan_input) for run, plan_input in inputs.items()})


def _decode_lines(packed: bytes) -> Iterator[_Line]:
    """Yield the lines of format 2. Raises ValueError beyond the writer's limits: a few bytes can unpack to any size."""
    max_bytes = len(VERSION_LINE) + MAX_UNCOMPRESSED_BYTES + MAX_PLAN_INPUTS_BYTES
    plain = io.BytesIO(zstd.ZstdDecompressor().decompress(packed, max_bytes))
    if plain.readline() != VERSION_LINE:
        raise ValueError(ALTERED_DOCUMENT_MESSAGE)
    left_bytes = MAX_UNCOMPRESSED_BYTES
    for text in plain:
        if len(text) > MAX_UNCOMPRESSED_BYTES or left_bytes < 0:
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        line = msgspec.json.decode(text, type=_Line)
        left_bytes -= len(text) - (len(line.before.plan_input) if line.before else 0)
        yield line


def _unpack_format_1(packed: bytes) -> SharedRunContent:
    """Return the content in format 1. Plan inputs beyond a total size are left out, as they are compressed twice."""
    content = decompress_json(packed, SharedRunContent)
    inputs = {}
    left_bytes = MAX_PLAN_INPUTS_BYTES
    for run, plan_input in reversed(content.plan_inputs.items()):
        try:
            left_bytes -= len(zlib.decompressobj().decompress(plan_input, MAX_UNCOMPRESSED_BYTES))
        except zlib.error:
            left_bytes -= MAX_UNCOMPRESSED_BYTES  # it may be damaged only at its end
        if left_bytes < 0:
            break
        inputs[run] = plan_input
    return SharedRunContent(content.records, inputs)


def _list_sources(records: Sequence[Record], read_plan_input: Callable[[str], bytes]) -> Iterator[Source]:
    seen_runs = set()
    for record in records:
        yield record
        if record.run_id and record.run_id not in seen_runs:
            seen_runs.add(record.run_id)
            yield record.run_id, read_plan_input(record.run_id)


def _encode_record(record: Record) -> bytes:
    return _encode_line(_Line(record=SharedRecord.from_record(record)))


def _encode_plan_input(run: str, packed: bytes) -> bytes:
    """Return the line for a plan input; empty if it is missing or damaged. Others can then only close that run."""
    with suppress(ValueError):
        return _encode_line(_Line(before=_PlanInputLine(run, decompress_json(packed, msgspec.Raw))))
    return b""


def _encode_line(line: _Line) -> bytes:
    return msgspec.json.encode(line, enc_hook=str.__str__) + b"\n"
