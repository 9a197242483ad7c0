"""What is true of each machine after the rollback of a runbook: it is as before, changed, or unknown.

Invariant: the run is "rolled back" only if every machine that it has touched is as before, and serves as before.

1. A machine is changed if a change of it has no rollback, or if that rollback has not run.
2. It is changed if its files were restored, but a process that has loaded the newer ones was not started again.
3. It is unknown after a manual task or a failed command that nothing has reversed, and if it cannot be read. So it is
   with a stale process (stale_processes.py), because the console does not know which files that has loaded.
4. Otherwise the cluster decides: each of its nodes must have its former state, and a server must serve its clients.
5. Requests and writes must not do worse than before the run.

Example: a run has installed a file on app1, and restarted PHP. The restart has no rollback, so app1 is changed.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.runbook.cluster_state import (
    STALE_STATE,
    TIER_KEYS,
    NodeState,
    capture_state,
    list_outside_changes,
    list_service_regressions,
)
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.rollback import PendingRollback
from console.change.runbook.stale_processes import list_stale_processes
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.machines import get_machine_name

AS_BEFORE = "as before"
CHANGED = "changed"
UNKNOWN = "unknown"
WHOLE_SITE = "the site"
"""Stands for the machines of a stage that names none."""


class Difference(Immutable):
    """One reason why a machine is not known to be as before."""

    machine: str
    reason: str
    is_certain: bool = True
    may_pass: bool = False
    """Whether it may end by itself within seconds, as the errors of a repaired server do."""


class RollbackResult(Immutable, kw_only=True):
    """The state of the machines that a run has touched."""

    machines: tuple[str, ...]
    differences: tuple[Difference, ...]

    @property
    def is_complete(self) -> bool:
        return not self.differences

    @property
    def may_improve(self) -> bool:
        """Whether a short wait may change what is said about a machine."""
        lasting = {difference.machine for difference in self.differences if not difference.may_pass}
        return any(difference.machine not in lasting for difference in self.differences)

    @property
    def state_by_machine(self) -> dict[str, str]:
        """Each machine's state, such as `changed: 'install' has no rollback`. Those that are `as before` come last."""
        states = {}
        for machine in sorted({difference.machine for difference in self.differences}):
            own = [difference for difference in self.differences if difference.machine == machine]
            word = CHANGED if any(difference.is_certain for difference in own) else UNKNOWN
            states[machine] = f"{word}: {'; '.join(dict.fromkeys(difference.reason for difference in own))}"
        return states | {machine: AS_BEFORE for machine in self.machines if machine not in states}


def judge_rollback(
    progress: RunbookProgress, rollbacks: Sequence[PendingRollback], snapshot: Snapshot, doubts: Mapping[str, str]
) -> RollbackResult:
    """Return what is true of each touched machine. `doubts` says by name why a server does not serve its clients."""
    nodes = {*progress.changed_at_by_target, *(node for rollback in rollbacks for node in rollback.nodes)}
    machines = {get_machine_name(snapshot.nodes, name) for name in nodes if name != snapshot.cluster}
    return RollbackResult(
        machines=tuple(sorted(machines)),
        differences=(
            *list_leftovers(progress, rollbacks, snapshot),
            *list_observed_differences(progress, machines, snapshot, doubts),
        ),
    )


def list_leftovers(
    progress: RunbookProgress, rollbacks: Iterable[PendingRollback], snapshot: Snapshot
) -> Iterator[Difference]:
    """What these rollbacks have left, because they are impossible or have not run (rules 1 to 3)."""
    for rollback in rollbacks:
        for unit, node in list_stale_processes(progress, rollback, snapshot):
            machine = get_machine_name(snapshot.nodes, node)
            yield Difference(machine, f"{unit} has not been restarted since the files were restored", is_certain=False)
        if rollback.is_settled(progress):
            continue
        for node in rollback.nodes or (WHOLE_SITE,):
            yield Difference(get_machine_name(snapshot.nodes, node), rollback.leftover, rollback.is_leftover_certain)


def list_observed_differences(
    progress: RunbookProgress, machines: Iterable[str], snapshot: Snapshot, doubts: Mapping[str, str]
) -> Iterator[Difference]:
    """How the cluster differs from its state before the first stage (rules 4 and 5)."""
    before = progress.first_cluster_state
    now = capture_state(snapshot)
    touched = set(machines)
    for tier in TIER_KEYS:
        for name, stored in before.get(tier, {}).items():
            machine = get_machine_name(snapshot.nodes, name)
            if machine not in touched:
                continue
            own_state = {tier: {name: stored}}
            texts = [doubts[name]] if name in doubts else list_outside_changes(own_state, now, ())
            is_certain = not _is_unread(now[tier].get(name, ""))
            may_pass = name not in progress.failed_servers
            yield from (Difference(machine, text, is_certain, may_pass) for text in texts)
    if regressions := list_service_regressions(before, snapshot):
        yield Difference(WHOLE_SITE, "; ".join(regressions), may_pass=True)


def _is_unread(stored: str) -> bool:
    state = NodeState.decode(stored)
    return state.word == STALE_STATE or (state.health or state.word.lower()) == Health.UNKNOWN


def describe_machines(state_by_machine: Mapping[str, str]) -> Iterator[str]:
    """One sentence for all machines with the same state: `Changed: app1 and app2 ('install' has no rollback)`."""
    for state in dict.fromkeys(state_by_machine.values()):
        names = join_names(machine for machine in state_by_machine if state_by_machine[machine] == state)
        word, _, reasons = state.partition(": ")
        yield f"{word.capitalize()}: {names}" + (f" ({reasons})" if reasons else "")
