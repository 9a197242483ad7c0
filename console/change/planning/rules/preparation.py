"""One check for a new host that its plan does not prepare: all that differs from its peers, and what corrects it."""

import shlex
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.reason import ReasonCode
from console.base.values.text import pluralize
from console.change.actions.members.candidate import list_setup_checks
from console.change.actions.nodes.installation_checks import check_items
from console.change.actions.nodes.instructions import complete_instructions, describe_boot_fix
from console.change.actions.preparation import find_obstacle, may_prepare
from console.change.operations.members.spare_version import check_version
from console.change.operations.nodes.preparation import (
    enables_start_at_boot,
    get_join_inspection,
    restarts_new_node,
)
from console.change.planning.draft import Draft, Lead, Remark, Replacement
from console.change.planning.rules.start_at_boot import check_start_at_boot
from console.change.values.plan import Check
from console.cluster.installations import list_differences, list_servers_reporting_item
from console.cluster.snapshot import Health, Node, Snapshot, SpareMember
from console.cluster.snapshot.installation import ComparedItemKind
from console.cluster.snapshot.preparation import FileCopy, Instruction, Preparation
from console.cluster.snapshot.questions import MachineQuestion, get_verification

PEERS_BY_ROLE = {"member": "members", "app": "servers"}


def check_preparation(draft: Draft) -> Iterator[Remark]:
    """Yield the check of an unprepared host, in place of those that it explains.

    Missing permissions alone only warn.
    """
    snapshot = draft.snapshot
    plan = draft.plan
    role = draft.action.new_node_role
    if not role:
        return
    node = snapshot.find_node(plan.target)
    machine = get_verification(snapshot.get_inspection(MachineQuestion(plan.target)))
    if node is None or (machine and machine.is_passed is False):  # the facts would be those of another host
        return
    inspection = get_join_inspection(snapshot, node.name, role)
    preparation = inspection.answer.preparation if inspection.answer else None
    if role == "member":
        found, explained = _compare_member(snapshot, node, preparation)
    else:
        found, explained = _compare_server(snapshot, node, preparation)
    if role == "member" and preparation:
        yield from _describe_deviations(node, preparation, is_corrected=restarts_new_node(plan.steps))
    if restarts_new_node(plan.steps):
        yield from _describe_corrections(node, found)
        found = Preparation()
    else:
        yield from (Replacement(check) for check in explained if not check.ok)
    if inspection.has_failed:
        yield _report_unchecked_settings(node, inspection.problem)
    if found.differences or _lacks_permissions(snapshot, node, role):
        yield from map(Replacement, check_start_at_boot(draft))
        yield Lead(_make_check(draft, node, found))


def _describe_deviations(node: Node, found: Preparation, *, is_corrected: bool) -> Iterator[str]:
    """The notes on settings that differ from those of all peers, but do not keep the node from joining."""
    if is_corrected and found.deviations:
        yield f"{node.name} gets the settings of its peers: {'; '.join(found.deviations)}."
    if kept := (*(() if is_corrected else found.deviations), *found.kept_deviations):
        yield f"{node.name} keeps its own settings: {'; '.join(kept)}."


def _describe_corrections(node: Node, found: Preparation) -> Iterator[Remark]:
    """The notes of a plan that corrects these differences."""
    if found.differences:
        text = f"{node.name} is not prepared: {'; '.join(found.differences)}."
        yield Lead(Abridged(text, f"This plan first prepares {node.name}, with your own rights."))


def _compare_member(snapshot: Snapshot, node: Node, found: Preparation | None) -> tuple[Preparation, list[Check]]:
    """Return how a new member differs from its peers, with the checks that this explains.

    A member of another set gets no lines: they would take it from there.
    """
    spare = next((spare for spare in snapshot.spare_members if spare.name == node.name), None)
    if found is None or spare is None or spare.set_name:
        return Preparation(), []
    primary = snapshot.replica_set.primary
    installed = replace(spare, version=found.installed_version)
    if primary and installed.version and not any(check_version(primary, each).ok for each in (spare, installed)):
        difference = f"the version is {installed.version}, but {primary.version} on {primary.name}"
        install = Instruction(f"Install version {primary.version} on {node.name}, from the packages of {primary.name}.")
        found = replace(
            found, differences=(difference, *found.differences), instructions=(install, *found.instructions)
        )
    if differences := found.differences or _describe_process(spare):
        return replace(found, differences=differences), list_setup_checks(snapshot, spare)
    return Preparation(), []


def _describe_process(spare: SpareMember) -> tuple[str, ...]:
    if spare.health is not Health.UP:
        return (f"its files are right, but it does not answer at {spare.address}: {spare.reason}",)
    return () if spare.awaits_config else ("its files are right, but it still runs without a replica set name",)


