"""Removes the folder that a command has on its machine, once no resume and no takeover can need it.

That is the case when its result is in the journal, and in the shared run if the team has one. A colleague who found
neither that result nor the folder would take the command for one that has never started.
"""

from contextlib import suppress

from console.base.system.browser import get_browser_login
from console.base.system.tasks import run_together
from console.change.runbook.commands import decode_start, list_command_runs
from console.change.runbook.context import RunbookContext
from console.change.runbook.progress import read_change_records
from console.ports.protocols import Refused, Unclear
from console.ports.protocols.commands import Command


class CommandFolders:
    """The folders of the commands of one run. One that cannot be removed is tried again with the next."""

    def __init__(self, context: RunbookContext) -> None:
        self._context = context
        self._removed_ids: set[str] = set()

    async def remove_recorded(self) -> None:
        """Remove the folders of all commands whose result is safely recorded. Raises JournalError."""
        context = self._context
        if get_browser_login() or not context.progress.runbook.has_commands:
            return
        runs = list_command_runs(context.progress, read_change_records(context.journal, context.progress))
        ended = (run for _, run in runs if run.outcome.is_final and run.verified_step_count)
        starts = [start for run in ended if (start := decode_start(run)) and start.command.id not in self._removed_ids]
        if starts and await self._share_results():
            await run_together(*(self._remove(start.command) for start in starts))

    async def _share_results(self) -> bool:
        """Return whether colleagues can read all that the journal has."""
        sharing = self._context.session.sharing
        if sharing is None:
            return True
        if not sharing.problem:
            await sharing.sync()
        return not sharing.problem

    async def _remove(self, command: Command) -> None:
        with suppress(Refused, Unclear):
            await self._context.session.plugins.get_command_port().remove_record(command)
            self._removed_ids.add(command.id)
