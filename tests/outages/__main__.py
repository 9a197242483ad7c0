"""Compares what real clients get with what Watchkeeper shows, and prints each case and the totals."""

import argparse
import os
import sys
import time

from tests.guard import guard_this_run
from tests.outages.cases import DEFAULT_PARTS, list_parts, run_cases
from tests.outages.results import add_up
from tests.recorded_faults.recorder import RECORD_VARIABLE


def main() -> int:
    """Return 1 if a total exceeds its limit, or if a case could not be run."""
    parser = argparse.ArgumentParser(prog="python -m tests.outages", description=__doc__)
    parser.add_argument("names", nargs="*", help=f"parts or cases (default: {' '.join(DEFAULT_PARTS)})")
    parser.add_argument("--list", action="store_true", help="list the parts and their cases")
    parser.add_argument("--jobs", type=int, default=2, help="clusters that run at the same time (default: 2)")
    parser.add_argument("--minutes", type=float, default=15, help="length of each false-alarm case (default: 15)")
    parser.add_argument("--starts", type=int, default=20, help="consoles in the case `starts` (default: 20)")
    parser.add_argument("--step-downs", type=int, default=20, help="in each case of `step-downs` (default: 20)")
    parser.add_argument("--record", action="store_true", help="store `repairs` and `false-alarms` as recorded faults")
    options = parser.parse_args()
    if options.record:
        os.environ[RECORD_VARIABLE] = "1"
    parts = list_parts(options.minutes, options.starts, options.step_downs)
    if options.list:
        for part, cases in parts.items():
            print(part, *(case.name for case in cases), sep="\n    ")
        return 0
    choices = parts | {case.name: [case] for cases in parts.values() for case in cases}
    if unknown := [name for name in options.names if name not in choices]:
        parser.error(f"there is no part or case {', '.join(unknown)}; --list shows the names")
    selected = {case.name: case for name in options.names or DEFAULT_PARTS for case in choices[name]}

    start_s, results = time.monotonic(), []
    for result in run_cases(selected.values(), options.jobs):
        print(result, flush=True)
        results.append(result)
    totals = add_up(results)
    print("", *totals, sep="\n")
    if not_run := [result.name for result in results if not result.counts]:
        print(f"NOT RUN, {len(not_run)} of {len(results)} cases: {', '.join(not_run)}")
    print(f"duration: {(time.monotonic() - start_s) / 60:.1f} min")
    return 1 if not_run or any(total.exceeded for total in totals) else 0


if __name__ == "__main__":
    guard_this_run()
    sys.exit(main())
