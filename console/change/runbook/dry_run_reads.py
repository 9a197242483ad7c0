"""Reads the inspections of a dry run, so that a console that has been open for hours predicts what a new one does."""

import asyncio
from collections.abc import Callable, Iterator, Sequence

from msgspec.structs import replace

from console.change.planning.host_checks import list_further_inspections
from console.change.planning.registry import find_action
from console.change.runbook.dry_run import DryRunStage
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import InspectionRequest
from console.polling.inspector import PLANNING_READ_INTERVAL_S
from console.polling.polling import Poller


async def inspect_and_predict(
    poller: Poller, snapshot: Snapshot, predict: Callable[[Snapshot], tuple[DryRunStage, ...]]
) -> tuple[DryRunStage, ...]:
    """Predict until no plan needs a missing or old inspection. Each result can make further stages reachable.

    The prediction runs in a thread, because a large cluster has many stages.
    """
    recent = {found.request for found in snapshot.inspections if (found.age_s or 0.0) < PLANNING_READ_INTERVAL_S}
    while True:
        stages = await asyncio.to_thread(predict, snapshot)
        missing = set(_list_requests(stages)) - recent
        if not missing:
            return stages
        await poller.inspect(*missing)
        recent |= missing
        snapshot = replace(snapshot, inspections=poller.snapshot().inspections)


def _list_requests(stages: Sequence[DryRunStage]) -> Iterator[InspectionRequest]:
    for plan in (stage.plan for stage in stages if stage.plan):
        if own := find_action(plan.action).make_inspection_request(plan.target, plan.parameters):
            yield own
        yield from list_further_inspections(plan)
