"""Journals with interrupted runs."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from console.base.values.outcome import Outcome
from console.change.journal import Journal, Record
from console.change.operations.pools.persist_option import TEMPORARY
from console.cluster.snapshot import Admin
from tests.change.engine.runs import YES, finished
from tests.change.memory_session import memory_session
from tests.memory import World


@dataclass(frozen=True)
class Whole:
    """A run that came to its end, and what it sent."""

    world: str
    records: list[Record]
    commands: list[str]


async def whole(state_dir: Path, action: str, target: str) -> Whole:
    async with memory_session(state_dir) as (session, world):
        options = TEMPORARY if action == "maint" else {}  # `tell` writes no configuration
        run = session.start(session.make_plan(action, target, options), YES)
        assert await finished(run) is Outcome.DONE
        assert session.journal
        return Whole(session.cluster, list(session.journal.read_records()), list(world.command_log))


def written(state_dir: Path, cluster: str, records: list[Record]) -> None:
    """A journal that holds these records and no more."""
    journal = Journal.open(state_dir, cluster)
    for record in records:
        names = ("action", "target", "step", "outcome", "reason", "plan_hash", "detail")
        fields: dict[str, Any] = {name: getattr(record, name) for name in names}
        journal.append_blocking(record.kind, run=record.run_id, **fields)
    journal.close()


def sent(records: list[Record], *, newest_applied: bool) -> list[str]:
    """What had gone out by then; whether the newest, whose answer is not there, had its effect, nobody wrote down."""
    intents = [record for record in records if record.kind == "step.intent"]
    if records[-1].kind == "step.intent" and not newest_applied:
        intents.pop()
    return [line for intent in intents for line in str(intent.detail["command"]).splitlines()]


def tell(world: World, command: str) -> None:
    """Carry out a command of a balancer or of a service, as it stands in the journal."""
    balancer, _, words = command.partition(": ")
    if words.startswith("systemctl"):
        return turn(world, *words.split()[1:])
    _, _, place, _, admin = words.split()
    backend, server = place.split("/")
    world.balancers[balancer].admin_states[backend, server] = Admin(admin)


def turn(world: World, verb: str, name: str) -> None:
    (world.stopped_nodes.add if verb == "stop" else world.stopped_nodes.discard)(name)
    (world.kill if verb == "stop" else world.revive)(name)
