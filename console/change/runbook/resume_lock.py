"""Lets only one console resume a run: the test that nobody runs it, and the record of the resume, are one step.

Consoles with other state directories can resume it only by a takeover, which the replica set grants to one of them.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from console.change.journal import Journal, JournalError
from console.change.values.plan import PlanError

LOCK_FILE = "resume.lock"


@contextmanager
def lock_resumes(journal: Journal, run_id: str) -> Iterator[None]:
    """Keep other consoles with this journal from beginning a resume in this block. Raises PlanError or JournalError."""
    path = journal.path.with_name(LOCK_FILE)
    with ExitStack() as stack:
        try:
            handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            stack.callback(os.close, handle)
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise PlanError(
                f"Cannot resume run {run_id}: another console is resuming a runbook at this moment. "
                "Continue it there, or try again if that is another run"
            ) from None
        except OSError as error:
            raise JournalError(f"Cannot lock {path}: {error.strerror}") from None
        yield
