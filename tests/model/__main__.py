"""`make model`: every plan and what-if against the reference model, and the numbers in one table."""

import argparse
import sys

from console.change.registry import ACTIONS
from tests.model.drive import (
    Result,
    examine_constrained_sets,
    examine_impaired_pools,
    random_clusters,
    whole_odd_sets,
    whole_pools,
    whole_sets,
)
from tests.model.questions import TABLE

NEEDLESS_LIMIT = 0.01


def main() -> int:
    """Exit code 0 if no unsafe plan was allowed and at most 1 % of the safe ones were refused."""
    options = argparse.ArgumentParser(prog="make model")
    options.add_argument(
        "--members", type=int, default=5, help="largest size of the replica sets; all of them are tested"
    )
    options.add_argument(
        "--odd", type=int, default=4, help="the same for sets with arbiters, delayed, stale or recovering members"
    )
    options.add_argument("--servers", type=int, default=3, help="largest size of the pools; all of them are tested")
    options.add_argument("--random", type=int, default=10_000, help="number of larger random clusters")
    options.add_argument("--seed", type=int, default=1)
    given = options.parse_args()
    print(f"{'':<36}{'asked':>12}{'plans':>10}{'allowed':>12}{'unsafe allowed':>16}{'safe refused':>14}")
    ok = [
        _told(f"sets of 1 to {given.members} members, all", whole_sets(given.members)),
        _told(f"sets of 1 to {given.odd} members with one that acknowledges no write, all", whole_odd_sets(given.odd)),
        _told(
            f"sets of 2 to {given.odd} members with defaults, locks, broken links", examine_constrained_sets(given.odd)
        ),
        _told(f"pools of 1 to {given.servers} servers, all", whole_pools(given.servers)),
        _told("pools of 1 to 2 servers with a lost load balancer, all", examine_impaired_pools(2)),
        _told(f"random clusters, seed {given.seed}", random_clusters(given.random, given.seed)),
    ]
    missing = {q.action for q in TABLE if not q.graded} - {action.name for action in ACTIONS}
    unasked = {action.name for action in ACTIONS} - {q.action for q in TABLE}
    if missing or unasked:
        print(f"not asked: {', '.join(sorted(missing | unasked))}")
    print("asked: states times targets; of states that differ only in order, one is planned and all are counted")
    return 0 if all(ok) else 1


def _told(title: str, result: Result) -> bool:
    again = f", {result.again:,} of them also without a Primary," if result.again else ""
    print(f"\n{title}: {result.states:,} states{again} in {result.classes:,} classes, {result.took_s:.0f} s")
    for name, count in result.counts.items():
        print(
            f"  {name:<34}{count.asked:>12,}{count.plans:>10,}{count.allowed:>12,}"
            f"{count.unsafe:>16,}{count.needless:>14,}"
        )
        for kind, first in count.first.items():
            print(f"      first {kind}: {first}")
    sys.stdout.flush()
    return all(not c.unsafe and c.needless <= NEEDLESS_LIMIT * c.asked for c in result.counts.values())


if __name__ == "__main__":
    sys.exit(main())
