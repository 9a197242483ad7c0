"""Checks a new node after its run has prepared the host, and before it joins.

The confirmed plan could not check what needs the running program, such as its data and its version. So the run reads
everything again, and makes the plan for a host that was prepared by hand. It continues only if that plan could run,
and if the confirmation covers it.

Example: the mongod on db4 turns out to have a database. The new plan would delete it, which the operator has not read,
so the preparation is rolled back.
"""

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.change.engine.confirmation import describe_worsening
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.preflight import read_for_plan
from console.change.engine.run import Run
from console.change.journal import events
from console.change.operations.nodes.prepare_option import BY_HAND
from console.change.values.events import EventKind
from console.change.values.plan import PlanError, describe_blocking_checks

TIMEOUT_S = 15.0
"""How long the checks are repeated, because a program that has just started may fail its first ones."""
WAY_ON = "With `--prepare no`, the plan prints the commands, so that you can prepare the host and examine it"


async def check_prepared_host(run: Run, cluster: LiveCluster) -> str | None:
    """Why the node must not join; None if it may. The run then has the checks of the new plan."""
    confirmed = run.plan

    async def find_problem() -> str | None:
        snapshot = await read_for_plan(confirmed, cluster)
        try:
            fresh = cluster.planner(snapshot, confirmed.action, confirmed.target, {**confirmed.parameters, **BY_HAND})
        except PlanError as error:
            return str(error)
        if problem := describe_blocking_checks(fresh.blocking_checks) or describe_worsening(confirmed, fresh):
            return f"{problem}. {WAY_ON}"
        run.plan = replace(confirmed, checks=fresh.checks)
        return None

    problem = await wait_until(find_problem, TIMEOUT_S, holds=lambda text: not text, stop=lambda _: run.stopped_by)
    shown = {check.name for check in confirmed.checks if not check.ok}
    for check in (check for check in run.plan.checks if not check.ok and check.name not in shown):
        await cluster.record(run, events.StepWarning(message=check.describe()), step=confirmed.preparation_length)
        await run.emit(EventKind.STEP_STARTED, None, f"warning: {check.describe()}")
    return problem or None
