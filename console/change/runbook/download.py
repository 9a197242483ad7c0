"""The stage `download`: all hosts refresh their lists and fetch their updates side by side, while they still serve.

It installs nothing, and can be repeated. So it needs no lease, and a resumed run follows or repeats it.
"""

import asyncio
import hashlib
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import suppress

from console.base.secrets import hide_secrets
from console.base.system.tasks import run_together
from console.base.values.text import join_names
from console.change.actions.nodes.run_command import RESULT_MARGIN_S
from console.change.journal import events
from console.change.operations.commands.operations import StartCommand
from console.change.operations.commands.proofs import MAX_OUTPUT_LINES, READ_INTERVAL_S, CommandEnded
from console.change.runbook.context import RunbookContext
from console.change.runbook.error import StageError
from console.change.runbook.operator import RunbookEvent, StageTask
from console.change.runbook.patch_hosts import (
    OTHER_COMMAND_REASON,
    describe_updates,
    find_series_change,
    is_proposed_command,
    list_left_out_machines,
    list_names,
    list_patch_hosts,
    list_reboot_modes,
    warn_of_own_machine,
)
from console.change.runbook.patch_proof import make_omitted_reboot_record, make_updates_record
from console.change.values.proof import ProofResult
from console.cluster.snapshot.packages import PendingUpdate, UpdateState
from console.cluster.snapshot.questions import CommandHostQuestion, RebootNeedQuestion
from console.ports.protocols import Refused, Unclear
from console.ports.protocols.commands import DOWNLOAD_ARGV, Command

FAILURE_LINES = 5


async def read_download_hosts(context: RunbookContext, task: StageTask) -> dict[str, str]:
    """Return a node of each machine for which the command of this stage is the proposed one."""
    session = context.session
    command = task.fill_placeholders(task.stage.download).strip()
    if not command:
        return {}
    chosen = list_patch_hosts(context.progress.runbook, task.values, session.snapshot)
    await session.poller.inspect(*map(CommandHostQuestion, chosen.values()))
    snapshot = session.snapshot
    return {name: node for name, node in chosen.items() if is_proposed_command(snapshot, node, command)}


