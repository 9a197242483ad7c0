"""The size of the oplog is read without the command `collStats`, for which mongod logs a warning."""

from typing import Any

from bson import Timestamp

from plugins.mongodb.measurements import read_oplog_window
from plugins.mongodb.scheduler import MeasurementResults


class LocalDatabase:
    """An oplog that covers 100 s, and is a quarter full."""

    def __init__(self, *, has_oplog: bool = True) -> None:
        self.has_oplog = has_oplog
        self.commands: list[str] = []

    def __getitem__(self, collection: str) -> LocalDatabase:
        return self

    async def find_one(self, *_: object, sort: list[tuple[str, int]]) -> dict[str, Timestamp] | None:
        oldest_or_newest = {"ts": Timestamp(100 if sort[0][1] == 1 else 200, 1)}
        return oldest_or_newest if self.has_oplog else None

    async def command(self, name: str, collection: str, **_: object) -> dict[str, object]:
        self.commands.append(name)
        return {"cursor": {"firstBatch": [{"size": 250, "maxSize": 1000}]}}


async def test_the_window_of_a_full_oplog_is_estimated_without_a_deprecated_command() -> None:
    client: Any = {"local": LocalDatabase()}
    results = MeasurementResults()
    await read_oplog_window(client, results)
    assert client["local"].commands == ["aggregate"]
    assert results.member.oplog_full_s == 400


async def test_a_member_without_an_oplog_is_not_asked_for_its_size() -> None:
    client: Any = {"local": LocalDatabase(has_oplog=False)}
    results = MeasurementResults()
    await read_oplog_window(client, results)
    assert (client["local"].commands, results.member.oplog_full_s) == ([], None)
