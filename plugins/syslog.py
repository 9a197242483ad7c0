"""A copy of the journal in syslog, on this machine or on another one over UDP or TCP."""

import asyncio
import json
import re
import socket
from codecs import BOM_UTF8
from collections.abc import Sequence
from logging.handlers import SysLogHandler
from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

import msgspec

from console.api import Context, CopiedRecord, NotKept
from plugins._shared.closing import CLOSED_REASON
from plugins._shared.text import format_rfc3339

DEFAULT_PORT = 514
RFC_5424_PATTERN = re.compile(r"<\d+>1 ")
"""The header of RFC 5424, after which a text in UTF-8 must start with a byte order mark (section 6.4)."""
MAX_MESSAGE_BYTES = {"unix": 60_000, "udp": 1400, "tcp": 8000}
"""The longest message by transport: one packet for UDP, and less than the 8 KiB that rsyslog accepts for TCP."""
MIN_MESSAGE_LIMIT_BYTES = 480
"""What every receiver accepts (RFC 5424, 6.1)."""
ESSENTIAL_FIELDS = (
    "event.kind",
    "event.action",
    "target.name",
    "event.outcome",
    "user.name",
    "user.sudo",
    "user.stated",
    "web.login",
    "source.ip",
    "host.name",
    "step.no",
    "event.reason",
    "plan.id",
    "plan.hash",
)
"""The fields of a long record that are sent first: action, target, result and operator."""
TRUNCATION_LENGTHS = (200, 40)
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
            if self.most_bytes and self.most_bytes < MIN_MESSAGE_LIMIT_BYTES:
                raise ValueError(f"most_bytes: expected at least {MIN_MESSAGE_LIMIT_BYTES}")
            if _parse_transport(self.address) not in MAX_MESSAGE_BYTES:
                raise ValueError(f"address {self.address!r}: expected unix:///path, udp://host:port or tcp://host:port")
            if self.facility not in SysLogHandler.facility_names:
                names = ", ".join(sorted(SysLogHandler.facility_names))
                raise ValueError(f"facility {self.facility!r}: expected one of {names}")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._is_closed = False

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        if self._is_closed:
            raise NotKept(CLOSED_REASON)
        try:
            await asyncio.to_thread(self._send, records)
        except (OSError, ValueError) as error:  # ValueError: an invalid host name or port
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise NotKept(f"cannot send to {self._settings.address}: {reason}") from None

    async def close(self) -> None:
        self._is_closed = True

    def _send(self, records: Sequence[CopiedRecord]) -> None:
        settings = self._settings
        transport = _parse_transport(self._settings.address)
        max_bytes = settings.most_bytes or MAX_MESSAGE_BYTES[transport]
        with _connect(settings.address, settings.deadline_s) as sock:
            for record in records:
                message = format_message(record, _format_header(record, transport, settings.facility), max_bytes)
                if transport != "tcp":
                    sock.send(message)
                elif settings.framing == "octets":
                    sock.sendall(b"%d %s" % (len(message), message))
                else:
                    sock.sendall(message + b"\n")


def format_message(record: CopiedRecord, header: str, max_bytes: int) -> bytes:
    """One line with the record's place in the hash chain and its body, which is shortened if too long."""
    head = _encode(f"journal {record.journal_id} seq {record.seq} hash {record.hash} {record.kind} ")
    mark = BOM_UTF8 if RFC_5424_PATTERN.match(header) else b""
    free_bytes = max_bytes - len(header) - len(mark) - len(head)
    body = _encode(record.body)
    text = (head + (body if len(body) <= free_bytes else _shorten(body, free_bytes))).replace(b"\n", b" ")
    return _encode(header) + (text if text.isascii() else mark + text)


def _shorten(body: bytes, free_bytes: int) -> bytes:
    """A JSON object within the size limit: the essential fields, then the shortest others, and the full length."""
    kept: dict[str, object] = {"shortened": f"{len(body)} bytes; the journal has the whole record"}
    try:
        fields = dict(json.loads(body))
    except ValueError, TypeError:  # not in the format of the journal
        fields = {}
    others = sorted(fields.keys() - {*ESSENTIAL_FIELDS}, key=lambda name: len(_encode_json(fields[name])))
    for name in (*(name for name in ESSENTIAL_FIELDS if name in fields), *others):
        value = fields[name]
        can_cut = isinstance(value, str) and name in ESSENTIAL_FIELDS
        cuts = [f"{value[:limit]}…" for limit in TRUNCATION_LENGTHS] if can_cut else []
        fitting = (variant for variant in (value, *cuts) if len(_encode_json({**kept, name: variant})) <= free_bytes)
        if (best := next(fitting, None)) is not None:
            kept[name] = best
    text = _encode_json(kept)
    return text if len(text) <= free_bytes else b""


def _encode_json(value: object) -> bytes:
    return _encode(json.dumps(value, ensure_ascii=False, separators=(",", ":")))


def _encode(text: str) -> bytes:
    return text.encode("utf-8", "replace")


def _format_header(record: CopiedRecord, transport: str, facility: str) -> str:
    """Return the header of a message: that of syslog(3) for a local socket, and otherwise that of RFC 5424."""
    priority = SysLogHandler.facility_names[facility] << 3 | SysLogHandler.LOG_INFO
    if transport == "unix":
        return f"<{priority}>watchkeeper: "
    host = re.sub(r"[^!-~]", "?", socket.gethostname())[:255] or "-"
    return f"<{priority}>1 {format_rfc3339(record.at)} {host} watchkeeper - - - "


def _connect(address: str, deadline_s: float) -> socket.socket:
    transport = _parse_transport(address)
    url = urlsplit(address)
    if transport == "tcp":
        return socket.create_connection((url.hostname or "", url.port or DEFAULT_PORT), timeout=deadline_s)
    target: Any = url.path
    family = socket.AF_UNIX
    if transport == "udp":
        family, _, _, _, target = socket.getaddrinfo(url.hostname, url.port or DEFAULT_PORT, type=socket.SOCK_DGRAM)[0]
    sock = socket.socket(family, socket.SOCK_DGRAM)
    try:
        sock.settimeout(deadline_s)
        sock.connect(target)
    except OSError:
        sock.close()
        raise
    return sock


def _parse_transport(address: str) -> str:
    """The transport of an address; empty if it has no host or path."""
    url = urlsplit(address)
    target = url.path.startswith("/") and Path(url.path).name if url.scheme == "unix" else url.hostname
    return url.scheme if target else ""


PROVIDES = {"journal": Syslog}