class Download:
    """One pass through the stage `download`."""

    def __init__(
        self, context: RunbookContext, task: StageTask, hosts: dict[str, str], is_cancelled: Callable[[], bool]
    ) -> None:
        """`hosts` are those that `read_download_hosts` has just returned."""
        self._context = context
        self._session = context.session
        self._task = task
        self._is_cancelled = is_cancelled
        self._hosts = hosts

    async def execute(self) -> AsyncIterator[RunbookEvent]:
        """Run the stage, and record its end. Raises StageError."""
        async for event in self._check_hosts():
            yield event
        if not self._hosts:
            await self._context.record_stage_end(self._task, "left out", OTHER_COMMAND_REASON)
            yield RunbookEvent(kind="left out", task=self._task, message=OTHER_COMMAND_REASON)
            return
        async for event in self._download():
            yield event
        await self._context.record_stage_end(self._task, "done")
        yield RunbookEvent(kind="done", task=self._task, message=self._task.title)

    async def _check_hosts(self) -> AsyncIterator[RunbookEvent]:
        """Record what the run leaves out, and check that the other hosts have answered. Raises StageError."""
        progress = self._context.progress
        snapshot = self._session.snapshot
        chosen = list_patch_hosts(progress.runbook, self._task.values, snapshot)
        for machine, reason in list_left_out_machines(snapshot, chosen):
            await self._context.record(events.MachineOmitted(stage=self._task.key, machine=machine, message=reason))
        if warning := warn_of_own_machine(progress.runbook, self._task.values, snapshot, chosen, progress.id):
            yield self._make_event(warning)
        for name, node in chosen.items() if self._hosts else ():
            if problem := snapshot.get_inspection(CommandHostQuestion(node)).problem:
                raise StageError(f"cannot download on {name}: {problem}. Retry when it answers")

    async def _download(self) -> AsyncIterator[RunbookEvent]:
        """Download, and record the machines that need no visit. Raises StageError."""
        commands = {machine: self._make_command(node) for machine, node in self._hosts.items()}
        intent = f"as root on {join_names(commands)}"
        await self._context.record(events.DownloadStarted(stage=self._task.key, message=intent))
        await run_together(*map(self._start, commands.values()))
        async for event in self._follow(commands):
            yield event
        readings = await run_together(*map(self._read_updates, self._hosts))
        updates_by_machine = dict(zip(self._hosts, readings, strict=True))
        for machine, updates in updates_by_machine.items():
            if problem := find_series_change(self._session.snapshot, machine, updates):
                raise StageError(problem)
        for message in await run_together(*(self._judge(*pair) for pair in updates_by_machine.items())):
            yield self._make_event(message)

    def _make_command(self, node: str) -> Command:
        """Return the download command for a node.

        Its ID is the same in each pass, so that a lost one is found again.
        """
        id = hashlib.sha256(f"{self._context.progress.id}/{self._task.key}/{node}".encode()).hexdigest()[:16]
        timeout_s = self._task.stage.fill_timeout_s(self._task.values)
        return Command(id=id, node=node, argv=DOWNLOAD_ARGV, user="root", timeout_s=timeout_s)

    async def _start(self, command: Command) -> None:
        """Start a download, unless it still runs. Raises StageError."""
        await self._remove_record(command)
        try:
            await StartCommand(command).apply(self._session.plugins)
        except (Refused, Unclear) as error:
            raise StageError(f"cannot download: {hide_secrets(str(error))}") from None

    async def _remove_record(self, command: Command) -> None:
        with suppress(Refused, Unclear):
            await self._session.plugins.get_command_port().remove_record(command)

    async def _follow(self, commands: Mapping[str, Command]) -> AsyncIterator[RunbookEvent]:
        """Show the newest line of each download, until all have ended. Raises StageError unless all have succeeded."""
        deadline_s = time.monotonic() + max(command.timeout_s for command in commands.values()) + RESULT_MARGIN_S
        monitors = {name: CommandEnded(own).make_monitor(self._session.plugins, 0) for name, own in commands.items()}
        results = dict.fromkeys(commands, ProofResult(False, ""))
        lines = deque[str](maxlen=MAX_OUTPUT_LINES)
        while running := [name for name, result in results.items() if not _has_ended(result)]:
            if self._is_cancelled() or time.monotonic() > deadline_s:
                raise StageError(f"the download has not ended on {join_names(running)}")
            await asyncio.sleep(READ_INTERVAL_S)
            snapshot = self._session.snapshot
            news = await run_together(*(monitors[name].evaluate(snapshot, 0, sessions_ended=False) for name in running))
            for name, result in zip(running, news, strict=True):
                if result.output not in ("", results[name].output) and not _has_ended(result):
                    lines.extend(_list_last_lines(name, result, 1))
                    yield self._make_event(output="\n".join(lines))
                results[name] = result
        await run_together(*map(self._remove_record, commands.values()))
        if failed := {name: result for name, result in results.items() if not result.is_satisfied}:
            endings = [line for name in failed for line in _list_last_lines(name, failed[name], FAILURE_LINES)]
            if endings:
                yield self._make_event(output="\n".join(endings))
            problems = "; ".join(result.message for result in failed.values())
            fix = "Check the repositories, the disk and the package lock there, and retry"
            raise StageError(f"{problems}. Nothing was installed. {fix}")

    async def _read_updates(self, machine: str) -> tuple[PendingUpdate, ...]:
        try:
            return await self._session.plugins.get_command_port().read_updates(self._hosts[machine])
        except Refused as error:
            raise StageError(f"cannot read the updates of {machine}: {hide_secrets(str(error))}") from None

    async def _judge(self, machine: str, updates: tuple[PendingUpdate, ...]) -> str:
        """Record whether the machine needs no visit; return what was found."""
        key = self._task.key
        found = f"{machine}: {describe_updates(self._session.snapshot, machine, updates)}"
        if list_names(updates, UpdateState.INSTALLABLE):
            return found
        modes = list_reboot_modes(self._context.progress.runbook, self._task.values)
        question = RebootNeedQuestion(self._hosts[machine])
        await self._session.poller.inspect(question)
        need = self._session.snapshot.get_inspection(question)
        result = need.answer
        if "always" in modes or ("auto" in modes and not (result and result.is_passed)):
            return f"{found}, but it is visited for a reboot"
        await self._context.record(events.MachineOmitted(stage=key, machine=machine, is_up_to_date=True))
        await self._context.record(make_updates_record(key, machine, updates))
        await self._context.record(make_omitted_reboot_record(key, machine, need))
        return f"{found}, so it is not touched"

    def _make_event(self, message: str = "", output: str = "") -> RunbookEvent:
        return RunbookEvent(kind="output" if output else "check", task=self._task, message=message, output=output)


def _has_ended(result: ProofResult) -> bool:
    return result.is_satisfied or result.is_permanent_failure


def _list_last_lines(machine: str, result: ProofResult, count: int) -> list[str]:
    return [f"{machine}: {line}" for line in result.output.splitlines()[-count:]]
