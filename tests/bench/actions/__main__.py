"""Does the same jobs with the console and with Ansible, in turn, and counts the failed requests of a client."""

import argparse
import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence

from tests.bench.actions.booted_site import open_booted_site
from tests.bench.actions.checkouts import prepare_checkouts
from tests.bench.actions.lab_site import open_lab
from tests.bench.actions.measurement import Measurement, find_median_s, measure, summarize
from tests.bench.actions.site import BenchSite
from tests.bench.actions.tools import HOST_JOBS, JOBS, LAB_JOBS, Ansible, Console, Tool
from tests.guard import guard_this_run

MODES = {
    "lab": "the jobs on the lab (the default)",
    "broken": "a rolling restart on the lab, from which app1 returns broken",
    "hosts": "a rolling restart and a patch night on booted hosts, with round trips of 20 ms",
}
LIGHT_REQUESTS_PER_S = 10
"""More would take CPU time from the tools that are timed."""
COUNTING_REQUESTS_PER_S = 50
LATER_REQUESTS = 60


def compare_times(site: BenchSite, job: str, tools: Sequence[Tool], rounds: int) -> None:
    """A tool that fails ends the benchmark: it would look quick."""
    results = defaultdict(list)
    for _ in range(rounds):
        for tool in tools:
            site.settle()
            result = measure(site, tool.list_commands(site, JOBS[job]), LIGHT_REQUESTS_PER_S)
            if result.exit_code:
                sys.exit(f"{job} failed with {tool.name}, exit code {result.exit_code}:\n{result.output}")
            print(f"  {job}, {tool.name}: {result.duration_s:.1f} s", *result.failures[:1], file=sys.stderr)
            print(*(line for line in result.output.splitlines() if ": out of service" in line), file=sys.stderr)
            results[tool.name].append(result)
    _print_results(job, results)
    share = find_median_s(results["this"]) / find_median_s(results[Ansible.name])
    print(f"{job:<16} this checkout takes {share:.2f} times as long as Ansible", flush=True)


def compare_harm(tools: Sequence[Tool], rounds: int) -> None:
    """The server passes its health check, but fails every request. Each run gets a new lab, and leaves it as it is."""
    results = defaultdict(list)
    for _ in range(rounds):
        for tool in tools:
            with open_lab() as site:
                site.settle()
                site.break_at_next_start("app1")
                result = measure(site, tool.list_commands(site, JOBS["rolling-restart"]), COUNTING_REQUESTS_PER_S)
                later = sum(bool(site.send_request("GET", "/read", None)) for _ in range(LATER_REQUESTS))
                state = f"{site.describe_pools()}; {later} of the next {LATER_REQUESTS} requests fail"
            ending = f"{len(result.failures)} requests failed; exits with {result.exit_code} and leaves {state}"
            print(f"{'broken':<16} {tool.name:<10} {ending}", flush=True)
            if result.exit_code:
                print(*(f"  {line}" for line in result.output.splitlines()[-4:]), sep="\n", file=sys.stderr)
            results[tool.name].append(result)
    _print_results("broken", results)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.bench.actions", description=__doc__)
    modes = "; ".join(f"{mode}: {text}" for mode, text in MODES.items())
    parser.add_argument("mode", nargs="?", choices=MODES, default="lab", help=modes)
    parser.add_argument("--jobs", nargs="+", choices=JOBS, help="other jobs for the modes lab and hosts")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--against", metavar="COMMIT", help="also a commit, or the folder of another checkout")
    parser.add_argument("--ansible-playbook", metavar="PROGRAM", default="ansible-playbook", help="default: from PATH")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.jobs and options.mode == "broken":
        parser.error("the mode broken has only one job; leave out --jobs")
    if options.mode == "lab" and "patch-night" in (options.jobs or ()):
        parser.error("the job patch-night needs the mode hosts")
    guard_this_run()
    ansible = Ansible(options.ansible_playbook)
    checkouts = prepare_checkouts(options.against)
    tools = [*(Console(name, checkout) for name, checkout in checkouts.items()), ansible]
    if options.mode == "broken":
        compare_harm(tools, options.rounds)
        return
    open_site, jobs = (open_lab, LAB_JOBS) if options.mode == "lab" else (open_booted_site, HOST_JOBS)
    with open_site() as site:
        for job in options.jobs or jobs:
            compare_times(site, job, tools, options.rounds)


def _print_results(job: str, results: Mapping[str, Sequence[Measurement]]) -> None:
    for name, measurements in results.items():
        print(f"{job:<16} {name:<10} {summarize(measurements)}")


if __name__ == "__main__":
    main()
