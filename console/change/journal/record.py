"""Journal records: fields, hash chain, and the identity of the writer."""

import hashlib
import json
import os
import pwd
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache, cached_property
from pathlib import Path
from typing import Any

from msgspec import field

import console
from console.base.system.browser import get_browser_login
from console.base.system.error import OperatorError
from console.base.system.process import RECORD_ORIGIN_KEY, identify_process
from console.base.values.immutable import Immutable
from console.base.values.text import clean
from console.change.journal.body import to_json_value
from console.change.journal.events import KIND_KEY, JournalEvent, RunbookJournalEvent, decode_event
from console.cluster.snapshot.activity import Effect, read_effect

SCHEMA_VERSION = 1
GENESIS_HASH = bytes(32)
MAX_USER_NAME_LENGTH = 40


class JournalError(OperatorError):
    """The journal cannot be used; the message gives the reason and the fix."""


class Record(Immutable, kw_only=True, dict=True):
    """One record, as read from the journal."""

    seq: int
    at: datetime
    kind: str
    run_id: str | None = field(default=None, name="run")
    action: str | None = None
    target: str | None = None
    step: int | None = None
    outcome: str | None = None
    reason: str | None = None
    plan_hash: str | None = None
    user: str = field(name="who", default="")
    detail: Mapping[str, Any] = field(default_factory=dict)
    """The detail as it is stored; `event` has the same as typed fields."""
    hash: str = ""
    body: Mapping[str, Any] = field(default_factory=dict)
    corruption_reason: str = field(name="corrupt", default="")
    """Why it is corrupt; empty if its content matches its hash."""

    @cached_property
    def event(self) -> JournalEvent:
        return decode_event(self.kind, self.detail)

    @property
    def texts(self) -> list[str]:
        """What a line about it shows."""
        return [text for text in self.event.texts if text]

    @property
    def run_or_runbook_id(self) -> str:
        """The id of its run or runbook; empty for a record outside a run, and for a corrupt one."""
        if self.corruption_reason:
            return ""
        return self.event.runbook_id if isinstance(self.event, RunbookJournalEvent) else self.run_id or ""

    @property
    def cluster(self) -> str:
        return str(self.body.get("cluster", ""))

    def may_belong_to(self, cluster: str) -> bool:
        """Whether the record is about this cluster. One that cannot be read may belong to any."""
        return bool(self.body.get("cluster", cluster) == cluster)

    @property
    def journal_id(self) -> str:
        return str(self.body.get("journal_id", ""))

    @property
    def operator(self) -> str:
        """The user, with the login behind `sudo` or the web page: `root (ann)`."""
        return _format_operator(self.user, self.writer_fields)

    @property
    def writer_fields(self) -> Mapping[str, Any]:
        """The fields on user and host; of a copied record, those of its origin."""
        return _get_writer(self.body)

    @property
    def original_hash(self) -> str:
        """The hash in the journal that first had the record, which is the same for all of its copies."""
        return str(self.writer_fields.get("hash", self.hash))

    @property
    def effect(self) -> Effect:
        """What its action does to its target."""
        return read_effect(self.body.get("event.effect"), self.action)


def identify_operator() -> str:
    """The operator of this console, as in `Record.operator`."""
    return _format_operator(str(identify_writer()["user.name"]), identify_writer())


def format_user_at_host() -> str:
    """The user and host of this console: `ann@bastion1`, or `ops@bastion1 (stated: Ann)`."""
    writer = identify_writer()
    return f"{writer['user.name']}@{writer['host.name']}{_format_stated_name(writer)}"


def _format_operator(user: str, body: Mapping[str, Any]) -> str:
    login = body.get("web.login") or body.get("user.sudo")
    account = f"{user} ({login})" if login and login != user else user
    return account + _format_stated_name(body)


def _format_stated_name(body: Mapping[str, Any]) -> str:
    return f" (stated: {name})" if (name := body.get("user.stated")) else ""


