"""The longest pause of majority writes in a step-down, with and without prepared sync sources, in turn. Needs root."""

import argparse
import asyncio
import os
import random
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from pymongo import AsyncMongoClient

from plugins.mongodb.handover import Follower, prepare_sync_sources
from plugins.mongodb.kept_client import CommandSender
from tests.bench.network import enter_own_network
from tests.bench.step_down.clients import Write, find_longest_pause_s, run_import, write_at_random_times
from tests.bench.step_down.network import delay_members
from tests.guard import guard_this_run
from tests.plugins.support.mongod_set import HOST, Client, mongod_set

BARE = "bare"
PREPARED = "prepared"
LONG_PAUSE_S = 0.5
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

    def __init__(self, senders: Mapping[str, CommandSender], client: Client, writes: Sequence[Write]) -> None:
        """`senders` has the members by their addresses, in the order of the configuration."""
        self._senders = senders
        self._client = client
        self._writes = writes

    async def measure(self, way: str) -> Measurement:
        """Its period includes the preparation, because that can pause writes too."""
        self._client.shop.command("insert", "orders", documents=[{}], writeConcern={"w": len(self._senders)})
        await asyncio.sleep(random.random())  # out of step with the heartbeats
        primary = self._client.admin.command("hello")["me"]
        send = self._senders[primary]
        started_s = time.monotonic()
        if way == PREPARED:
            await prepare_sync_sources(send, self._list_followers(primary))
        await send({"replSetStepDown": 60, "secondaryCatchUpPeriodSecs": 10})
        command_s = time.monotonic() - started_s
        self._client.shop.orders.insert_one({})  # it is retried, and the pause is over after it
        await send({"replSetFreeze": 0})
        await asyncio.sleep(SETTLE_S)
        writes = [write for write in self._writes if write.ended_s >= started_s]
        return Measurement(find_longest_pause_s(writes), command_s, sum(not write.has_succeeded for write in writes))

    def _list_followers(self, primary: str) -> list[Follower]:
        """As in a plan: the likely successor replicates from the Primary, and the others from that successor."""
        successor, *others = (address for address in self._senders if address != primary)
        sources = {successor: primary} | dict.fromkeys(others, successor)
        return [Follower(address, source, self._senders[address]) for address, source in sources.items()]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.bench.step_down", description=__doc__)
    parser.add_argument("--count", type=int, default=100, help="step-downs for each way and variant")
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=["light"])
    options = parser.parse_args()
    enter_own_network()
    guard_this_run()
    for name in options.variants:
        _print_results(name, asyncio.run(_measure_variant(VARIANTS[name], options.count)))


async def _measure_variant(variant: Variant, count: int) -> dict[str, list[Measurement]]:
    """The order is random in each round, because a step-down depends on the sync sources that the last one has left."""
    results: defaultdict[str, list[Measurement]] = defaultdict(list)
    async with AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        host = stack.enter_context(delay_members(variant.round_trip_s)) if variant.round_trip_s else HOST
        members = stack.enter_context(mongod_set(folder, members=variant.members, known_as=host))
        uri = members.uri().replace(HOST, host)
        senders = {}
        for port in members.ports:
            member = await stack.enter_async_context(AsyncMongoClient(host, port, directConnection=True))
            senders[f"{host}:{port}"] = member.admin.command
        client = stack.enter_context(Client(uri, w="majority"))
        if variant.has_import:
            stack.enter_context(run_import(uri))
        benchmark = Benchmark(senders, client, stack.enter_context(write_at_random_times(uri)))
        await asyncio.sleep(WARM_UP_S)
        for _ in range(count):
            for way in random.sample((BARE, PREPARED), 2):
                result = await benchmark.measure(way)
                results[way].append(result)
                print(f"  {way}: pause {result.pause_s:.3f} s, load {os.getloadavg()[0]:.1f}", file=sys.stderr)
    return results


def _print_results(variant: str, results: Mapping[str, Sequence[Measurement]]) -> None:
    for way, measured in sorted(results.items()):
        pauses_s = [result.pause_s for result in measured]
        figures = (
            f"{sum(pause_s >= LONG_PAUSE_S for pause_s in pauses_s)} of {len(measured)} pauses from {LONG_PAUSE_S} s",
            f"median {median(pauses_s):.3f} s",
            f"worst {max(pauses_s):.3f} s",
            f"commands {median(result.command_s for result in measured):.1f} s",
            f"{sum(result.failed_writes for result in measured)} failed writes",
        )
        print(f"{variant:<8} {way:<9}", *figures, sep="   ", flush=True)


if __name__ == "__main__":
    main()
