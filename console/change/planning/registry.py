"""All actions, as the command line, the console and runbooks list them."""

from console.base.values.text import format_name_suggestion
from console.change.actions.balancers import move_address
from console.change.actions.maintenance import (
    delete_old_data,
    end_operation,
    raise_compatibility,
    release_backup_lock,
    resize_oplog,
    resync,
    rotate_certificates,
)
from console.change.actions.members import (
    add_secondary,
    force_reconfigure,
    freeze,
    remove_member,
    set_priority,
    step_down,
)
from console.change.actions.nodes import copy_file, reload, run_command, start, stop
from console.change.actions.pools import add_server, drain, maint, ready, remove_server, set_weight
from console.change.actions.sizes import resize
from console.change.values.action import Action
from console.change.values.plan import PlanError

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
    freeze.FREEZE_ACTION,
    freeze.UNFREEZE_ACTION,
    move_address.ACTION,
    reload.ACTION,
    start.ACTION,
    stop.RESTART_ACTION,
    stop.STOP_ACTION,
    resize.ACTION,
    resize_oplog.ACTION,
    rotate_certificates.ACTION,
    end_operation.ACTION,
    release_backup_lock.ACTION,
    resync.ACTION,
    delete_old_data.ACTION,
    raise_compatibility.ACTION,
    force_reconfigure.ACTION,
)
WORK_ACTIONS = {action.name: action for action in (run_command.ACTION, copy_file.COPY_ACTION, copy_file.RESTORE_ACTION)}
"""The actions that plan the commands and copies of runbooks, by name. They are not offered."""


def find_action(name: str) -> Action:
    """Return the action with this name, also one of WORK_ACTIONS. Raises PlanError with the closest name."""
    if name in WORK_ACTIONS:
        return WORK_ACTIONS[name]
    by_name = {action.name: action for action in ACTIONS}
    if name in by_name:
        return by_name[name]
    raise PlanError(f"no action '{name}'; {format_name_suggestion(name, by_name)}there are: {', '.join(by_name)}")
