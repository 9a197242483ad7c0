"""Reads "can lose" and the card, and takes the next step."""

import asyncio
import re

from console.base.system.waiting import wait_until
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.findings.finding import NextStep
from console.cluster.verdict.next_step import suggest_next_step
from console.presentation.card import list_causes, present_card
from tests.simulation.judge.claims import Violation
from tests.simulation.judge.exceptions import (
    has_unseen_correction,
    hide_untried_faults,
    is_front_unseen,
    list_hidden_nodes,
    may_wait_for_former_primary,
    overlook_faults,
)
from tests.simulation.judge.next_step import (
    has_lasting_outage,
    is_quicker,
    judge_advice,
    judge_missed_remedy,
    list_remedies,
)
from tests.simulation.operator.desk import NOTICE_S, Desk
from tests.simulation.operator.runbooks import RunbookOperator

SEARCH_S = 12.0
"""The manual says that the card may look for a new cause for this long."""
REFUSAL_DECISION_S = 30.0
"""The manual says that the console may need this long to decide whether refusals are failures."""


async def follow_card(desk: Desk, step_count: int) -> None:
    """Until a step changes nothing. The card is judged only when nothing has changed for NOTICE_S."""
    timeline = desk.timeline
    for _ in range(step_count):
        while (left_s := timeline.changed_s + NOTICE_S - timeline.world.now_s) > 0:
            await asyncio.sleep(left_s)
        await wait_until(lambda: not _is_searching(desk), SEARCH_S, interval_s=1.0)
        await wait_until(lambda: not has_undecided_refusals(desk.session.snapshot), REFUSAL_DECISION_S, interval_s=1.0)
        changed_s = timeline.changed_s
        step = _judge_dashboard(desk)
        if timeline.violation:
            return
        await _take_and_judge_step(desk, step)
        if timeline.changed_s == changed_s:
            return


def _is_searching(desk: Desk) -> bool:
    """Whether the card says to wait: its instruction then names no host."""
    snapshot = desk.session.snapshot
    repairs = (snapshot.find_repair(cause) for cause in list_causes(snapshot)[:1])
    return any(repair and repair.instruction and not repair.hosts for repair in repairs)


def _judge_dashboard(desk: Desk) -> NextStep:
    timeline = desk.timeline
    snapshot = desk.session.snapshot
    timeline.tell(f"can lose {snapshot.fault_tolerance.description}")
    desk.judge_losses()
    causes = list_causes(snapshot)
    step = suggest_next_step(causes[0], snapshot) if causes else NextStep(label="nothing")
    if causes:
        timeline.tell(f"card: {present_card(snapshot).title.label}. Now: {step.label}")
    timeline.counts["judged the next step"] += 1
    return step


async def _take_and_judge_step(desk: Desk, step: NextStep) -> None:
    """An action is judged by its real effect, unless a fault or Ctrl-C comes in between."""
    timeline = desk.timeline
    disturbances = timeline.disturbed_s, timeline.counts["interruption"]
    excused = _list_excused_services(desk)
    remedy = await _find_other_remedy(desk, step, excused)
    is_action = step.opens_unfinished_runs or (step.repair and step.repair.grade)
    if is_action:
        await _take_step(desk, step)
    if remedy and disturbances == (timeline.disturbed_s, timeline.counts["interruption"]):
        timeline.report(judge_missed_remedy(remedy, step.label, timeline.world, excused))
    if not (is_action or timeline.violation):
        await _take_step(desk, step)


def _list_excused_services(desk: Desk) -> set[str]:
    """The backends, if the console shows a planned downtime or an unseen load balancer, and the world has that too."""
    world = desk.timeline.world
    snapshot = desk.session.snapshot
    is_planned = world.has_planned_downtime and any(cause.code == "planned-downtime" for cause in list_causes(snapshot))
    keys = {finding.key for finding in snapshot.findings}
    is_unseen = is_front_unseen(world) and ("balancer-unknown", world.front.node.name) in keys
    return set(world.backends if is_planned or is_unseen else ())


async def _find_other_remedy(desk: Desk, step: NextStep, excused: set[str]) -> tuple[str, str] | None:
    """An accepted action that would end an outage, unless the step can be expected to end it too.

    If the service changes while its plan is read, that plan says nothing about the moment of the card.
    """
    world = desk.timeline.world
    if not has_lasting_outage(world, excused):
        return None
    apparent = hide_untried_faults(overlook_faults(world, list_hidden_nodes(world)))
    if step.action and (step.action, step.target) in list_remedies(apparent, excused):
        return None
    changed_s = desk.timeline.changed_s
    for action, target in list(list_remedies(world, excused)):
        if is_quicker((step.action, step.target), (action, target), world):
            continue
        if action == "restart" and may_wait_for_former_primary(world, target):
            continue
        if step.repair and step.repair.instruction and has_unseen_correction(world, target):
            continue
        if not isinstance(await desk.read_plan(action, target, {}), str):
            return (action, target) if desk.timeline.changed_s == changed_s else None
    return None


async def _take_step(desk: Desk, step: NextStep) -> None:
    timeline = desk.timeline
    if step.label.startswith("close the unfinished run, then"):
        for run in desk.session.list_unfinished_runs():
            await desk.session.close_run(run.run_id, "a test")
        await asyncio.sleep(SEARCH_S)
        if (following := _judge_dashboard(desk)) != step:
            await _take_step(desk, following)
    elif step.opens_unfinished_runs:
        await RunbookOperator(desk).recover(rolls_back=False, target=step.target)
    elif step.node_to_update:
        await update_file(desk, step.node_to_update)
    elif step.repair and step.repair.grade:
        await _run_offered_action(desk, step)
    elif not step.label.startswith("wait"):
        machines = [timeline.world.find_machine(word) for word in re.findall(r"\w+", step.label)]
        for fault in timeline.faults:
            if timeline.world.find_machine(fault.node) in machines:
                timeline.end_fault(fault)


async def _run_offered_action(desk: Desk, step: NextStep) -> None:
    timeline = desk.timeline
    changed_s = timeline.changed_s
    timeline.report(judge_advice(step.action, step.target, timeline.world))
    plan = await desk.read_plan(step.action, step.target, dict(step.repair.parameters))
    if not isinstance(plan, str):
        timeline.counts["step of the card"] += 1
        await desk.run(plan, is_next_step=True)
    elif timeline.changed_s == changed_s:
        timeline.report([Violation("the next step", f"refused {step.action}", f"{step.label} is refused: {plan}")])


async def update_file(desk: Desk, node: str) -> None:
    await desk.session.refresh(node)
    update = desk.session.draft_file_update(node)
    await desk.session.save_file_update(update)
    if desk.session.snapshot.find_node(node) is None:
        desk.timeline.world.unlisted_nodes.add(node)
    desk.timeline.counts["edit of the cluster file"] += 1
    desk.timeline.disturb(f"config update {node}")
