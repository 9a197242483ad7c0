"""The anchor file: the newest hash, kept outside the journal to reveal deleted newest records or a rewritten chain."""

import logging
from collections.abc import Callable
from logging.handlers import SysLogHandler
from pathlib import Path

from console.base.system.files import read_limited, write_atomically
from console.base.values.immutable import Immutable
from console.change.journal.files import lock_folder

ANCHOR_FILE = "journal.anchor"
MAX_FILE_BYTES = 4096
SYSLOG_SOCKET = Path("/dev/log")
SYSLOG_TIMEOUT_S = 0.5


class HashChainAnchor(Immutable):
    """Newest record of a journal at one time."""

    journal_id: str
    seq: int
    hash: str

    @classmethod
    def read(cls, folder: Path) -> HashChainAnchor | None:
        """The anchor in a state directory; None if there is none or it cannot be read."""
        try:
            journal_id, seq, digest = read_limited(folder / ANCHOR_FILE, MAX_FILE_BYTES).decode("ascii").split()
            return cls(journal_id, int(seq), digest)
        except OSError, ValueError:
            return None

    def write(self, folder: Path, hash_at: Callable[[int], str]) -> None:
        """Write the anchor unless a newer one exists, as several consoles write one journal. Raises OSError.

        An anchor that does not match the chain (`hash_at` its seq differs) is kept as evidence.
        """
        with lock_folder(folder):
            existing = self.read(folder)
            if existing is None or (existing.seq < self.seq and hash_at(existing.seq) == existing.hash):
                write_atomically(folder / ANCHOR_FILE, f"{self.journal_id} {self.seq} {self.hash}\n")

    def send_to_syslog(self) -> None:
        """Write the anchor to syslog, which the owner of the journal cannot edit."""
        write_syslog(f"journal {self.journal_id} seq {self.seq} hash {self.hash}")


def write_syslog(message: str) -> None:
    """Write one line to syslog, if possible; never raises."""
    if not SYSLOG_SOCKET.exists():
        return
    try:
        handler = SysLogHandler(str(SYSLOG_SOCKET), SysLogHandler.LOG_AUTH)
    except OSError:
        return
    handler.ident = "watchkeeper: "
    handler.handleError = lambda record: None  # type: ignore[method-assign]  # logging errors must not stop a change
    handler.socket.settimeout(SYSLOG_TIMEOUT_S)  # type: ignore[attr-defined]  # missing in typeshed
    handler.emit(logging.LogRecord("watchkeeper", logging.INFO, "", 0, message, None, None))
    handler.close()
