"""A parameter for a spare node may name a host that is not in the cluster file, as the action that adds it may."""

from collections.abc import Awaitable, Callable, Mapping

from console.change.runbook.format import Runbook
from console.change.runbook.parameters import ParameterTable
from console.change.values.action import Action, ParameterValue

NEW_ROLE_BY_TYPE = {"spare app server": "app", "spare member": "member"}


def find_adding_action(runbook: Runbook, parameter: ParameterTable) -> Action | None:
    """The action of this runbook that would write such a host into the file; None for any other parameter."""
    role = NEW_ROLE_BY_TYPE.get(parameter.type)
    return next((action for action in runbook.actions if action.new_node_role == role), None)


async def propose_new_hosts(
    runbook: Runbook, values: Mapping[str, ParameterValue], propose: Callable[[str, str], Awaitable[str]]
) -> dict[str, ParameterValue]:
    """The values, with the name of the node that `propose` returns for a role and a host. Raises OperatorError."""
    named = dict(values)
    for parameter in runbook.table.parameters:
        if (action := find_adding_action(runbook, parameter)) and values.get(parameter.name):
            named[parameter.name] = await propose(action.new_node_role, str(values[parameter.name]))
    return named