def _compare_server(snapshot: Snapshot, node: Node, found: Preparation | None) -> tuple[Preparation, list[Check]]:
    """Return how a new server differs from its peers, with the checks that this explains.

    Only keys are copied, and only if the other servers agree: other files may differ on purpose.
    """
    own = snapshot.find_installation(node.name)
    failed = [check for check in check_items(snapshot, own) if not check.ok] if own else []
    if all(check.is_warning_only for check in failed):
        return Preparation(), []
    keys = [found for found in list_differences(snapshot) if found.item.kind is ComparedItemKind.KEY_FILE]
    differing = {key.node for key in keys}
    copies = []
    for item in (key.item for key in keys if key.node == node.name):
        sources = [name for name in list_servers_reporting_item(snapshot, item) if name not in differing]
        if not sources or "{node}" in item.path:
            return Preparation(), []
        copies.append(FileCopy(sources[0], item.path))
    differences = tuple(f"{check.name}: {check.actual}" for check in failed)
    restart = Instruction(f"Restart the application on {node.name}, so that it uses this key.", has_correction=True)
    by_hand = Preparation(differences=differences, copies=tuple(copies), instructions=(restart,))
    return replace(by_hand, corrections=found and found.corrections), failed


def _lacks_permissions(snapshot: Snapshot, node: Node, role: str) -> bool:
    """Whether the user may do less there than on every peer; a site may have left rules out on purpose."""
    peers = [other for other in snapshot.nodes if role in other.roles and other is not node]
    denied_on_peers = {denial for peer in peers for denial in _list_denials(snapshot, peer)}
    return bool(peers and set(_list_denials(snapshot, node)) - denied_on_peers)


def _list_denials(snapshot: Snapshot, node: Node) -> Iterator[str]:
    if node.start_stop_denial_reason:
        yield "service"
    if own := snapshot.find_installation(node.name):
        yield from (item.title for item in own.items if item.read_error.code is ReasonCode.PERMISSION_DENIED)


def _make_check(draft: Draft, node: Node, found: Preparation) -> Check:
    snapshot = draft.snapshot
    role = draft.action.new_node_role
    if enables_start_at_boot(draft.plan.steps) and not found.differences:
        node = replace(node, boot_problem="")
    differences = list(found.differences)
    copies, instructions = _choose_work(draft, node, found)
    if node.boot_problem:
        differences.append(f"it does not start at boot: {node.boot_problem}")
    if _lacks_permissions(snapshot, node, role):
        differences.append("your user lacks permissions")
        instructions.append(Instruction("Grant those that this command prints:", (_format_roles_command(node, role),)))
    blocks = complete_instructions(snapshot, node.name, copies, instructions, draft.plugins.shell_name_by_node)
    peers = f"the other {PEERS_BY_ROLE[role]}"
    return Check(
        name=f"preparation of {node.name}",
        ok=False,
        actual=Abridged("; ".join(differences), f"{pluralize(len(differences), 'difference')} from {peers}"),
        expected=Abridged(f"like {peers}"),
        fix="prepare the host as the plan shows, then try again",
        is_warning_only=not found.differences,
        preparation=Preparation(differences=tuple(differences), instructions=blocks),
    )


def _choose_work(draft: Draft, node: Node, found: Preparation) -> tuple[Sequence[FileCopy], list[Instruction]]:
    """What a person must do: only what no plan can do, or else everything, with the reason for that."""
    instructions = [*found.instructions, *describe_boot_fix(node)]
    if found.restart_line:
        instructions.append(Instruction("", (found.restart_line,), node.name))
    if found.corrections and may_prepare(draft.plan.parameters):
        if obstacle := find_obstacle(draft.snapshot, node, found.corrections):
            instructions.append(Instruction(f"The console does not prepare {node.name} itself: {obstacle}."))
        elif found.manual_instructions and found.corrections.files:
            return (), [*found.manual_instructions, Instruction("The plan then corrects the other differences.")]
    return found.copies, instructions


def _report_unchecked_settings(node: Node, problem: str) -> Check:
    actual = f"not checked: {problem}"
    expected = Abridged("like those of its peers")
    return Check(name=f"settings of {node.name}", ok=False, actual=actual, expected=expected, is_warning_only=True)


def _format_roles_command(node: Node, role: str) -> str:
    is_own_name = node.name in (node.address, node.address.partition(".")[0])
    host = node.name if is_own_name else f"{node.name}={node.address}"
    return shlex.join(["watchkeeper", "config", "roles", "--use", "administrator", "--host", host, "--role", role])
