"""Masks a recorded document again, because the version that wrote it may have recognized fewer secrets.

It works on the JSON, so that an export keeps the fields that this version does not know.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache

import msgspec

from console.base.values.masking import SECRET_MASK
from console.base.values.reason import convert_words, decode_reason, from_stored_text, to_stored_text
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import AccessQuestion
from console.cluster.snapshot.stored import StoredSnapshot
lazy from console.cluster.evidence.masking import mask_recorded_text

QUOTING_FIELD_PATTERN = re.compile(
    rb'("(?:text|request|health_error|reason|message|title|evidence)":)("(?>(?:[^"\\]++|\\.)+)")'
)
"""The stored names of the fields that can quote a log or the answer to a health check."""


def mask_document(document: bytes) -> bytes:
    """Return a recorded document with its quotes masked again. An invalid document stays invalid."""
    if b'"strings":[{' in document:
        with suppress(ValueError, RecursionError):
            stored = msgspec.json.decode(document, type=StoredSnapshot, strict=False, dec_hook=decode_reason)
            for address in _find_false_hosts(stored.restore()):
                document = document.replace(msgspec.json.encode(address), msgspec.json.encode(SECRET_MASK))
    return QUOTING_FIELD_PATTERN.sub(lambda found: found[1] + _mask_string(found[2]), document)


@lru_cache(maxsize=512)
def _mask_string(encoded: bytes) -> bytes:
    try:
        text = msgspec.json.decode(encoded, type=str)
    except ValueError:
        return encoded
    return msgspec.json.encode(convert_words(from_stored_text(text), mask_recorded_text), enc_hook=to_stored_text)


def _find_false_hosts(snapshot: Snapshot) -> Iterator[str]:
    """Yield the addresses in connection strings that may be a part of a password.

    Version 0.4.0 could take the end of a password for the hosts of a connection string. None of them resolves.
    """
    members = {member.address for member in snapshot.replica_set.members}
    for access in (
        access for inspection in snapshot.list_inspections(AccessQuestion) for access in inspection.answer or ()
    ):
        known = members | {path.address for path in access.paths if path.ips}
        for string in access.strings:
            if known.isdisjoint(string.addresses):
                yield from string.addresses
