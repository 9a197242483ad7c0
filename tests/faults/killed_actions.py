"""How an action is killed, and what the cases of several actions share; each is in the test file of its action."""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from console.cluster.snapshot import Admin, Member, ServiceState, Snapshot
from tests.faults.state import State

Asked = tuple[str, Mapping[str, str]]
"""The target, and the parameters."""


@dataclass(frozen=True)
class Case:
    """One action with its parameters and expected result."""

    name: str
    action: str
    ask: Callable[[Snapshot, random.Random], Asked | None]
    """What it is asked for now; None: it cannot be done now."""
    done: Callable[[State, Asked], bool]
    """It is as the action leaves it."""
    hands_over: bool = False
    """The Primary is another one after it: not again while the old one is frozen."""


def any_of(names: list[str], chance: random.Random, **parameters: str) -> Asked | None:
    """A random element, if there is any."""
    return (chance.choice(names), parameters) if names else None


def servers(snapshot: Snapshot, *admins: Admin) -> list[str]:
    """Application servers in one of these states, if all others are ready and no service is stopped."""
    if list_stopped(snapshot):
        return []
    out = {server.name for server in snapshot.app_servers if server.admin_states != {Admin.READY}}
    return [s.name for s in snapshot.app_servers if s.entries and s.admin_states <= set(admins) and out <= {s.name}]


def secondaries(snapshot: Snapshot) -> list[Member]:
    """Members that are not Primary, if every member has caught up."""
    members, leads = snapshot.replica_set.members, snapshot.replica_set.primary
    whole = leads is not None and all(m.up and m.lag_s is not None and m.lag_s < 2 for m in members)
    return [member for member in members if whole and member is not leads]


def lasting(snapshot: Snapshot) -> list[str]:
    """Names of the secondaries, without the one that is added and removed."""
    return [member.name for member in secondaries(snapshot) if member.name != "db4"]


def in_pools(action: str, admin: Admin) -> Case:
    """drain, maint and ready."""
    before = (Admin.DRAIN, Admin.MAINT) if admin is Admin.READY else (Admin.READY,)
    return Case(
        action,
        action,
        lambda snapshot, chance: any_of(servers(snapshot, *before), chance),
        lambda now, asked: now.admins(asked[0]) == {str(admin)},
    )


def list_stopped(snapshot: Snapshot) -> list[str]:
    """Names of the nodes whose service is stopped."""
    return [node.name for node in snapshot.nodes if node.service_state is ServiceState.STOPPED]


def runs(now: State, asked: Asked) -> bool:
    """The service runs, and a server is in its pools again."""
    return now.of(f"service {asked[0]}") == {"running"} and now.admins(asked[0]) <= {"ready"}
