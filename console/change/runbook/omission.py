"""Says why a run leaves a stage out, so that the run and what announces its stages agree."""

from console.change.runbook.commands import is_lab
from console.change.runbook.operator import StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.reboots import explain_needless_reboot
from console.change.runbook.target import check_condition
from console.change.runbook.tiers import explain_absent_tier
from console.cluster.snapshot import Snapshot
from console.watch.inspection.file_copies import LAB_REFUSAL


def explain_omission(task: StageTask, snapshot: Snapshot, progress: RunbookProgress) -> str | None:
    """Why the stage is left out in this state; None if it is not."""
    stage = task.stage
    if stage.unless and (check := check_condition(stage.unless, snapshot, task, progress)).ok:
        return f"{check.name}: {check.actual}"
    if stage.copy and is_lab(snapshot):
        return LAB_REFUSAL
    absence = explain_absent_tier(snapshot, stage, task.fill_placeholders(stage.on))
    return absence or task.explain_missing_role(snapshot) or None


def explain_omission_or_needless_reboot(task: StageTask, snapshot: Snapshot, progress: RunbookProgress) -> str | None:
    """Why the stage is left out, also if it is a reboot that is known to be needless; None if it is not."""
    if reason := explain_omission(task, snapshot, progress):
        return reason
    return explain_needless_reboot(snapshot, task, progress) if task.stage.reboot else None


def will_be_omitted(task: StageTask, snapshot: Snapshot, progress: RunbookProgress) -> bool:
    """Whether it is certain that the stage is left out, without a question to its hosts."""
    stage = task.stage
    if explain_omission_or_needless_reboot(task, snapshot, progress):
        return True
    return bool(stage.download) and not task.fill_placeholders(stage.download).strip()