def hash_record(prev: bytes, body: bytes) -> bytes:
    return hashlib.sha256(b"\0" + prev + body).digest()


def decode_record(seq: int, prev: bytes, body: bytes, digest: bytes) -> Record:
    """Decode a row; problems are reported in `corruption_reason`."""
    corruption = "" if hash_record(prev, body) == digest else "its content does not match its hash"
    try:
        return make_record(seq, json.loads(body), digest.hex(), corruption)
    except ValueError, KeyError, TypeError, AttributeError, RecursionError, OverflowError:
        return Record(
            seq=seq, at=datetime.fromtimestamp(0, UTC), kind="?", corruption_reason=corruption or "not valid JSON"
        )


def make_fields(
    kind: str,
    detail: Mapping[str, Any] | None = None,
    *,
    run: str | None = None,
    action: str | None = None,
    effect: str | None = None,
    target: str | None = None,
    step: int | None = None,
    outcome: str | None = None,
    reason: str | None = None,
    plan_hash: str | None = None,
) -> dict[str, Any]:
    """The fields of a new record under their stored names; None is not stored."""
    return {
        KIND_KEY: kind,
        "plan.id": run,
        "event.action": action,
        "event.effect": effect,
        "target.name": target,
        "step.no": step,
        "event.outcome": outcome,
        "event.reason": reason,
        "plan.hash": plan_hash,
        "detail": detail,
    }


def make_record(seq: int, fields: Mapping[str, Any], digest: str, corruption: str = "") -> Record:
    """Return the record with these stored fields. Raises ValueError, KeyError or TypeError.

    A copied record has the time and the user of its origin.
    """
    writer = _get_writer(fields)
    at = datetime.fromisoformat(writer["@timestamp"]).astimezone(UTC)
    detail = fields.get("detail")
    step = fields.get("step.no")
    return Record(
        seq=seq,
        at=at,
        kind=str(fields.get(KIND_KEY, "?")),
        run_id=_read_text(fields, "plan.id"),
        action=_read_text(fields, "event.action"),
        target=_read_text(fields, "target.name"),
        step=step if isinstance(step, int) else None,
        outcome=_read_text(fields, "event.outcome"),
        reason=_read_text(fields, "event.reason"),
        plan_hash=_read_text(fields, "plan.hash"),
        user=str(writer.get("user.name", "")),
        detail=detail if isinstance(detail, dict) else {},
        hash=digest,
        body=fields,
        corruption_reason=corruption,
    )


def _get_writer(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    origin = fields.get(RECORD_ORIGIN_KEY)
    return origin if isinstance(origin, dict) else fields


def _read_text(fields: Mapping[str, Any], name: str) -> str | None:
    """A field as text, whatever its type."""
    value = fields.get(name)
    return None if value is None else str(value)


@cache
def identify_writer() -> Mapping[str, Any]:
    """Identity of the writer: the real user, also behind sudo and SSH, and the process."""
    fields: dict[str, Any] = {
        "user.name": _read_user_name(),
        "user.id": os.getuid(),
        **identify_process(),
        "software.version": console.__version__,
        "schema": SCHEMA_VERSION,
    }
    with suppress(OSError, ValueError):
        fields["user.loginuid"] = int(Path("/proc/self/loginuid").read_text("ascii"))
    if sudo := os.environ.get("SUDO_USER"):
        fields["user.sudo"] = sudo
    if connection := os.environ.get("SSH_CONNECTION", "").split():
        fields["source.ip"] = connection[0]
    if login := get_browser_login():
        fields["web.login"] = login
    elif name := os.environ.get("WATCHKEEPER_OPERATOR", "").strip():
        fields["user.stated"] = clean(name, MAX_USER_NAME_LENGTH)
    stored: dict[str, Any] = to_json_value(fields)
    return stored


def _read_user_name() -> str:
    """Name for the user id; LOGNAME could be set to anything."""
    try:
        return pwd.getpwuid(os.getuid()).pw_name
    except KeyError:
        return str(os.getuid())
