"""Every state that an open console on the bastion shows."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from tests.live.hosts.site.operators import Operator

WAIT_TIMEOUT_S = 60.0


class State(NamedTuple):
    verdict: str
    findings: dict[str, str]
    """The message of each code."""
    down: list[str]
    unknown: list[str]
    is_service_failing: bool

    @classmethod
    def from_status(cls, status: dict[str, Any]) -> State:
        parts = [*status["app_servers"], *status["balancers"], *status["replica_set"]["members"]]
        return cls(
            status["verdict"],
            {finding["code"]: finding["says"] for finding in status["findings"]},
            [part["name"] for part in (*parts, *status["nodes"]) if part["health"] == "down"],
            [part["name"] for part in parts if part["health"] == "unknown"],
            any(answer["result"] in ("no", "partly") for answer in status["service"].values()),
        )


class Follower:
    def __init__(self) -> None:
        self.states: list[State] = []

    async def read(self, output: asyncio.StreamReader) -> None:
        async for line in output:
            if [state := State.from_status(json.loads(line))] != self.states[-1:]:
                self.states.append(state)

    async def wait_for(self, condition: Callable[[State], bool]) -> None:
        for _ in range(int(WAIT_TIMEOUT_S / 0.1)):
            if self.states and condition(self.states[-1]):
                return
            await asyncio.sleep(0.1)
        raise AssertionError(f"the expected state did not appear; the last one is {self.states[-1:]}")


@asynccontextmanager
async def follow_status(operator: Operator) -> AsyncIterator[Follower]:
    """Run `status --watch`; the block begins when it shows a healthy site."""
    process, follower = await operator.start("status", "--watch", "--json"), Follower()
    reading = asyncio.create_task(follower.read(process.stdout))
    try:
        await follower.wait_for(lambda state: state.verdict == "HEALTHY")
        yield follower
        assert not reading.done(), "the console has ended"
    finally:
        reading.cancel()
        await asyncio.wait([reading])
        if process.returncode is None:
            await operator.kill(process)
