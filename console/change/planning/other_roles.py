"""Explains a target that names the right machine, but not the node with the role that the action needs."""

from console.base.values.text import join_names
from console.change.values.action import Action
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import NOUN_BY_ROLE, list_machines, list_shared_machines


def suggest_node_of_same_machine(snapshot: Snapshot, action: Action, target: str) -> str:
    """Return the message for such a target; empty if it is on no known machine, or if each machine has one role."""
    if not list_shared_machines(snapshot.nodes):
        return ""
    machine = next((m for m in list_machines(snapshot.nodes) if target == m.name or target in m.node_names), None)
    if machine is None:
        return ""
    role = action.target_role
    noun = NOUN_BY_ROLE.get(role, "node")
    names = [node.name for node in machine.nodes if not role or role in node.roles]
    if target in names:
        return ""
    if names:
        choices = join_names((f"'{name}'" for name in names), "or")
        return f"'{target}' is no {noun}; did you mean {choices} on the machine {machine.name}?"
    problem = f"the machine {machine.name} has no {noun} in the cluster file"
    if action.new_node_role:
        suffix = "db" if role == "member" else role
        return f"{problem}; to add one, give {machine.name}-{suffix}={machine.main_node.address}"
    return f"{problem}; there are: {', '.join(action.list_targets(snapshot)) or 'none'}"
