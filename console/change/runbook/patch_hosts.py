"""The hosts of a patch, as they are known before its first stop: which get it, with which updates, and which do not.

Only of the proposed command is it known what it installs. So only then are updates counted, downloaded and proved.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from console.base.values.abridged import Abridged
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.nodes import run_command
from console.change.operations.maintenance.versions import to_release_series
from console.change.runbook.format import Runbook
from console.change.runbook.machines import list_used_nodes
from console.change.runbook.operator import StageTask
from console.change.runbook.own_machine import find_own_machine
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import list_movable_balancers, select_nodes
from console.change.runbook.stage_keys import find_stage_position, list_stages
from console.change.runbook.tables import fill_placeholders, walk_stages
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine, list_machines
from console.cluster.snapshot.packages import PendingUpdate, UpdatedPart, UpdateState
from console.cluster.snapshot.questions import CommandHostQuestion, PendingUpdatesQuestion, Question

OTHER_COMMAND_REASON = "without the proposed command, every host is visited"
LABEL_BY_PART = {
    UpdatedPart.KERNEL: "a kernel",
    UpdatedPart.DATABASE: "MongoDB",
    UpdatedPart.BALANCER: "the load balancer",
}


class PatchOutlook(Immutable, kw_only=True):
    """What a dry run says about the hosts of a patch."""

    downloading_machines: tuple[str, ...]
    notes: tuple[tuple[str, str], ...]
    """The notes, each with the name of its machine."""
    warning: str | None
    refusal: str | None
    questions: tuple[Question, ...]
    """The questions on which this outlook depends."""


def predict_patch(
    runbook: Runbook, values: Mapping[str, ParameterValue], command: str, snapshot: Snapshot
) -> PatchOutlook:
    hosts = list_patch_hosts(runbook, values, snapshot)
    proposed = (name for name, node in hosts.items() if is_proposed_command(snapshot, node, command))
    question_by_machine = {name: PendingUpdatesQuestion(hosts[name]) for name in proposed}
    notes: list[tuple[str, str]] = []
    refusal = None
    for name, question in question_by_machine.items():
        inspection = snapshot.get_inspection(question)
        if (updates := inspection.answer) is None:
            notes.append((name, f"unknown until its lists are refreshed: {inspection.problem}"))
        else:
            pending = describe_updates(snapshot, name, updates)
            notes.append((name, Abridged(f"{pending} (before a refresh)", pending)))
            refusal = refusal or find_series_change(snapshot, name, updates)
    for name, reason in list_left_out_machines(snapshot, hosts):
        notes.append((name, Abridged(f"left out: {reason}", reason, label="left out")))
    warning = warn_of_own_machine(runbook, values, snapshot, hosts, "")
    notes += [(find_own_machine(snapshot) or "", warning)] if warning else []
    host_questions = map(CommandHostQuestion, hosts.values() if command.strip() else ())
    return PatchOutlook(
        downloading_machines=tuple(question_by_machine),
        notes=tuple(notes),
        warning=warning,
        refusal=refusal,
        questions=(*host_questions, *question_by_machine.values()),
    )


def list_patch_hosts(runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot) -> dict[str, str]:
    """The machines on which a new run would install packages, in its order, each with one of its nodes."""
    loops = (stage for _, stage in list_stages(runbook, values) if stage.installs_packages)
    targets = (name for loop in loops for name in select_nodes(snapshot, loop.each, *loop.fill_target_lists(values)))
    machines = filter(None, (find_machine(snapshot.nodes, name) for name in targets))
    return {machine.name: machine.main_node.name for machine in machines}


def list_left_out_machines(snapshot: Snapshot, hosts: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Each other machine of the site, with the reason."""
    movable = list_movable_balancers(snapshot)
    for machine in (machine for machine in list_machines(snapshot.nodes) if machine.name not in hosts):
        used = list_used_nodes(snapshot, machine.name)
        if not used:
            yield machine.name, "a spare, or not in use"
        elif machine.roles == ("balancer",) and not any(name in movable for name in used):
            yield machine.name, "a load balancer without a virtual address that can move"
        else:
            yield machine.name, "not chosen"
    for balancer in snapshot.balancers:
        if not snapshot.find_node(balancer.name):
            yield balancer.name, "a load balancer without a host in the cluster file"


def is_proposed_command(snapshot: Snapshot, node: str, command: str) -> bool:
    """Whether the console can run this text there, and would have proposed it."""
    host = snapshot.get_inspection(CommandHostQuestion(node)).answer
    if host is None or host.is_lab or run_command.find_refusal(host, "root"):
        return False
    return bool(host.update_command) and command.strip() == host.update_command


def explain_needless_patch(task: StageTask, progress: RunbookProgress | None) -> str | None:
    """Return why a target that gets packages needs no stage; None if it does, and for any stage but its first."""
    position = find_stage_position(progress.runbook, task.key) if progress and task.is_first_for_target else None
    loop = position.parent_stage if position else None
    if progress and loop and loop.installs_packages and progress.machines.is_up_to_date(task.target):
        return "it has nothing to install, and needs no reboot"
    return None


def list_reboot_modes(runbook: Runbook, values: Mapping[str, ParameterValue]) -> set[str]:
    stages = (stage for _, stage in walk_stages("$", runbook.table.stages))
    return {fill_placeholders(stage.reboot, values) for stage in stages if stage.reboot}


def warn_of_own_machine(
    runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot, hosts: Collection[str], run_id: str
) -> str | None:
    """What the operator must do if the run reboots the machine of this console; None if it cannot."""
    name = find_own_machine(snapshot)
    if name not in hosts or list_reboot_modes(runbook, values) == {"never"}:
        return None
    resume = f"watchkeeper runbook resume {run_id}".strip()
    return f"This console runs on {name}. After its reboot, it stays out of service until you run `{resume}`"


def list_names(updates: Sequence[PendingUpdate], *states: UpdateState) -> tuple[str, ...]:
    return tuple(update.name for update in updates if update.state in states)


def describe_updates(snapshot: Snapshot, machine: str, updates: Sequence[PendingUpdate]) -> str:
    """Return a text such as `12 pending, with a kernel and MongoDB; 1 held back`."""
    count = len(list_names(updates, UpdateState.INSTALLABLE))
    parts = {update.part for update in updates}
    if "balancer" not in _list_roles(snapshot, machine):
        parts.discard(UpdatedPart.BALANCER)  # nginx is then a web server
    labels = [label for part, label in LABEL_BY_PART.items() if part in parts]
    texts = [f"{count or 'none'} pending" + (f", with {join_names(labels)}" if labels else "")]
    if held := list_names(updates, UpdateState.HELD):
        texts.append(f"{len(held)} held back")
    if blocked := list_names(updates, UpdateState.BLOCKED):
        texts.append(f"{len(blocked)} cannot be installed")
    return "; ".join(texts)


def find_series_change(snapshot: Snapshot, machine: str, updates: Sequence[PendingUpdate]) -> str | None:
    """Why the updates must not be installed on the machine of a member; None if they keep its series."""
    for update in updates if "member" in _list_roles(snapshot, machine) else ():
        old = update.installed_version
        new = update.new_version
        if old and new and to_release_series(old) != to_release_series(new):
            fix = "Hold that package back, or upgrade with `upgrade-mongodb` first"
            return f"{machine} would get another series of the database: {update.name} {new} in place of {old}. {fix}"
    return None


def _list_roles(snapshot: Snapshot, name: str) -> tuple[str, ...]:
    machine = find_machine(snapshot.nodes, name)
    return machine.roles if machine else ()
