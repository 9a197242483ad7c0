"""Values as they are stored: JSON without secrets, compressed with zstd."""

import re
from collections.abc import Callable, Iterable, Iterator
from compression import zstd
from contextlib import suppress
from functools import partial
from typing import cast

import msgspec

from console.base.secrets import hide_secrets, list_secret_values
from console.base.values.bytesize import format_bytes
from console.base.values.nested import map_texts
from console.base.values.reason import convert_words, decode_reason, from_stored_text, to_stored_text
from console.base.values.text import make_printable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.stored import StoredSnapshot
from console.watch.recording.database import Database, RecordingError
from console.watch.recording.masking import mask_document

MAX_UNPACKED_BYTES = 256 * 2**20
"""The largest unpacked size of one block."""
MAX_VALUE_EXPANSION = 250
MAX_STREAM_EXPANSION = 1000
"""The most unpacked bytes per stored byte. 5,000 equal servers reach 170 as a value; an idle cluster 500 in a stream.
"""
MAX_TEXT_LENGTH = 10_000
COMPRESSION_OPTIONS: dict[int, int] = {
    zstd.CompressionParameter.compression_level: 9,
    zstd.CompressionParameter.window_log: 21,
}
MIN_HASH_BITS = 14
MAX_HASH_BITS = 18
"""The largest hash table of a stream.

It has about one entry for each byte of a document. The default of this level takes 10 MB.
"""
EXCESS_DECIMALS_PATTERN = re.compile(rb'(":-?\d++\.\d{3})\d++(?=[,}])')
"""The digits after the third decimal. They are noise, and would double the size of a recording."""
EXCESS_AGE_DECIMALS_PATTERN = re.compile(rb'(age_s":\d++\.\d)\d++(?=[,}])')
"""The digits of an age after the first decimal. Ages differ in every snapshot, and are shown with one decimal."""


def encode(value: object) -> bytes:
    """The JSON of a value. A snapshot keeps the codes of its reasons, because the model reads it again."""
    to_text = to_stored_text if isinstance(value, Snapshot) else str.__str__
    document = msgspec.json.encode(value, enc_hook=to_text)
    if secrets := [secret for secret in list_secret_values() if _escape(secret) in document]:
        hide = partial(convert_words, convert=partial(hide_secrets, secrets=secrets))
        document = msgspec.json.encode(map_texts(value, hide), enc_hook=to_text)
    for pattern in (EXCESS_AGE_DECIMALS_PATTERN, EXCESS_DECIMALS_PATTERN):
        document = b"".join(pattern.split(document))
    return document


def decode[DecodedT](document: bytes, kind: type[DecodedT]) -> DecodedT | None:
    """The value, with texts that are safe to show; None if the document is invalid."""
    document = mask_document(document)
    try:
        value = _decode_json(document, kind)
        text = document.decode()
    except ValueError, msgspec.DecodeError, RecursionError:
        return None
    return value if text.isprintable() and "\\" not in text.replace('\\"', "") else map_texts(value, _read_text)


def pack(value: object) -> bytes:
    """Return one value, compressed so that it can be read without any other."""
    return zstd.compress(encode(value))


def unpack[DecodedT](database: Database, data: bytes, kind: type[DecodedT]) -> DecodedT | None:
    """Return the value that `pack` has stored; None if it is invalid. Raises RecordingError if it expands too much."""
    return decode(next(decompress_stream(database, [data], MAX_VALUE_EXPANSION), b""), kind)


def convert_packed(database: Database, data: bytes, convert: Callable[[bytes], bytes]) -> bytes:
    """A packed value with its document converted. Raises RecordingError if it expands too much."""
    return zstd.compress(convert(next(decompress_stream(database, [data], MAX_VALUE_EXPANSION), b"")))


class StreamCompressor:
    """Compresses similar documents; each block can be read as soon as it is stored, after all blocks before it."""

    def __init__(self) -> None:
        self._compressor: zstd.ZstdCompressor | None = None

    def compress(self, document: bytes) -> bytes:
        if self._compressor is None:
            hash_bits = min(max(MIN_HASH_BITS, len(document).bit_length()), MAX_HASH_BITS)
            options = {**COMPRESSION_OPTIONS, zstd.CompressionParameter.hash_log: hash_bits}
            self._compressor = zstd.ZstdCompressor(options=options)
        return self._compressor.compress(document, zstd.ZstdCompressor.FLUSH_BLOCK)


def decompress_stream(
    database: Database, blocks: Iterable[bytes], max_expansion: int = MAX_STREAM_EXPANSION
) -> Iterator[bytes]:
    """The documents of a stream, up to the first invalid block. Raises RecordingError if the file expands too much."""
    decompressor = zstd.ZstdDecompressor()
    with suppress(zstd.ZstdError, EOFError):
        for block in blocks:
            limit_bytes = min(database.unpack_budget_bytes + max_expansion * len(block), MAX_UNPACKED_BYTES)
            document = decompressor.decompress(block, limit_bytes + 1)
            if len(document) > limit_bytes:
                raise RecordingError(
                    f"Cannot read {database.path}: its data expands to more than {max_expansion} times its size, or to "
                    f"more than {format_bytes(MAX_UNPACKED_BYTES)} at once. It was altered: use another copy"
                )
            database.unpack_budget_bytes = limit_bytes - len(document)
            yield document


def _decode_json[DecodedT](document: bytes, kind: type[DecodedT]) -> DecodedT:
    if kind is Snapshot:
        return cast(
            DecodedT, msgspec.json.decode(document, type=StoredSnapshot, strict=False, dec_hook=decode_reason).restore()
        )
    return msgspec.json.decode(document, type=kind, strict=False, dec_hook=decode_reason)


def _read_text(text: str) -> str:
    return convert_words(from_stored_text(text), lambda words: make_printable(words[:MAX_TEXT_LENGTH]))


def _escape(secret: str) -> bytes:
    """Return a secret as it would appear in JSON. One from the environment may be invalid UTF-8."""
    return msgspec.json.encode(secret.encode(errors="replace").decode())[1:-1]
