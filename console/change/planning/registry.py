"""All actions, as the command line, the console and runbooks list them."""

from console.change.members import add_secondary, force_reconfigure, freeze, remove_member, set_priority, step_down
from console.change.model.action import Action
from console.change.model.plan import PlanError
from console.change.nodes import resize, restart, start, stop
from console.change.pools import add_server, drain, maint, ready, remove_server, set_weight
from console.cluster.text import meant

ACTIONS: tuple[Action, ...] = (
    drain.ACTION,
    ready.ACTION,
    maint.ACTION,
    add_server.ACTION,
    remove_server.ACTION,
    set_weight.ACTION,
    step_down.ACTION,
    add_secondary.ACTION,
    remove_member.ACTION,
    set_priority.ACTION,
    freeze.FREEZE,
    freeze.UNFREEZE,
    start.ACTION,
    restart.ACTION,
    stop.ACTION,
    resize.ACTION,
    force_reconfigure.ACTION,
)


def action_named(name: str) -> Action:
    """The action of that name. Raises PlanError with the nearest."""
    by_name = {action.name: action for action in ACTIONS}
    if name in by_name:
        return by_name[name]
    raise PlanError(f"no action '{name}'; {meant(name, by_name)}there are: {', '.join(by_name)}")
