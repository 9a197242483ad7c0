"""The steps with which a plan prepares a new host: stop its service, place its files, enable it, and start it.

1. Only a host that nothing uses is restarted. A member must have no databases, and must belong to no other set.
2. It is all or nothing. If a difference needs a person, such as a version or a certificate, the plan is refused.
3. The checks that need the running program follow after the last of these steps (engine/prepared_host.py).
4. Once the node has begun to join, a rollback keeps its preparation: its former files would not protect its data.

Example: db4 has only MongoDB's package. It gets the key file of db1 and an edited mongod.conf, and starts. If the
members then cannot connect to it, the run gives db4 its former files again, and the replica set is unchanged.
"""

import hashlib
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.change.operations.members.spare_version import check_version
from console.change.operations.nodes.preparation import (
    FileIsInPlace,
    FileIsNeeded,
    NewNodeAnswers,
    PlaceFile,
    RestoreFile,
    SetStartAtBoot,
    StartsAtBoot,
    TurnUnusedService,
    get_join_inspection,
    is_unused,
)
from console.change.operations.nodes.prepare_option import PREPARE_PARAMETER
from console.change.operations.nodes.proofs import HasServiceState
from console.change.operations.nodes.service_steps import START_TIMEOUT_S, make_start_step, make_stop_step
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan, Step, make_wait_step
from console.cluster.installations import list_differences
from console.cluster.snapshot import Health, Node, ServiceState, Snapshot, SpareMember
from console.cluster.snapshot.installation import ComparedItemKind
from console.cluster.snapshot.preparation import Corrections, NeededFile, Preparation
from console.cluster.snapshot.questions import NewHostFacts
from console.cluster.snapshot.services import list_service_peers

FILE_TIMEOUT_S = 60.0
"""The time limit of a step that changes a file. Its proof compares the whole host again."""
LATER_CHECKS_BY_ROLE = {"member": "its data, version and connections", "app": "its key and version"}


def make_preparation_steps(
    snapshot: Snapshot, name: str, role: str, parameters: Mapping[str, ParameterValue]
) -> tuple[Step, ...]:
    """Return the steps that prepare a new host; none if it is prepared, or if a person must do it."""
    node = snapshot.find_node(name)
    if node is None or not may_prepare(parameters):
        return ()
    facts = get_join_inspection(snapshot, name, role).answer or NewHostFacts()
    found = facts.preparation
    steps = [_make_boot_step(name, unit) for unit in facts.units_to_enable]
    if found and _needs_restart(snapshot, node, found):
        corrections = found.corrections
        if corrections and not (find_obstacle(snapshot, node, corrections) or _needs_person(snapshot, name, found)):
            files = (_make_file_step(name, role, file) for file in corrections.files)
            steps = [*_make_stop_steps(node, role), *files, *steps, _make_start_step(node, role)]
        elif _needs_restart(snapshot, node, replace(found, deviations=())):
            return ()
    if not steps:
        return ()
    description = f"wait until {name} answers, then check {LATER_CHECKS_BY_ROLE[role]}"
    wait = make_wait_step(description, NewNodeAnswers(name), START_TIMEOUT_S)
    return tuple(replace(step, prepares_host=True) for step in (*steps, wait))


def may_prepare(parameters: Mapping[str, ParameterValue]) -> bool:
    return parameters.get(PREPARE_PARAMETER.name) != "no"


def begin_with_preparation(plan: Plan, name: str, steps: Sequence[Step]) -> Plan:
    """Return the draft with these steps first. Its confirmation then holds only for exactly these files."""
    if not (steps and plan.steps):
        return plan
    join, *rest = plan.steps
    operations = repr([step.op for step in steps]).replace(", edits=()", "")  # as in the runs that 0.8.0 has shared
    digest = hashlib.sha256(operations.encode()).hexdigest()[:16]
    return replace(
        plan,
        steps=(*steps, replace(join, undo_leftover=f"{name} stays prepared"), *rest),
        state_fingerprint=(*plan.state_fingerprint, (f"the host of {name}", f"Steps({digest})")),
    )


