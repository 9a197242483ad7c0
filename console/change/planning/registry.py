"""All actions, as the command line, the console and runbooks list them."""

from collections.abc import Callable, Iterator

from console.base.values.text import format_name_suggestion
from console.change.values.action import Action
from console.change.values.plan import PlanError
lazy from console.change.actions.balancers import move_address
lazy from console.change.actions.maintenance import (
    delete_old_data,
    end_operation,
    raise_compatibility,
    release_backup_lock,
    resize_oplog,
    resync,
    rotate_certificates,
)
lazy from console.change.actions.members import (
    add_secondary,
    force_reconfigure,
    freeze,
    remove_member,
    set_priority,
    step_down,
)
lazy from console.change.actions.nodes import copy_file, reload, run_command, start, stop
lazy from console.change.actions.pools import add_server, drain, maint, ready, remove_server, set_weight
lazy from console.change.actions.sizes import resize

ActionLoader = Callable[[], Action]
"""Imports the module of an action. A command needs only one of them."""

LOADER_BY_NAME: dict[str, ActionLoader] = {
    "drain": lambda: drain.ACTION,
    "ready": lambda: ready.ACTION,
    "maint": lambda: maint.ACTION,
    "add-server": lambda: add_server.ACTION,
    "remove-server": lambda: remove_server.ACTION,
    "set-weight": lambda: set_weight.ACTION,
    "step-down": lambda: step_down.ACTION,
    "add-secondary": lambda: add_secondary.ACTION,
    "remove-member": lambda: remove_member.ACTION,
    "set-priority": lambda: set_priority.ACTION,
    "freeze": lambda: freeze.FREEZE_ACTION,
    "unfreeze": lambda: freeze.UNFREEZE_ACTION,
    "move-address": lambda: move_address.ACTION,
    "reload": lambda: reload.ACTION,
    "start": lambda: start.ACTION,
    "restart": lambda: stop.RESTART_ACTION,
    "stop": lambda: stop.STOP_ACTION,
    "resize": lambda: resize.ACTION,
    "resize-oplog": lambda: resize_oplog.ACTION,
    "rotate-certificates": lambda: rotate_certificates.ACTION,
    "end-operation": lambda: end_operation.ACTION,
    "release-backup-lock": lambda: release_backup_lock.ACTION,
    "resync": lambda: resync.ACTION,
    "delete-old-data": lambda: delete_old_data.ACTION,
    "raise-compatibility": lambda: raise_compatibility.ACTION,
    "force-reconfigure": lambda: force_reconfigure.ACTION,
}
WORK_ACTIONS: dict[str, ActionLoader] = {
    "run-command": lambda: run_command.ACTION,
    "copy-file": lambda: copy_file.COPY_ACTION,
    "restore-file": lambda: copy_file.RESTORE_ACTION,
}
"""The actions that plan the commands and copies of runbooks, by name. They are not offered."""


class _OfferedActions:
    """The actions of LOADER_BY_NAME, which are imported when they are first listed."""

    def __iter__(self) -> Iterator[Action]:
        return (load() for load in LOADER_BY_NAME.values())


ACTIONS = _OfferedActions()


def load_all_actions() -> list[Action]:
    """Return the offered actions and WORK_ACTIONS."""
    return [*ACTIONS, *map(find_action, WORK_ACTIONS)]


def find_action(name: str) -> Action:
    """Return the action with this name, also one of WORK_ACTIONS. Raises PlanError with the closest name."""
    if load := LOADER_BY_NAME.get(name) or WORK_ACTIONS.get(name):
        return load()
    names = list(LOADER_BY_NAME)
    raise PlanError(f"no action '{name}'; {format_name_suggestion(name, names)}there are: {', '.join(names)}")
