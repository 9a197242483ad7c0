"""Which servers the team has added, removed or given a weight, from its shared runs."""

from collections.abc import Iterable

from console.base.values.outcome import Outcome
from console.cluster.snapshot import PoolChanges
from console.cluster.snapshot.activity import Effect
from console.watch.team.summaries import SharedRun

MEMBERSHIP_ACTIONS = ("add-server", "remove-server")
WEIGHT_ACTION = "set-weight"
OUTCOMES_WITHOUT_EFFECT = (Outcome.REFUSED, Outcome.FAILED, Outcome.ROLLED_BACK)


def find_pool_changes(runs: Iterable[SharedRun]) -> PoolChanges:
    """Return the servers that these runs have added, removed or given a weight.

    The newest addition or removal of each server decides, once it is done. `ready` accepts a removed one again.
    """
    effect_by_server: dict[str, str] = {}
    reweighted = set()
    changes = (change for run in runs for change in run.all_changes)
    for change in sorted(changes, key=lambda change: change.started_at_s):
        is_done = change.outcome == Outcome.DONE
        if change.action in MEMBERSHIP_ACTIONS and change.outcome not in OUTCOMES_WITHOUT_EFFECT:
            effect_by_server[change.target] = change.effect if is_done else ""
        elif is_done and change.effect == Effect.READY and effect_by_server.get(change.target) == Effect.REMOVE:
            del effect_by_server[change.target]
        elif is_done and change.action == WEIGHT_ACTION:
            reweighted.add(change.target)

    def list_servers(effect: Effect) -> tuple[str, ...]:
        return tuple(sorted(server for server, newest in effect_by_server.items() if newest == effect))

    return PoolChanges(
        added=list_servers(Effect.ADD), removed=list_servers(Effect.REMOVE), reweighted=tuple(sorted(reweighted))
    )
