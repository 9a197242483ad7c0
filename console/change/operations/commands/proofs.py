"""Proves that a command has started, and how it has ended. Only its machine knows, so a resumed run learns it too."""

import re
import time
from itertools import groupby
from math import inf

from msgspec.structs import replace

from console.base.secrets import hide_secrets, list_secret_values
from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.text import clean, shorten_middle
from console.change.values.proof import Proof, ProofMonitor, ProofResult, is_outdated, make_no_data_result
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.commands import CommandState
from console.cluster.snapshot.questions import CommandStateQuestion
from console.ports.protocols import Refused
from console.ports.protocols.commands import Command
from console.watch.instances.plugin_instances import PluginInstances
lazy from console.cluster.evidence.masking import MAX_TEXT_LENGTH, mask_log_text

READ_INTERVAL_S = 0.5
MAX_BOOT_WAIT_S = 120.0
"""How long a host counts as booting. One unit that never starts keeps it so, and must not hold up its nodes."""
MAX_OUTPUT_LINES = 20
MAX_LINE_LENGTH = 200
FIRST_SIGNAL_CODE = 128
HINT_BY_EXIT_CODE = {
    126: "its program cannot be executed",
    127: "its program was not found",
    141: "a program in a pipeline has stopped reading before the end, as `head` does",
}
PROMPT_PATTERN = re.compile(r"(?i)(\[y/n\].*|[?:]) *\Z")
"""The end of an output that asks something, such as `Do you want to continue? [Y/n] Abort.`"""
PROMPT_HINT = "It seems to ask a question, but has no terminal and no input: give it an option such as `-y`"


def describe_place(command: Command) -> str:
    return command.node or "this machine"


def read_state(snapshot: Snapshot, command: Command, since_s: float = inf) -> CommandState | None:
    """Return the state of the command; None unless its machine has answered within `since_s`."""
    inspection = snapshot.get_inspection(CommandStateQuestion(command.node, command.id))
    return None if is_outdated(inspection.age_s, since_s) else inspection.answer


class CommandStarted(Immutable, Proof, tag="CommandStarted"):
    """The command has started: its machine has a record of it."""

    command: Command
    boot_id: str = ""
    """The boot ID before a reboot, which may delete that record; empty for any other command."""

    @property
    def description(self) -> str:
        return f"{describe_place(self.command)} has a record of its start"

    @property
    def question(self) -> CommandStateQuestion:
        return CommandStateQuestion(self.command.node, self.command.id)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        place = describe_place(self.command)
        if (state := read_state(snapshot, self.command, since_s)) is None:
            return make_no_data_result(f"from {place}")
        if state.has_record or self.boot_id not in ("", state.boot_id):
            return ProofResult(True, f"started on {place}")
        return ProofResult(False, f"{place} has no record of its start", is_unchanged=True)


class CommandEnded(Immutable, Proof, tag="CommandEnded"):
    """The command has ended with exit code 0. For a reboot, its machine has booted again."""

    waits_for_command = True
    command: Command
    boot_id: str = ""
    """The boot ID before a reboot; empty for any other command."""

    @property
    def description(self) -> str:
        return f"{self.command.node} answers with a new boot ID" if self.boot_id else "it ends with exit code 0"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Judge the answer that the step before has asked for. While this step runs, its monitor reads instead."""
        state = read_state(snapshot, self.command, since_s)
        return self.judge(state) if state else make_no_data_result(f"from {describe_place(self.command)}")

    def make_monitor(self, plugins: PluginInstances, deadline_s: float) -> ProofMonitor:
        return _OutputFollower(self, plugins)

    def judge(self, state: CommandState) -> ProofResult:
        if self.boot_id:
            return self._judge_reboot(state)
        if state.is_running:
            return ProofResult(False, "still running")
        if state.exit_code == 0:
            return ProofResult(True, "exit code 0")
        return self._report_failure(state)

    def _judge_reboot(self, state: CommandState) -> ProofResult:
        """Judge a reboot by its boot ID.

        The shutdown ends the command with a signal, or leaves it no time for a result.
        """
        node = self.command.node
        if state.boot_id != self.boot_id:
            return ProofResult(not state.is_booting, f"{node} {'is booting' if state.is_booting else 'has rebooted'}")
        if state.has_timed_out or 0 < (state.exit_code or 0) < FIRST_SIGNAL_CODE:
            return self._report_failure(state)
        return ProofResult(False, f"{node} is shutting down")

    def _report_failure(self, state: CommandState) -> ProofResult:
        ending = "was cut off by a reboot or a kill, so its result is unknown"
        if state.has_timed_out:
            ending = f"has not ended within {format_rounded_duration(self.command.timeout_s)}, and was killed"
        elif state.exit_code is not None:
            hint = HINT_BY_EXIT_CODE.get(state.exit_code)
            ending = f"has failed with exit code {state.exit_code}" + (f": {hint}" if hint else "")
        message = f"the command on {describe_place(self.command)} {ending}"
        return ProofResult(False, message, is_permanent_failure=True, has_command_failed=True)


class _OutputFollower:
    """Reads the state together with the output, which must not get into a snapshot, because those are shared."""

    def __init__(self, proof: CommandEnded, plugins: PluginInstances) -> None:
        self._proof = proof
        self._plugins = plugins
        self._result = ProofResult(False, "")
        self._read_s = -inf
        self._booting_since_s = inf

    async def evaluate(self, snapshot: Snapshot, since_s: float, *, sessions_ended: bool) -> ProofResult:
        if time.monotonic() - self._read_s >= READ_INTERVAL_S:
            self._result = await self._read()
            self._read_s = time.monotonic()
        return self._result

    async def _read(self) -> ProofResult:
        command = self._proof.command
        try:
            state, text = await self._plugins.get_command_port().read_state(command.node, command.id)
        except Refused as problem:
            cause = clean(hide_secrets(problem.reason.problem))
            waiting = "waiting for its boot" if self._proof.boot_id else f"the command continues there ({cause})"
            message = f"{describe_place(command)} does not answer; {waiting}"
            return ProofResult(False, message, output=self._result.output)
        if state.is_booting:
            self._booting_since_s = min(self._booting_since_s, time.monotonic())
            state = replace(state, is_booting=time.monotonic() - self._booting_since_s < MAX_BOOT_WAIT_S)
        result = replace(self._proof.judge(state), output=_mask_output(text))
        if result.has_command_failed and PROMPT_PATTERN.search(result.output):
            return replace(result, message=f"{result.message}. {PROMPT_HINT}")
        return result


def _mask_output(text: str) -> str:
    """The last lines, safe to show and to store. Of a progress bar, only the newest state is left."""
    lines = (line.rstrip().rpartition("\r")[2] for line in text.split("\n"))
    parts = _group_lines([line for line in lines if line])
    masked = "\n".join(mask_log_text(part, list_secret_values()) for part in parts)
    shortened = (shorten_middle(line, MAX_LINE_LENGTH) for line in masked.splitlines()[-MAX_OUTPUT_LINES:])
    return "\n".join(clean(line, MAX_LINE_LENGTH) for line in shortened)


def _group_lines(lines: list[str]) -> list[str]:
    """The texts to mask. A secret can span lines, but the masking drops the end of a text that is too long."""
    if len(whole := "\n".join(lines)) <= MAX_TEXT_LENGTH:
        return [whole]
    groups = groupby(lines, key=lambda line: line if len(line) > MAX_TEXT_LENGTH // 4 else "")
    return ["\n".join(group) for _, group in groups]
