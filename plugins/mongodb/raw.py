"""The raw answers of one member, formatted for reading."""

import time
from collections.abc import Callable, Mapping
from typing import Any

from bson.json_util import RELAXED_JSON_OPTIONS, dumps
from pymongo.errors import PyMongoError

from console.api import RawDocument

from .client import Client
from .errors import CALL_ERRORS, command_problem, connection_problem, is_connection_problem

PARTS = (
    *("host", "version", "process", "pid", "uptime", "localTime", "asserts", "connections", "electionMetrics"),
    *("flowControl", "mem", "network", "opcounters", "opcountersRepl", "oplogTruncation", "repl", "storageEngine"),
)
"""The parts of serverStatus that operators need; the whole has some thousand lines."""
CACHE = (
    *("maximum bytes configured", "bytes currently in the cache", "tracked dirty bytes in the cache"),
    *("pages read into cache", "pages written from cache", "pages evicted by application threads"),
)
COMMANDS: Mapping[str, Callable[[Mapping[str, Any]], Mapping[str, Any]]] = {
    "replSetGetStatus": lambda answer: answer,
    "replSetGetConfig": lambda answer: answer,
    "serverStatus": lambda answer: _parts(answer),
}
ARBITER = "an arbiter has no users: only the answer to hello is available"


async def documents(
    address: str, client: Callable[[bool], Client], user: str, deadline_s: float
) -> tuple[RawDocument, ...]:
    """The answer to hello without a login, then the others with the monitoring user's login."""
    found, hello = await _asked(client(False), address, {"hello": lambda answer: answer}, "", deadline_s)
    if hello is None:
        return tuple(found)
    if hello.get("arbiterOnly"):
        return (*found, RawDocument(title=f"replSetGetStatus on {address}", problem=ARBITER))
    more, _ = await _asked(client(True), address, COMMANDS, user, deadline_s)
    return (*found, *more)


async def _asked(
    client: Client,
    address: str,
    commands: Mapping[str, Callable[[Mapping[str, Any]], Mapping[str, Any]]],
    user: str,
    deadline_s: float,
) -> tuple[list[RawDocument], Mapping[str, Any] | None]:
    """The documents and the last answer; stops after the first connection error."""
    found: list[RawDocument] = []
    answer: Mapping[str, Any] | None = None
    try:
        for command, part in commands.items():
            title, began_s = f"{command} on {address}", time.monotonic()
            try:
                answer = await client.admin.command(command)
            except CALL_ERRORS as error:
                if is_connection_problem(error) or not isinstance(error, PyMongoError):
                    problem = connection_problem(error, deadline_s)[1]
                    return [*found, RawDocument(title=title, problem=problem)], None
                found.append(RawDocument(title=title, problem=command_problem(error, user)))
                continue
            took_ms = 1000 * (time.monotonic() - began_s)
            found.append(RawDocument(title=f"{title}  in {took_ms:.0f} ms", text=_text(part(answer))))
        return found, answer
    finally:
        await client.close()


def _text(answer: Mapping[str, Any]) -> str:
    """The answer without $clusterTime, which is signed with a key shared by the members."""
    shown = {name: value for name, value in answer.items() if name != "$clusterTime"}
    return dumps(shown, indent=2, json_options=RELAXED_JSON_OPTIONS)


def _parts(status: Mapping[str, Any]) -> Mapping[str, Any]:
    parts = {name: status[name] for name in PARTS if name in status}
    engine = status.get("wiredTiger", {})
    cache = engine.get("cache", {})
    shown: dict[str, Any] = {"cache": {name: cache[name] for name in CACHE if name in cache}}
    tickets = status.get("queues", {}).get("execution")
    if tickets:  # since 7.0; the only place in 8.0
        parts["queues"] = {"execution": tickets}
    elif "concurrentTransactions" in engine:
        shown["concurrentTransactions"] = engine["concurrentTransactions"]
    return parts | {"wiredTiger": shown} if engine else parts
