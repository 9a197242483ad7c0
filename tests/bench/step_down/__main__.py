"""The longest pause of majority writes in a step-down: the bare command and this checkout, in turn. Needs root."""

import argparse
import os
import random
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from tests.bench.actions.checkouts import prepare_checkouts, run_python
from tests.bench.network import enter_own_network
from tests.bench.step_down.clients import Write, find_longest_pause_s, run_import, write_at_random_times
from tests.bench.step_down.network import delay_members
from tests.guard import guard_this_run
from tests.plugins.support.mongod_set import HOST, Client, MongodSet, mongod_set

BARE = "bare"
MAX_ADDED_MEDIAN_S = 0.05
MAX_SHARE_OF_WORST = 0.5
WARM_UP_S = 5.0
SETTLE_S = 2.5
"""A member without a sync source looks for one each second, and learns of the others with a heartbeat each 2 s."""


@dataclass(frozen=True)
class Variant:
    members: int = 3
    has_import: bool = False
    round_trip_s: float = 0.0


VARIANTS = {
    "light": Variant(),
    "heavy": Variant(has_import=True),
    "five": Variant(members=5),
    "distant": Variant(round_trip_s=0.02),
}


@dataclass(frozen=True)
class Measurement:
    pause_s: float
    command_s: float
    failed_writes: int


class Benchmark:
    """Step-downs of one replica set, while clients write to it."""

    def __init__(self, members: MongodSet, client: Client, writes: Sequence[Write], file: Path) -> None:
        self._members = members
        self._client = client
        self._writes = writes
        self._file = file

    def measure(self, way: str, checkout: Path | None) -> Measurement:
        """Its period includes the whole command, because a preparation can pause writes too."""
        self._wait_for_all_members()
        time.sleep(random.random())  # out of step with the heartbeats
        port = int(self._client.admin.command("hello")["me"].rpartition(":")[2])
        with self._members.client(port) as primary:
            primary.admin.command("ping")
            started_s = time.monotonic()
            if checkout is None:
                primary.admin.command("replSetStepDown", 60, secondaryCatchUpPeriodSecs=10)
            else:
                console = ["-m", "console", f"--cluster={self._file}", f"--state-dir={self._file.with_name(way)}"]
                run_python(
                    [*console, "run", "step-down", "--again", "--reason=a benchmark", "--confirm=bench"], checkout
                )
            command_s = time.monotonic() - started_s
            primary.admin.command("replSetFreeze", 0)
        self._client.shop.orders.insert_one({})  # it is retried, and the pause is over after it
        self._client.watchkeeper.bars.delete_many({})
        time.sleep(SETTLE_S)
        writes = [write for write in self._writes if write.ended_s >= started_s]
        return Measurement(find_longest_pause_s(writes), command_s, sum(not write.has_succeeded for write in writes))

    def _wait_for_all_members(self) -> None:
        self._client.shop.command("insert", "orders", documents=[{}], writeConcern={"w": len(self._members.ports)})


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.bench.step_down", description=__doc__)
    parser.add_argument("--against", metavar="COMMIT", help="a commit, or the folder of another checkout")
    parser.add_argument("--count", type=int, default=20, help="step-downs for each way and variant")
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=list(VARIANTS))
    options = parser.parse_args()
    enter_own_network()
    guard_this_run()
    checkouts = prepare_checkouts(options.against)
    for name in options.variants:
        _print_results(name, _measure_variant(VARIANTS[name], checkouts, options.count))


def _measure_variant(variant: Variant, checkouts: Mapping[str, Path], count: int) -> dict[str, list[Measurement]]:
    """The order is random in each round, because a step-down depends on the sync sources that the last one has left."""
    results: defaultdict[str, list[Measurement]] = defaultdict(list)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        host = stack.enter_context(delay_members(variant.round_trip_s)) if variant.round_trip_s else HOST
        members = stack.enter_context(mongod_set(folder, members=variant.members, known_as=host))
        uri = members.uri().replace(HOST, host)
        file = _write_cluster_file(folder, uri, host, members.ports)
        client = stack.enter_context(Client(uri, w="majority"))
        if variant.has_import:
            stack.enter_context(run_import(uri))
        benchmark = Benchmark(members, client, stack.enter_context(write_at_random_times(uri)), file)
        time.sleep(WARM_UP_S)
        ways = [BARE, *checkouts]
        for _ in range(count):
            for way in random.sample(ways, len(ways)):
                result = benchmark.measure(way, checkouts.get(way))
                results[way].append(result)
                figures = f"pause {result.pause_s:.3f} s, command {result.command_s:.1f} s"
                print(f"  {way}: {figures}, load {os.getloadavg()[0]:.1f}", file=sys.stderr)
    return {way: results[way] for way in ways}


def _write_cluster_file(folder: Path, uri: str, host: str, ports: Sequence[int]) -> Path:
    nodes = (
        f'[[nodes]]\nname = "db{number}"\naddress = "{host}"\nport = {port}\nroles = ["member"]\n'
        for number, port in enumerate(ports, 1)
    )
    file = folder / "cluster.toml"
    file.write_text(f'name = "bench"\n[replica_set]\nplugin = "mongodb"\nuri = "{uri}"\n{"".join(nodes)}')
    return file


def _print_results(variant: str, results: Mapping[str, Sequence[Measurement]]) -> None:
    pauses = {way: [result.pause_s for result in measured] for way, measured in results.items()}
    for way, measured in results.items():
        command_s = median(result.command_s for result in measured)
        failed = sum(result.failed_writes for result in measured)
        figures = f"median {median(pauses[way]):.3f} s   worst {max(pauses[way]):.3f} s   command {command_s:.1f} s"
        print(f"{variant:<8} {way:<6} {figures}   {failed} failed writes")
    added_s = median(pauses["this"]) - median(pauses[BARE])
    share = max(pauses["this"]) / max(pauses[BARE])
    result = "met" if added_s <= MAX_ADDED_MEDIAN_S and share <= MAX_SHARE_OF_WORST else "missed"
    comparison = f"median {added_s:+.3f} s, worst {share:.0%} of the bare command's"
    print(f"{variant:<8} targets {result}: {comparison}   (load {os.getloadavg()[1]:.1f})", flush=True)


if __name__ == "__main__":
    main()
