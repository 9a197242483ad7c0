"""Enlarges the storage below a data directory, from the disk up to the file system."""

from collections.abc import Iterator
from math import isclose

from console.base.values.bytesize import format_bytes, format_exact_bytes
from console.base.values.immutable import Immutable
from console.change.actions.maintenance.checks import check_inspection_succeeded
from console.change.operations.sizes.operations import GrowStorageLayer
from console.change.operations.sizes.proofs import HasLayerSize
from console.change.values.action import CurrentParameterValue
from console.change.values.plan import Check, PlanError, Step
from console.cluster.simulated_hosts import is_lab
from console.cluster.sizing import GIB, MIB
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.snapshot.disk import DiskFacts, LayerKind, LayerSize
from console.cluster.snapshot.questions import DiskQuestion

MAX_DISK_BYTES = 2**50
LAYER_OVERHEAD_BYTES = 16 * MIB
"""What a layer may leave unused at the end of the one below: for alignment, or a copy of the partition table."""
GROWTH_WARNING_FACTOR = 10
"""The factor of growth above which the plan warns, because the unit may be a mistake."""
STEP_TIMEOUT_S = 120.0

TargetLayerSizes = list[tuple[LayerSize, int]]
"""Layers with the sizes that they need, the lowest first."""


class DiskChange(Immutable):
    """What a resize does with the disk."""

    checks: tuple[Check, ...] = ()
    steps: tuple[Step, ...] = ()


def _refuse_unconfigured_disk(snapshot: Snapshot, node: Node) -> Check:
    name = f"disk of {node.name}"
    if is_lab(snapshot.nodes):
        actual = "the lab cannot resize a disk: its nodes use the disk of this machine"
        return Check(
            name=name, ok=False, actual=actual, expected="", fix="resize memory, CPUs, cache or workers instead"
        )
    limit = "configured with `disk` in its [[nodes]] table"
    return Check(name=name, ok=False, actual="not configured", expected=limit, fix="add it to the cluster file")


def plan_disk_resize(snapshot: Snapshot, node: Node, size_bytes: int) -> DiskChange:
    """One step for each layer that is too small, so the same size completes a partial change. Raises PlanError."""
    if not 0 <= size_bytes <= MAX_DISK_BYTES:
        raise PlanError(f"expected a size up to 1024 TiB, got {format_bytes(size_bytes)}", parameter="disk")
    if not size_bytes:
        return DiskChange()
    if not node.has_disk_config:
        return DiskChange((_refuse_unconfigured_disk(snapshot, node),))
    inspection = snapshot.get_inspection(DiskQuestion(node.name))
    if (facts := inspection.answer) is None:
        return DiskChange((check_inspection_succeeded(inspection, ""),))
    targets = _compute_targets(facts, size_bytes)
    growing = [(found, needed) for found, needed in targets if needed > found.size_bytes]
    layout = ", on ".join(str(found.layer) for found in reversed(facts.layers))
    checks = (
        check_inspection_succeeded(inspection, layout),
        *_check_size(facts.resize_target_layer, size_bytes),
        *(_check_identity(snapshot, node.name, facts, growing) if growing else ()),
        *_check_limits(growing),
    )
    return DiskChange(checks, tuple(_make_step(node.name, found, needed) for found, needed in growing))


def read_current_disk_size(snapshot: Snapshot, name: str) -> CurrentParameterValue:
    """Return the current size for a form. Its field starts empty, because even that size can enlarge a partition."""
    facts = snapshot.get_inspection(DiskQuestion(name)).answer
    if facts is None:
        return CurrentParameterValue(value="", range_hint="can only grow", display_text="unknown")
    hint = f"{format_bytes(facts.used_bytes)} in use; can only grow"
    size = format_bytes(facts.resize_target_layer.size_bytes)
    return CurrentParameterValue(value="", range_hint=hint, display_text=size)


