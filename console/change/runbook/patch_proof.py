"""Reads what a stage has really done to its host: which packages have changed, and which kernel runs after a reboot.

1. The packages are listed before each command that may change a host, and before a manual task that installs some.
   They are compared after it, also if it has failed.
2. After the proposed command, the updates that are still pending are read. Any that is not held back is a doubt.
3. So is a reboot after which the newest kernel does not run, and one that is still due, unless the mode is `never`.
4. So is a patch whose packages were listed before, and cannot be compared, also not at the end of the run.
5. What could not be read before either, as on a host without SSH, is no doubt. The result names it as not checked.
"""

from collections.abc import Sequence
from itertools import batched, zip_longest

from msgspec.structs import replace

from console.base.secrets import hide_secrets
from console.change.journal import events
from console.change.runbook.commands import is_lab
from console.change.runbook.conditions import HOST_ANSWERS_CONDITION, HOST_REBOOTED_CONDITION, find_host
from console.change.runbook.context import RunbookContext
from console.change.runbook.deployment import list_target_tasks
from console.change.runbook.operator import StageTask, find_task
from console.change.runbook.package_lists import pack_packages
from console.change.runbook.patch_hosts import is_proposed_command, list_names, warn_of_own_machine
from console.change.runbook.reboots import make_reboot_question
from console.change.runbook.tables import CONSOLE_PLACE, StageTable
from console.change.runbook.target import check_condition
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.packages import PendingUpdate, UpdateState
from console.cluster.snapshot.questions import CommandHostQuestion, Inspection, RebootNeedQuestion
from console.ports.capabilities import supports
from console.ports.protocols import Refused, ShellError
from console.ports.protocols.reboot import InspectsHostBoot
from console.watch.inspection.kernels import get_host_boot

MAX_PACKAGES_PER_RECORD = 200


