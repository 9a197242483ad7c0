"""The four main actions, each of which has a key on the dashboard, and their targets for a selected row."""

from typing import NamedTuple

from console.cluster.snapshot import Admin, Snapshot

MAIN_ACTIONS = ("drain", "resize", "step-down", "add-secondary")
READY_LABEL = "make ready"


class MainAction(NamedTuple):
    """The plan that a key opens, or the reason why there is none."""

    action: str
    label: str
    target: str = ""
    problem: str = ""


def choose_main_action(snapshot: Snapshot, action: str, name: str) -> MainAction:
    """Return the plan that the key of a main action opens.

    `drain` and `resize` apply to the selected node `name`, and the other two to the replica set.
    """
    if action == "drain":
        return _choose_drain(snapshot, name)
    if action == "resize":
        return MainAction(
            action, "resize", name, "" if snapshot.find_node(name) else f"{name} is not in the cluster file"
        )
    if action == "step-down":
        primary = snapshot.replica_set.primary
        problem = "" if primary else "No Primary is known, so none can step down. Press f for the findings"
        return MainAction(action, "step down", primary.name if primary else "", problem)
    spares = [spare.name for spare in snapshot.spare_members]
    problem = "" if snapshot.replica_set.members else "No replica set is known. Press 0 to test the connections"
    return MainAction(action, "add secondary", name if name in spares else next(iter(spares), ""), problem)


def _choose_drain(snapshot: Snapshot, name: str) -> MainAction:
    """Return `drain` for a server, or `ready` if it is out of service on every load balancer: one key does both."""
    server = snapshot.find_app_server(name)
    if server is None or not server.entries:
        return MainAction("drain", "drain", problem="To drain a server, first select one that is in a backend")
    if all(entry.admin is not Admin.READY for entry in server.entries):
        return MainAction("ready", READY_LABEL, name)
    return MainAction("drain", "drain", name)
