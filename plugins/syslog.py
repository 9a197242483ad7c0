"""A copy of the journal in syslog, on this machine or on another one over UDP or TCP."""

import asyncio
import json
import re
import socket
from collections.abc import Sequence
from logging.handlers import SysLogHandler
from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

import msgspec

from console.api import Context, CopiedRecord, NotKept
from plugins._shared.text import rfc3339

PORT = 514
MESSAGE_BYTES = {"unix": 60_000, "udp": 1400, "tcp": 8000}
"""The longest message by transport: one packet for UDP, and less than the 8 KiB that rsyslog accepts for TCP."""
LEAST_BYTES = 480
"""What every receiver accepts (RFC 5424, 6.1)."""
ESSENTIAL = (
    "event.kind",
    "event.action",
    "target.name",
    "event.outcome",
    "user.name",
    "user.sudo",
    "web.login",
    "source.ip",
    "host.name",
    "step.no",
    "event.reason",
    "plan.id",
    "plan.hash",
)
"""The fields of a long record that are sent first: action, target, result and operator."""
SHORTER = (200, 40)
"""Length in characters to which a long essential text is cut."""


class Syslog:
    """One line per record: its place in the hash chain, then its body."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """One `[[journal]]` table."""

        address: str = "unix:///dev/log"
        """`unix:///dev/log`, `udp://host:514` or `tcp://host:514`; with UDP, lost messages are not noticed."""
        facility: str = "auth"
        framing: Literal["newline", "octets"] = "newline"
        """How messages are separated over TCP (RFC 6587): use `octets` for the `syslog()` source of syslog-ng."""
        most_bytes: int = 0
        """The longest message that the receiver accepts; 0: 1400 bytes for UDP, 8000 for TCP, 60000 for a socket."""
        deadline_s: float = 3.0

        def __post_init__(self) -> None:
            if self.most_bytes and self.most_bytes < LEAST_BYTES:
                raise ValueError(f"most_bytes: expected at least {LEAST_BYTES}")
            if _kind(self.address) not in MESSAGE_BYTES:
                raise ValueError(f"address {self.address!r}: expected unix:///path, udp://host:port or tcp://host:port")
            if self.facility not in SysLogHandler.facility_names:
                names = ", ".join(sorted(SysLogHandler.facility_names))
                raise ValueError(f"facility {self.facility!r}: expected one of {names}")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        try:
            await asyncio.to_thread(self._send, records)
        except (OSError, ValueError) as error:  # ValueError: an invalid host name or port
            why = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise NotKept(f"cannot send to {self._settings.address}: {why}") from None

    async def close(self) -> None:
        """Nothing to close."""

    def _send(self, records: Sequence[CopiedRecord]) -> None:
        settings, kind = self._settings, _kind(self._settings.address)
        most_bytes = settings.most_bytes or MESSAGE_BYTES[kind]
        with _connected(settings.address, settings.deadline_s) as log:
            for record in records:
                sent = message(record, _header(record, kind, settings.facility), most_bytes)
                if kind != "tcp":
                    log.send(sent)
                elif settings.framing == "octets":
                    log.sendall(b"%d %s" % (len(sent), sent))
                else:
                    log.sendall(sent + b"\n")


def message(record: CopiedRecord, header: str, most_bytes: int) -> bytes:
    """One line with the record's place in the hash chain and its body, which is shortened if too long."""
    head = _bytes(f"{header}journal {record.journal_id} seq {record.seq} hash {record.hash} {record.kind} ")
    room = most_bytes - len(head)
    body = _bytes(record.body)
    return (head + (body if len(body) <= room else _shortened(body, room))).replace(b"\n", b" ")


def _shortened(body: bytes, room: int) -> bytes:
    """A JSON object within the size limit: the essential fields, then the shortest others, and the full length."""
    kept: dict[str, object] = {"shortened": f"{len(body)} bytes; the journal has the whole record"}
    try:
        fields = dict(json.loads(body))
    except (ValueError, TypeError):  # not in the format of the journal
        fields = {}
    others = sorted(fields.keys() - {*ESSENTIAL}, key=lambda name: len(_json(fields[name])))
    for name in (*(name for name in ESSENTIAL if name in fields), *others):
        value = fields[name]
        cuts = [f"{value[:limit]}…" for limit in SHORTER] if isinstance(value, str) and name in ESSENTIAL else []
        fitting = (one for one in (value, *cuts) if len(_json({**kept, name: one})) <= room)
        if (found := next(fitting, None)) is not None:
            kept[name] = found
    text = _json(kept)
    return text if len(text) <= room else b""


def _json(value: object) -> bytes:
    return _bytes(json.dumps(value, ensure_ascii=False, separators=(",", ":")))


def _bytes(text: str) -> bytes:
    return text.encode("utf-8", "replace")


def _header(record: CopiedRecord, kind: str, facility: str) -> str:
    """As syslog(3) writes it for a local socket, and otherwise as RFC 5424 does."""
    priority = _priority(facility)
    if kind == "unix":
        return f"<{priority}>watchkeeper: "
    host = re.sub(r"[^!-~]", "?", socket.gethostname())[:255] or "-"
    return f"<{priority}>1 {rfc3339(record.at)} {host} watchkeeper - - - "


def _connected(address: str, deadline_s: float) -> socket.socket:
    kind, place = _kind(address), urlsplit(address)
    if kind == "tcp":
        return socket.create_connection((place.hostname or "", place.port or PORT), timeout=deadline_s)
    where: Any = place.path
    family = socket.AF_UNIX
    if kind == "udp":
        family, _, _, _, where = socket.getaddrinfo(place.hostname, place.port or PORT, type=socket.SOCK_DGRAM)[0]
    log = socket.socket(family, socket.SOCK_DGRAM)
    try:
        log.settimeout(deadline_s)
        log.connect(where)
    except OSError:
        log.close()
        raise
    return log


def _priority(facility: str) -> int:
    return SysLogHandler.facility_names[facility] << 3 | SysLogHandler.LOG_INFO


def _kind(address: str) -> str:
    """The transport of an address; empty if it has no host or path."""
    place = urlsplit(address)
    there = place.path.startswith("/") and Path(place.path).name if place.scheme == "unix" else place.hostname
    return place.scheme if there else ""


PROVIDES = {"journal": Syslog}
