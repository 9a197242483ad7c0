"""Which files belong to which database, from the pages of `_mdb_catalog.wt`."""

import re
import struct
from contextlib import suppress

import bson
import cramjam
from bson.errors import BSONError

from console.api import MALFORMED

BLOCK_BYTES = 4096
PAGE_HEADER = struct.Struct("<16xI5xB2xI")
"""The header of a page: the size in memory, the flags, and the size on disk."""
COMPRESSED_FLAG = 1
UNCOMPRESSED_PREFIX_BYTES = 64
STREAM_LENGTH = struct.Struct("<Q")
MAX_PAGE_BYTES = 4 * 2**20
ENTRY_PATTERN = re.compile(rb"\x03md\x00|\x02ns\x00|\x02ident\x00")
"""The fields with which an entry can begin."""


def map_files_to_databases(catalog: bytes) -> dict[str, str]:
    """The database of each file that can be found; pages that are no longer in use add files that are gone."""
    databases: dict[str, str] = {}
    for offset in range(BLOCK_BYTES, len(catalog), BLOCK_BYTES):
        with suppress(struct.error, cramjam.DecompressionError, *MALFORMED):  # not every block begins a page
            databases |= _parse_entries(_read_page(catalog, offset))
    return databases


def _read_page(catalog: bytes, offset: int) -> bytes:
    memory_bytes, flags, disk_bytes = PAGE_HEADER.unpack_from(catalog, offset)
    if max(memory_bytes, disk_bytes) > MAX_PAGE_BYTES or disk_bytes % BLOCK_BYTES:
        raise ValueError("no page")
    page = catalog[offset : offset + disk_bytes]
    if not flags & COMPRESSED_FLAG:
        return page
    start = UNCOMPRESSED_PREFIX_BYTES + STREAM_LENGTH.size
    (length,) = STREAM_LENGTH.unpack_from(page, UNCOMPRESSED_PREFIX_BYTES)
    content = bytearray(memory_bytes - UNCOMPRESSED_PREFIX_BYTES)
    cramjam.snappy.decompress_raw_into(page[start : start + length], content)  # the default compression of MongoDB
    return page[:UNCOMPRESSED_PREFIX_BYTES] + content


def _parse_entries(page: bytes) -> dict[str, str]:
    databases = {}
    for match in ENTRY_PATTERN.finditer(page, 4):
        start = match.start() - 4
        length = int.from_bytes(page[start : match.start()], "little")
        with suppress(BSONError, *MALFORMED):  # a field inside an entry
            entry = bson.decode(memoryview(page)[start : start + length])
            for table in (entry["ident"], *entry.get("idxIdent", {}).values()):
                databases[f"{table}.wt"] = entry["ns"].partition(".")[0]
    return databases
