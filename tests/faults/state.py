"""The parts of a cluster's state that an action may change, for comparison."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from console.cluster.snapshot import ServiceState, Snapshot

STEPPED_DOWN = "Attempting to step down in response to replSetStepDown command"


@dataclass(frozen=True)
class State:
    """Pool entries, members, services and sizes, each with its name."""

    things: Mapping[str, str]
    primary: str
    step_downs: int
    """How often a member was asked to step down, by the members' own logs: a busy machine elects by itself too."""

    def changes(self, after: State) -> list[str]:
        """The differences from another state."""
        return [what for what in {**self.things, **after.things} if self.things.get(what) != after.things.get(what)]

    def of(self, words: str) -> set[str]:
        """The values of all parts with these words in their names."""
        return {value for what, value in self.things.items() if f"{words} " in f"{what} "}

    def admins(self, server: str) -> set[str]:
        """The states of a server in its pools; empty if it is in none."""
        return {value.split()[0] for value in self.of(f"/{server}")}

    def weights(self, server: str) -> set[str]:
        """The weights of a server in its pools."""
        return {value.split()[1] for value in self.of(f"/{server}")}


def state_of(snapshot: Snapshot, lab_dir: Path) -> State:
    """The state from a snapshot and from the members' logs."""
    logs = [log for log in lab_dir.glob("db*.log") if log.is_file()]
    step_downs = sum(log.read_text(errors="replace").count(STEPPED_DOWN) for log in logs)
    primary = snapshot.replica_set.primary
    return State(things_of(snapshot), primary.name if primary else "", step_downs)


def things_of(snapshot: Snapshot) -> dict[str, str]:
    """The pool entries, members, services and sizes of a snapshot."""
    pools = [pool for server in snapshot.app_servers for pool in server.entries]
    things = {f"{p.balancer}: {p.backend}/{p.server}": f"{p.admin} {p.weight}" for p in pools}
    members = snapshot.replica_set.members
    things |= {f"member {m.name} {m.address}": f"votes {m.votes} priority {m.priority:g}" for m in members}
    things |= {
        f"service {n.name}": n.service_state for n in snapshot.nodes if n.service_state is not ServiceState.UNKNOWN
    }
    things |= {f"size {n.name}": f"{n.size.cache_bytes} {n.size.workers}" for n in snapshot.nodes if n.size}
    return things
