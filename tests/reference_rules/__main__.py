"""`make test-long SUITE=model`: plans, their steps, their rollbacks and repairs against the reference model."""

import argparse
import random
import sys
from collections import Counter
from collections.abc import Iterable

from tests.reference_rules.balancers import list_sites
from tests.reference_rules.drive import Tallies, examine_in_parallel, merge
from tests.reference_rules.questions import COLUMNS, QUESTIONS
from tests.reference_rules.states import (
    State,
    broken_pools,
    broken_sets,
    constrained_sets,
    drawn,
    impaired_pools,
    odd_sets,
    pools,
    sets,
    shared_sites,
)

RANDOM_CLUSTERS = 10_000


def main() -> int:
    """Print the tables, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.reference_rules")
    parser.add_argument("--states", type=int, help="evaluate only a random sample of this size")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    groups, results = choose_states(options.states, options.seed), []
    _print_row(f"seed {options.seed}", ("states", *COLUMNS))
    for title, states in groups.items():
        results.append(examine_in_parallel(states))
        _print_sum(title, len(states), results[-1])
    tallies = merge(results)
    _print_sum("total", sum(map(len, groups.values())), tallies)
    print()
    for name, tally in tallies.items():
        _print_row(name, ("", *(f"{tally.counts[column]:,}" for column in COLUMNS)))
    problems = list_problems(tallies)
    print(*problems, sep="\n")
    return int(bool(problems))


def choose_states(limit: int | None, seed: int) -> dict[str, list[State]]:
    """The states by group: all of them, or an equal share of `limit` from each group."""
    generator = random.Random(seed)
    groups = {
        "sets of 1 to 5 members": list(sets(5)),
        "sets with special members": list(odd_sets(4)),
        "sets with locks and broken links": list(constrained_sets(4)),
        "pools of 1 to 3 servers": list(pools(3)),
        "pools with a lost load balancer": list(impaired_pools(2)),
        "pools that need a repair": list(broken_pools()),
        "sets that need a repair": list(broken_sets()),
        "sites with shared machines": list(shared_sites()),
        "sites with a virtual address": [*list_sites(2), *list_sites(3)],
    }
    remainder = RANDOM_CLUSTERS
    if limit is not None:
        share = limit // (len(groups) + 1)
        groups = {title: generator.sample(states, min(share, len(states))) for title, states in groups.items()}
        remainder = limit - sum(map(len, groups.values()))
    return groups | {"random clusters": [drawn(generator) for _ in range(remainder)]}


def list_problems(tallies: Tallies) -> list[str]:
    """An example of each disagreement, and the questions that were never asked."""
    return [
        *(f"{name}: {kind}: {example}" for name, tally in tallies.items() for kind, example in tally.examples.items()),
        *(f"{question.name}: never asked" for question in QUESTIONS if question.name not in tallies),
    ]


def _print_sum(title: str, states: int, tallies: Tallies) -> None:
    counts = sum((tally.counts for tally in tallies.values()), Counter(states=states))
    _print_row(title, (f"{counts[column]:,}" for column in ("states", *COLUMNS)))


def _print_row(title: str, cells: Iterable[str]) -> None:
    widths = (max(9, len(column)) for column in ("states", *COLUMNS))
    print(f"{title:<36}", *map(str.rjust, cells, widths, strict=False), sep="  ", flush=True)


if __name__ == "__main__":
    sys.exit(main())
