"""Parses and masks a log, as the console does."""

from datetime import UTC, datetime, tzinfo
from pathlib import Path

from console.cluster.evidence.log_entries import LogEntry
from console.cluster.evidence.masking import mask_entry
from plugins._logs.formats import parse_log

NOW = datetime(2026, 12, 28, 17, tzinfo=UTC)
CAPTURED = {path.stem: path.read_text("utf-8") for path in sorted(Path(__file__).with_name("captured").iterdir())}
"""The output of nginx 1.22, Apache 2.4, PHP 8.2, HAProxy 2.6, keepalived 2.2 and mongod 8.0. Secrets have `PLANTED`."""


def read(text: str, source: str = "app", zone: tzinfo = UTC, now: datetime = NOW) -> list[LogEntry]:
    return [mask_entry(entry) for entry in parse_log(text, source=source, zone=zone, now=now)]
