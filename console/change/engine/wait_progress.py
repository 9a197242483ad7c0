"""Reports the progress of a step that waits, and knows when it has last advanced."""

import re
import time
from math import inf

from console.change.engine.run import Run
from console.change.values.proof import Proof, ProofResult

REPORT_INTERVAL_S = 10.0
SILENT_WAIT_S = 5.0
"""How long a wait is not reported. Most proofs hold within this time."""
FIGURES_PATTERN = re.compile(r"(\b\d[\d.]*\s*\S*\s*)+")
"""Numbers with their units, such as `1 h 20 min`. The digit in `db2` is none."""


def describe_unmet_proof(proof: Proof, result: ProofResult) -> str:
    """Return a text such as `app2 is down: HTTP 502 (expected: app2 passes its health check)`."""
    return f"{result.message} (expected: {proof.description})"


class WaitProgress:
    """Reports the progress of one wait.

    Screens show every figure. Logs get one line in REPORT_INTERVAL_S, and new words, such as a phase, at once.
    """

    def __init__(self, run: Run, step: int) -> None:
        self.advanced_s = -inf
        """When the wait has last advanced, by the monotonic clock."""
        self._run = run
        self._step = step
        self._began_s = time.monotonic()
        self._shown = "", ""
        self._logged_s: dict[str, float] = {}
        """When the words of each recent message were logged, so that two that alternate do not fill the log."""

    async def note_result(self, result: ProofResult) -> None:
        """Report the result of a proof that does not hold yet, and note whether it advances."""
        if result.is_advancing:
            self.advanced_s = time.monotonic()
        if not result.is_data_missing:
            await self.report(result.message)

    async def note_late_proof(self, proof: Proof, result: ProofResult) -> None:
        """Report what a step waits for if its proof is late, because its description only names the operation."""
        if (
            not (result.is_satisfied or result.is_permanent_failure)
            and time.monotonic() - self._began_s >= SILENT_WAIT_S
        ):
            await self.report(f"waiting: {describe_unmet_proof(proof, result)}")

    async def report(self, message: str) -> None:
        now_s = time.monotonic()
        self._logged_s = {words: at_s for words, at_s in self._logged_s.items() if now_s - at_s < REPORT_INTERVAL_S}
        words = FIGURES_PATTERN.sub("", message)
        is_due = words not in self._logged_s
        if is_due:
            self._logged_s[words] = now_s
        if is_due or (message, self._run.command_output) != self._shown:
            self._shown = message, self._run.command_output
            await self._run.emit_progress(self._step, message, is_minor=not is_due)