def _compute_targets(facts: DiskFacts, size_bytes: int) -> TargetLayerSizes:
    sized = facts.resize_target_layer
    if size_bytes != sized.size_bytes:
        size_bytes = _round_up(size_bytes, max(MIB, sized.extent_bytes))
    position = facts.layers.index(sized)
    targets = [(sized, size_bytes)]
    for found in facts.layers[position + 1 :]:
        targets.append((found, targets[-1][1] - found.offset_bytes - LAYER_OVERHEAD_BYTES))
    # The layers below a logical volume grow only by what its group lacks.
    missing_bytes = size_bytes - sized.size_bytes - sized.free_bytes
    if position and missing_bytes > 0:
        needed = facts.layers[position - 1].size_bytes + missing_bytes
        for found in reversed(facts.layers[:position]):
            is_new_disk_size = found.layer.kind is LayerKind.DISK and needed > found.size_bytes
            targets.insert(0, (found, _round_up(needed, GIB) if is_new_disk_size else needed))
            needed += found.offset_bytes + LAYER_OVERHEAD_BYTES
    return targets


def _check_size(sized: LayerSize, size_bytes: int) -> Iterator[Check]:
    name = f"new size of {sized.layer}"
    value = format_exact_bytes(size_bytes)
    current = sized.size_bytes
    is_smaller = _round_up(size_bytes, max(MIB, sized.extent_bytes)) < current
    limit = f"at least {format_exact_bytes(current)}, its current size"
    yield Check(
        name=name, ok=not is_smaller, actual=value, expected=limit, fix="a disk is never made smaller: choose more"
    )
    if size_bytes > GROWTH_WARNING_FACTOR * current:
        limit = f"at most {GROWTH_WARNING_FACTOR} times its current size"
        yield Check(name=name, ok=False, actual=value, expected=limit, fix="check the unit", is_warning_only=True)


def _check_identity(snapshot: Snapshot, name: str, facts: DiskFacts, growing: TargetLayerSizes) -> Iterator[Check]:
    """Check that mongod, the node and the hypervisor mean the same storage."""
    member = snapshot.find_member(name)
    (lowest, needed) = growing[0]
    if member and member.health is Health.UP and member.disk_bytes:
        yield Check(
            name=f"file system of {facts.path}",
            ok=isclose(member.disk_bytes, facts.usable_bytes, rel_tol=0.01),
            actual=format_bytes(facts.usable_bytes),
            expected=f"{format_bytes(member.disk_bytes)}, as mongod reports",
            fix="set `data_path` of the node to mongod's data directory; after a resize, wait a minute",
        )
    if facts.hypervisor_disk_bytes is not None and lowest.layer.kind is LayerKind.DISK:
        yield Check(
            name="size of the drive on the hypervisor",
            ok=facts.hypervisor_disk_bytes in (lowest.size_bytes, needed),
            actual=format_exact_bytes(facts.hypervisor_disk_bytes),
            expected=f"{format_exact_bytes(lowest.size_bytes)}, as {lowest.layer.name} inside {name}",
            fix="check that its `disk` table names the right machine and drive",
        )


def _check_limits(growing: TargetLayerSizes) -> Iterator[Check]:
    for found, needed in growing:
        if found.max_bytes is not None and needed > found.max_bytes:
            name = f"room for {found.layer}"
            limit = f"at least {format_bytes(needed)}"
            yield Check(
                name=name,
                ok=False,
                actual=format_bytes(found.max_bytes),
                expected=limit,
                fix=found.limit_reason or "choose less",
            )


def _make_step(name: str, found: LayerSize, size_bytes: int) -> Step:
    has_exact_size = found.layer.kind in (LayerKind.DISK, LayerKind.LOGICAL_VOLUME)
    goal = f"to {format_exact_bytes(size_bytes)}" if has_exact_size else "into the free space"
    return Step(
        description=f"grow {found.layer} of {name} {goal}",
        op=GrowStorageLayer(name, found.layer, size_bytes),
        proof=HasLayerSize(name, found.layer, size_bytes),
        undo_note="storage cannot be made smaller again",
        timeout_s=STEP_TIMEOUT_S,
    )


def _round_up(size_bytes: int, unit_bytes: int) -> int:
    return -(-size_bytes // unit_bytes) * unit_bytes
