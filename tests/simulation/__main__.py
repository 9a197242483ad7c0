"""Play generated scenarios, and print each violation as a story. The exit status is 0 only without one."""

import argparse
import itertools
import sys
import time
from collections import Counter

from tests.simulation.generation import generate_scenario
from tests.simulation.judge.claims import Violation
from tests.simulation.play import play
from tests.simulation.scenario import Scenario
from tests.simulation.selection import may_reach_outage
from tests.simulation.shrinking import shrink
from tests.speed import collect_garbage_rarely


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="seed of the first run; each further run adds 1")
    parser.add_argument("--seeds", type=int, nargs="+", help="play exactly these seeds")
    parser.add_argument("--runs", type=int, help="number of runs (default: 100, or no limit with --minutes)")
    parser.add_argument("--minutes", type=float, help="start no run after this much CPU time")
    parser.add_argument("--outages", action="store_true", help="skip the seeds in which the card meets no hard outage")
    parser.add_argument("--unmanaged", action="store_true", help="skip the seeds whose load balancer is managed")
    parser.add_argument("--stories", action="store_true", help="also print the runs without a violation")
    parser.add_argument("--keep-going", action="store_true", help="print each violation without shrinking, and go on")
    parser.add_argument("--counts", action="store_true", help="print how often each action and fault has occurred")
    options = parser.parse_args()
    if any(limit is not None and limit <= 0 for limit in (options.runs, options.minutes)):
        parser.error("--runs and --minutes must be above 0")
    return options


def is_selected(scenario: Scenario, options: argparse.Namespace) -> bool:
    if options.unmanaged and scenario.site.is_managed:
        return False
    return not options.outages or may_reach_outage(scenario)


def shrink_violation(scenario: Scenario, violation: Violation) -> Scenario:
    def still_fails(candidate: Scenario) -> bool:
        found = play(candidate).violation
        return found is not None and (found.promise, found.subject) == (violation.promise, violation.subject)

    return shrink(scenario, still_fails)


def main() -> int:
    options = parse_options()
    collect_garbage_rarely()
    counts: Counter[str] = Counter()
    simulated_s = 0.0
    seeds = (seed for seed in itertools.count(options.seed) if is_selected(generate_scenario(seed), options))
    for seed in options.seeds or itertools.islice(seeds, options.runs or (None if options.minutes else 100)):
        scenario = generate_scenario(seed)
        timeline = play(scenario)
        counts.update(timeline.counts, runs=1, violations=int(bool(timeline.violation)))
        simulated_s += timeline.world.now_s
        if violation := timeline.violation:
            cost = f"run {counts['runs']}, {time.process_time():.0f} s"
            print(f"FOUND {seed} | {violation.promise} | {violation.subject} | {violation.text} | {cost}", flush=True)
        is_last = timeline.violation and not options.keep_going
        if is_last:
            print("Shrinking it.", flush=True)
            scenario = shrink_violation(scenario, timeline.violation)
            timeline = play(scenario)
        if timeline.violation or options.stories:
            print(f"Seed {seed}: {scenario!r}", *timeline.story, "", sep="\n", flush=True)
        if is_last or (options.minutes and time.process_time() > 60 * options.minutes):
            break
    for name, count in sorted(counts.items()) if options.counts else ():
        print(f"{count:7} {name}")
    cost = f"{simulated_s / 3600:.1f} simulated hours, {time.process_time() / 60:.1f} minutes of CPU time"
    print(f"{counts['runs']} runs, {cost}, {counts['violations']} violations")
    return int(counts["violations"] > 0)


if __name__ == "__main__":
    sys.exit(main())
