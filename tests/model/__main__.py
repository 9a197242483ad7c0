"""`make model`: every plan and what-if against the reference model, and the numbers in one table."""

import argparse
import sys
from collections.abc import Sequence

from console.change.planning.registry import ACTIONS
from tests.model.drive import (
    Counts,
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
    """Print the table, and return the exit code."""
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
    results = [
        _print_result(f"sets of 1 to {given.members} members, all", whole_sets(given.members)),
        _print_result(
            f"sets of 1 to {given.odd} members with one that acknowledges no write, all", whole_odd_sets(given.odd)
        ),
        _print_result(
            f"sets of 2 to {given.odd} members with defaults, locks, broken links", examine_constrained_sets(given.odd)
        ),
        _print_result(f"pools of 1 to {given.servers} servers, all", whole_pools(given.servers)),
        _print_result("pools of 1 to 2 servers with a lost load balancer, all", examine_impaired_pools(2)),
        _print_result(f"random clusters, seed {given.seed}", random_clusters(given.random, given.seed)),
    ]
    print("asked: states times targets; of states that differ only in order, one is planned and all are counted")
    print(f"states evaluated: {sum(result.classes for result in results):,}")
    return choose_exit_code([result.counts for result in results])


def choose_exit_code(tables: Sequence[Counts]) -> int:
    """0 if every action was asked, no unsafe plan was allowed and at most 1 % of the safe ones were refused."""
    counts = [(name, count) for table in tables for name, count in table.items()]
    asked = {name for name, count in counts if count.asked}
    expected = {action.name for action in ACTIONS} | {question.action for question in TABLE if not question.graded}
    if unasked := expected - {question.action for question in TABLE if question.name in asked}:
        print(f"not asked: {', '.join(sorted(unasked))}")
        return 1
    return int(any(count.unsafe or count.needless > NEEDLESS_LIMIT * count.asked for _, count in counts))


def _print_result(title: str, result: Result) -> Result:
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
    return result


if __name__ == "__main__":
    sys.exit(main())
