"""The write-ahead journal: who changed what, when and why, with a hash chain that reveals later edits.

The hash of a record is `SHA256(0x00 || prev || body)`; its body is RFC 8785 JSON with ECS field names. The newest hash
is also in an anchor file and in syslog, if there is one, so that deleted newest records are found as well.
"""

from console.change.journal.copies import Copier, CopyState
from console.change.journal.recent import PastChange, newest, past_changes, recent
from console.change.journal.record import JournalError, Record, operator
from console.change.journal.store import FILE, Journal, export
from console.change.journal.unfinished import Unfinished, completed_runs, confirmed_plan, run_named
from console.change.journal.verification import Problem, VerificationResult, verify, verify_copies

__all__ = [
    "FILE",
    "Copier",
    "CopyState",
    "Journal",
    "JournalError",
    "PastChange",
    "Problem",
    "Record",
    "Unfinished",
    "VerificationResult",
    "completed_runs",
    "confirmed_plan",
    "export",
    "newest",
    "operator",
    "past_changes",
    "recent",
    "run_named",
    "verify",
    "verify_copies",
]
