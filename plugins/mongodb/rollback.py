"""Finds the summary of a rollback in the lines of mongod's log."""

import json
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime

from console.api import MALFORMED, Rollback

SUMMARY = '"id":21612,'


def logged_rollback(lines: Sequence[str]) -> Rollback | None:
    """The latest rollback in these lines, if any."""
    for line in reversed(lines):
        if SUMMARY in line:
            with suppress(*MALFORMED):
                return _parse(line)
    return None


def _parse(line: str) -> Rollback:
    record = json.loads(line)
    summary = record["attr"]
    return Rollback(
        at=datetime.fromisoformat(record["t"]["$date"]).astimezone(UTC),
        writes=sum(map(int, summary["rollbackCommandCounts"].values())),
        collections=tuple(map(str, summary["affectedNamespaces"])),
        directory=str(summary.get("rollbackDataFileDirectory", "")),
    )