class PatchObserver:
    """Reads and records what the stages do to their hosts. No reading fails a stage; its methods raise JournalError."""

    def __init__(self, context: RunbookContext) -> None:
        self._context = context
        self._session = context.session
        self._machines = context.progress.machines

    async def list_packages(self, task: StageTask) -> None:
        """Record the installed packages before the work of a stage.

        A machine is listed once, so that comparisons add up.
        """
        for machine, node in self._list_changed_hosts(task).items():
            packages = None
            problem = None
            if self._machines.get_work(machine).known_packages is None:
                try:
                    packages = pack_packages(await self._session.plugins.get_command_port().read_packages(node))
                except Refused as error:
                    problem = hide_secrets(str(error))
            listed = events.PackagesListed(stage=task.key, machine=machine, packages=packages, message=problem)
            if self._get_written_stage(task).packages:
                host = find_host(self._session.snapshot, node) if task.stage.command else None
                listed = replace(listed, is_patch=True, boot_id=host.boot_id if host else None)
            await self._context.record(listed)

    async def compare_packages(self, task: StageTask) -> None:
        """Record which packages a stage has changed, and which updates are still pending (rules 1 and 2)."""
        for machine, node in self._list_changed_hosts(task).items():
            await self._record_changes(task.key, machine, node)
            if await self._installs_all_updates(task, node):
                await self._record_updates(task.key, machine, node)

    async def repeat_failed_readings(self) -> None:
        """Read again what was unknown after a patch, because its host may have been rebooting (rule 4)."""
        for machine, node in self._find_hosts([node.name for node in self._session.snapshot.nodes]).items():
            work = self._machines.get_work(machine)
            if work.listing and work.is_patch_unproved:
                await self._record_changes(work.listing.stage, machine, node)
            if work.updates and work.updates.message:
                await self._record_updates(work.updates.stage, machine, node)

    async def judge_reboot(self, task: StageTask, *, has_rebooted: bool = False) -> None:
        """Record whether the machine was rebooted, runs its newest kernel, and needs a further reboot (rule 3).

        That is due after a stage that reboots or is left out, and when a host answers again. `has_rebooted` says that
        the console has just done that. A person may have rebooted before the patch, so the system is asked then.
        """
        progress = self._context.progress
        follows_reboot = task.stage.wait == HOST_ANSWERS_CONDITION and progress.runbook.expects_reboots
        if not (self._get_written_stage(task).reboot or follows_reboot):
            return
        has_new_boot = check_condition(HOST_REBOOTED_CONDITION, self._session.snapshot, task, progress).ok
        for machine, node in self._find_hosts(task.nodes[:1]).items():
            known = self._machines.get_work(machine).reboot
            is_reboot_known = bool(known and known.has_rebooted)
            is_settled = known is not None and not (known.has_failed or known.is_missed or known.is_unchecked)
            if follows_reboot and is_settled and (is_reboot_known or not has_new_boot):
                continue
            if has_rebooted:
                judged = await self._read_kernel(task.key, machine, node)
            elif has_new_boot or is_reboot_known:
                judged = await self._judge_earlier_reboot(task, machine, node)
            else:
                judged = await self._judge_omitted_reboot(task, machine, node)
            await self._context.record(judged)

    async def _judge_earlier_reboot(self, task: StageTask, machine: str, node: str) -> events.RebootJudged:
        judged = await self._read_kernel(task.key, machine, node)
        question = RebootNeedQuestion(node)
        await self._session.poller.inspect(question)
        result = self._session.snapshot.get_inspection(question).answer
        if judged.has_failed or result is None or result.is_passed is not False:
            return judged
        message = f"yes, but another one is due ({result.detail})"
        return replace(judged, message=message, is_due=True, is_missed=self._list_reboot_modes(task) != {"never"})

    async def _judge_omitted_reboot(self, task: StageTask, machine: str, node: str) -> events.RebootJudged:
        question = RebootNeedQuestion(node)
        snapshot = self._session.snapshot
        is_just_read = make_reboot_question(snapshot, task) == question and snapshot.has_recent_answer(question)
        if not is_just_read:
            await self._session.poller.inspect(question)
        need = self._session.snapshot.get_inspection(question)
        judged = make_omitted_reboot_record(task.key, machine, need)
        modes = self._list_reboot_modes(task)
        is_boot_known = bool(self._context.progress.boot_ids.get(task.target))
        if not is_boot_known and judged.is_unchecked:  # a person may have rebooted it
            return replace(judged, message=f"not checked ({need.problem or 'its boot ID is unknown'})")
        is_unproved = need.has_failed and supports(self._session.plugins.host_facts, InspectsHostBoot)
        is_wanted = judged.is_due or is_unproved or (is_boot_known and "always" in modes)
        return replace(judged, is_missed=is_wanted and modes != {"never"})

    def _list_reboot_modes(self, task: StageTask) -> set[str]:
        """Return those of the stages for this target; none if its reboot is a question."""
        tasks = list_target_tasks(self._context.progress.runbook, task)
        return {each.fill_placeholders(each.stage.reboot) for each in tasks if each.stage.reboot}

    def warn_before_reboot(self, task: StageTask) -> str | None:
        """Return what the operator must do afterwards, if this stage reboots the machine of the console."""
        progress = self._context.progress
        hosts = self._find_hosts(task.nodes[:1] if task.stage.reboot else ())
        return warn_of_own_machine(progress.runbook, task.values, self._session.snapshot, hosts, progress.id)

    async def _installs_all_updates(self, task: StageTask, node: str) -> bool:
        """Whether the stage has the proposed command, also if that was left to the operator."""
        written = self._get_written_stage(task)
        if not (written.packages and isinstance(written.command, str)):
            return False
        question = CommandHostQuestion(node)
        if self._session.snapshot.get_inspection(question).answer is None:  # it was silent at a resume
            await self._session.poller.inspect(question)
        return is_proposed_command(self._session.snapshot, node, task.fill_placeholders(written.command))

    def _list_changed_hosts(self, task: StageTask) -> dict[str, str]:
        stage = task.stage
        if stage.command and not stage.read_only and stage.on != CONSOLE_PLACE:
            return self._find_hosts(task.list_action_targets(self._session.snapshot))
        is_for_packages = stage.manual and self._get_written_stage(task).packages
        return self._find_hosts(task.nodes[:1]) if is_for_packages else {}

    def _get_written_stage(self, task: StageTask) -> StageTable:
        """Return the stage as the runbook has it, also if it has become a manual task because sudo refuses it."""
        return (find_task(self._context.progress, task.key) or task).stage

    def _find_hosts(self, names: Sequence[str]) -> dict[str, str]:
        """Each node by its machine. A lab has no packages and no reboots."""
        snapshot = self._session.snapshot
        nodes = filter(None, map(snapshot.find_node, () if is_lab(snapshot) else names))
        return {self._machines.name_machine(node): node.name for node in nodes}

    async def _record_changes(self, key: str, machine: str, node: str) -> None:
        work = self._machines.get_work(machine)
        try:
            if (before := work.known_packages) is None:
                raise Refused((work.listing and work.listing.message) or "the former list is not in the journal")
            after = await self._session.plugins.get_command_port().read_packages(node)
        except Refused as error:
            problem = hide_secrets(str(error))
            await self._context.record(events.PackagesCompared(stage=key, machine=machine, message=problem))
            return
        parts = (
            batched(sorted(own), MAX_PACKAGES_PER_RECORD, strict=False) for own in (after - before, before - after)
        )
        for added, removed in list(zip_longest(*parts, fillvalue=())) or [((), ())]:
            await self._context.record(
                events.PackagesCompared(stage=key, machine=machine, added=added, removed=removed)
            )

    async def _record_updates(self, key: str, machine: str, node: str) -> None:
        try:
            updates = await self._session.plugins.get_command_port().read_updates(node)
        except Refused as error:
            await self._context.record(events.UpdatesRead(stage=key, machine=machine, message=hide_secrets(str(error))))
        else:
            await self._context.record(make_updates_record(key, machine, updates))

    async def _read_kernel(self, key: str, machine: str, node: str) -> events.RebootJudged:
        try:
            kernels = await get_host_boot(self._session.plugins, node).read_kernels()
        except (Refused, ShellError) as error:
            message = f"yes, but its kernel is unknown: {hide_secrets(str(error))}"
            has_failed = True
        else:
            has_failed = kernels.next not in ("", kernels.running)
            message = f"yes, kernel {kernels.running or 'unknown'} runs"
            message += f", but {kernels.next} is installed" if has_failed else ""
        return events.RebootJudged(
            stage=key, machine=machine, message=message, has_rebooted=True, has_failed=has_failed
        )


def make_updates_record(key: str, machine: str, updates: Sequence[PendingUpdate]) -> events.UpdatesRead:
    pending = list_names(updates, UpdateState.INSTALLABLE, UpdateState.BLOCKED)
    return events.UpdatesRead(stage=key, machine=machine, pending=pending, held=list_names(updates, UpdateState.HELD))


def make_omitted_reboot_record(key: str, machine: str, need: Inspection[Verification]) -> events.RebootJudged:
    """Return the record for a machine that was not rebooted, from the answer to a RebootNeedQuestion."""
    result = need.answer
    if result and result.is_passed is False:
        return events.RebootJudged(stage=key, machine=machine, message=f"no, but due ({result.detail})", is_due=True)
    if result and result.is_passed:
        message = "no (only the kernel was compared)" if result.is_assumed else "not due"
        return events.RebootJudged(stage=key, machine=machine, message=message)
    message = f"no, but it may be due ({result.detail if result else need.problem})"
    return events.RebootJudged(stage=key, machine=machine, message=message, is_unchecked=True)