def find_obstacle(snapshot: Snapshot, node: Node, corrections: Corrections) -> str | None:
    """Return why the console leaves these corrections to a person (rule 1); None if it may make them."""
    spare = _find_spare(snapshot, node.name)
    if corrections.obstacle:
        return corrections.obstacle
    if not is_unused(snapshot, node.name):
        return f"{node.name} may have clients"
    if spare and (spare.set_name or spare.databases or spare.empty is False):
        return f"{node.name} has data"
    if node.service_state is ServiceState.STOPPED and snapshot.find_planned_stop(node.name):
        return f"{node.name} was stopped on purpose"
    if not node.has_service:
        return f"{node.name} has no `service` in the cluster file"
    if node.service_identity.virtual_machine or list_service_peers(snapshot.nodes, node.name):
        return f"the stop of {node.name} would stop more than its own program"
    if node.service_state is ServiceState.UNKNOWN and not node.is_in_restart_loop:
        return f"the service of {node.name} is {node.service_state_text}"
    return f"you may not restart {node.name}" if node.start_stop_denial_reason else None


def _find_spare(snapshot: Snapshot, name: str) -> SpareMember | None:
    return next((spare for spare in snapshot.spare_members if spare.name == name), None)


def _needs_restart(snapshot: Snapshot, node: Node, found: Preparation) -> bool:
    """Whether the node's program needs a restart to be ready to join. One that is only slow to answer does not."""
    if spare := _find_spare(snapshot, node.name):
        return (
            bool(found.differences or found.deviations) or spare.health is Health.DOWN or spare.awaits_config is False
        )
    return node.service_state is ServiceState.STOPPED or _has_wrong_key(snapshot, node.name)


def _has_wrong_key(snapshot: Snapshot, name: str) -> bool:
    """Whether the server's key differs from the right one; False if it is unknown which is right."""
    own = (each for each in list_differences(snapshot) if each.node == name and not each.is_expected_value_unknown)
    return any(difference.item.kind is ComparedItemKind.KEY_FILE for difference in own)


def _needs_person(snapshot: Snapshot, name: str, found: Preparation) -> bool:
    """Whether the preparation of this host must be left to the operator (rule 2)."""
    spare = _find_spare(snapshot, name)
    has_files = bool(found.corrections and found.corrections.files)
    if spare is None:
        return has_files != _has_wrong_key(snapshot, name)
    installed = replace(spare, version=found.installed_version)
    if installed.version and not check_version(snapshot.replica_set.primary, installed).ok:
        return True
    return bool(found.manual_instructions or (found.differences and not has_files))


def _make_stop_steps(node: Node, role: str) -> Iterator[Step]:
    """Yield the stop, unless the service is stopped.

    It comes first, so that a rollback starts it with its former files.

    That of a server gets the usual tests, because a process that it misses would keep the wrong key.
    """
    if node.service_state is not ServiceState.STOPPED:
        yield replace(
            make_stop_step(node, None, HasServiceState(node.name, ServiceState.RUNNING)),
            op=TurnUnusedService(node.name, "stop", is_tested=role == "app"),
            undo=TurnUnusedService(node.name, "start"),
        )


def _make_file_step(name: str, role: str, file: NeededFile) -> Step:
    description = f"{'edit' if file.edits else 'write'} {file.path} on {name}"
    if file.source:
        description = f"copy {file.source_path} from {file.source} to {name}"
        description += "" if file.path == file.source_path else f", as {file.path}"
    elif file.is_folder:
        description = f"create {file.path} on {name}"
    if not file.is_new:
        backup = f"keep the old file as {file.backup_path}"
        description = Abridged(f"{description}; {backup}", f"{description}, with a backup")
    return Step(
        description=description,
        op=PlaceFile(name, file),
        precondition=FileIsNeeded(name, role, file),
        proof=FileIsInPlace(name, role, file),
        undo=RestoreFile(name, file),
        undo_note=f"remove {file.path}" if file.is_new else f"restore {file.path} from its backup",
        undo_failure_stops_rollback=True,
        timeout_s=FILE_TIMEOUT_S,
    )


def _make_boot_step(name: str, unit: str) -> Step:
    return Step(
        description=f"enable {unit} on {name} at boot",
        op=SetStartAtBoot(name, unit, is_enabled=True),
        proof=StartsAtBoot(name, unit),
        undo=SetStartAtBoot(name, unit, is_enabled=False),
        undo_note=f"disable {unit} again",
        timeout_s=FILE_TIMEOUT_S,
    )


def _make_start_step(node: Node, role: str) -> Step:
    return replace(
        make_start_step(node, HasServiceState(node.name, ServiceState.RUNNING), undo_failure_stops_rollback=True),
        op=TurnUnusedService(node.name, "start"),
        undo=TurnUnusedService(node.name, "stop"),
        undo_leftover=f"{node.name} keeps the files of its empty database" if role == "member" else "",
    )
