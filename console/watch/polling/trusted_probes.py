"""Remembers which probes have verified the certificate of their site.

A command that has just started can then tell a certificate that has become invalid from a probe without the site's CA.
"""

import hashlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Literal

import msgspec

from console.base.system.files import read_limited, write_atomically
from console.watch.instances.prober import Prober

FOLDER = "trusted-probes"
MAX_FILE_BYTES = 2**20
TRUST_SETTINGS = ("url", "host", "ca_file")
"""The settings that identify a probe. With another value for one of them, a table is a new probe."""


class _ProbeFile(msgspec.Struct):
    version: Literal[1]
    probes: set[str]
    """The hashes of the probes. Their settings are not stored, because a URL may contain a token."""


class TrustedProbes:
    """The probes of one cluster that have verified their site, stored in the state directory.

    If the file cannot be written, only this console remembers them.
    """

    def __init__(self, state_dir: Path, cluster: str) -> None:
        self._path = state_dir / FOLDER / f"{_make_hash(cluster)}.json"
        self._trusted = self._read()
        self._prober_by_hash: dict[str, Prober] = {}

    def restore(self, tables: Sequence[Mapping[str, object]], probers: Sequence[Prober]) -> None:
        """Mark the probers of these tables that have worked before, and follow them from now on."""
        hashes = (_make_hash(repr([table.get(key) for key in TRUST_SETTINGS])) for table in tables)
        self._prober_by_hash = dict(zip(hashes, probers, strict=False))
        for key, prober in self._prober_by_hash.items():
            prober.has_trusted_site |= key in self._trusted

    def remember(self) -> None:
        """Store the probes that have verified their site for the first time."""
        trusted = {key for key, prober in self._prober_by_hash.items() if prober.has_trusted_site}
        if trusted <= self._trusted:
            return
        self._trusted |= trusted | self._read()
        with suppress(OSError):
            for folder in (self._path.parent.parent, self._path.parent):
                folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_atomically(self._path, msgspec.json.encode(_ProbeFile(1, self._trusted)), sync=False)

    def _read(self) -> set[str]:
        try:
            return msgspec.json.decode(read_limited(self._path, MAX_FILE_BYTES), type=_ProbeFile).probes
        except OSError, ValueError, RecursionError:
            return set()


def _make_hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
