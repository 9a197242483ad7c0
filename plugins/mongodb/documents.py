"""Converts the answers of a mongod (hello, replSetGetStatus, the configuration) to observations."""

import json
from datetime import UTC, datetime
from typing import Any

from msgspec.structs import replace

from console import api

from .configuration import Document, lines
from .peers import peers, state_named
from .release import end_of_life

OUTSIDE = {
    api.MemberState.REMOVED: "REMOVED: not in the replica set configuration",
    api.MemberState.STARTUP: "STARTUP: no replica set configuration received yet",
}
"""Why a member that answers is not part of a replica set."""
SMALLEST_ENTRY_BYTES = 100


class Facts(api.Immutable, kw_only=True):
    """The newest answer of each kind from one member."""

    address: str
    hello: Document
    status: Document | None = None
    config: Document | None = None
    ping_ms: float | None = None
    version: str = ""
    measured: api.Member = api.Member(name="", address="")
    """The member with only the values from `measurements`."""
    replica_set: api.SetFacts = api.SetFacts()
    write_concern: api.WriteConcern | None = None
    operable: bool | None = None
    """Whether the operator's user may change the replica set."""
    configurable: bool = True
    """False if that user may not change the configuration."""
    access_control: bool | None = None
    awaits_config: bool = False
    """It has never had a configuration, as its error to replSetGetStatus shows."""


def member_view(facts: Facts) -> api.MemberView:
    """The observation of a member that answers."""
    status, config = facts.status or {}, facts.config or {}
    settings = config.get("settings", {})
    members = peers(status)
    return api.MemberView(
        address=facts.address,
        itself=_itself(facts, status, members),
        set_name=str(facts.hello.get("setName", "")),
        peers=members,
        config=lines(config),
        config_version=_whole(config.get("version")),
        heartbeat_s=settings.get("heartbeatIntervalMillis", 2000) / 1000,
        election_timeout_s=settings.get("electionTimeoutMillis", 10000) / 1000,
        operable=_operable(facts),
        configurable=facts.access_control is False or facts.configurable,
        access_control=facts.access_control,
        write_concern=_with_mode(facts.write_concern, settings),
        facts=replace(facts.replica_set, chaining=bool(settings.get("chainingAllowed", True)) if config else None),
        names=_names(facts, status, config),
    )


def unseen(address: str, health: api.Health, reason: str, before: Facts | None = None) -> api.MemberView:
    """The observation of a member that does not answer, with the reason and the names that it reported before."""
    status, config = (before.status or {}, before.config or {}) if before else ({}, {})
    own = _own_address(before, status) if before else address
    return api.MemberView(
        address=address,
        itself=api.Member(name="", address=own, health=health, reason=reason),
        names=_names(before, status, config) if before else (),
    )


def with_problem(view: api.MemberView, reason: str) -> api.MemberView:
    """The observation of a member that answers only hello: its state is known, its health is not."""
    return replace(view, itself=replace(view.itself, health=api.Health.UNKNOWN, reason=reason))


def writable(hello: Document) -> bool:
    """Whether the member accepts writes; the first answer on a PyMongo connection uses the older field name."""
    return bool(hello.get("isWritablePrimary", hello.get("ismaster", False)))


def process_id(hello: Document) -> str:
    """The ID of the server process; empty before MongoDB 4.4."""
    return str((hello.get("topologyVersion") or {}).get("processId", ""))


def config_held(status: Document) -> tuple[int, int] | None:
    """Version and term of the configuration that the member holds; None if it does not report them."""
    own = _own(status)
    return (own["configVersion"], own["configTerm"]) if "configVersion" in own and "configTerm" in own else None


def write_concern(answer: Document) -> api.WriteConcern:
    """The default write concern from its section of serverStatus; `w: 1` if none is set."""
    found = answer.get("defaultWriteConcern") or {}
    # 4.4 reports no source, and only values set by an administrator.
    source = answer.get("defaultWriteConcernSource", "global" if found else "implicit")
    w, explicit = found.get("w", 1), source == "global"
    if isinstance(w, dict):  # the tags of a mode, without a name
        return api.WriteConcern(w=json.dumps(w), explicit=explicit, mode=_mode(w))
    return api.WriteConcern(w=w if isinstance(w, str) else int(w), explicit=explicit)


def _mode(tags: Document) -> tuple[tuple[str, int], ...]:
    return tuple(sorted((str(tag), int(count)) for tag, count in tags.items()))


def term(hello: Document) -> int | None:
    """The term in which a writable Primary was elected, from its electionId."""
    election_id = hello.get("electionId")
    return int.from_bytes(election_id.binary[4:], "big") if election_id is not None else None


def oplog_window_s(first: Document | None, last: Document | None) -> float | None:
    """Seconds between the first and the last entry of the oplog."""
    if not first or not last:
        return None
    return float(last["ts"].time - first["ts"].time)


def oplog_full_s(window_s: float | None, stats: Document, status: Document) -> float | None:
    """The expected window of a full oplog in seconds: at the write rate so far, but at least the configured minimum."""
    used, most = stats.get("size"), stats.get("maxSize")
    if window_s is None or used is None or not most:
        return window_s
    used = used if used > 0 else SMALLEST_ENTRY_BYTES  # after a crash, the size lacks the newest entries and can be 0
    retained_s = 3600 * float(status.get("oplogTruncation", {}).get("oplogMinRetentionHours", 0))
    return max(retained_s, max(1.0, window_s) * max(1.0, float(most) / float(used)))  # entries have whole seconds


def clock_ahead_s(hello: Document, at: datetime) -> float | None:
    """How many seconds the server's clock is ahead of `at`, the middle of the request by the local clock."""
    server_at = _utc(hello.get("localTime"))
    return (server_at - at).total_seconds() if server_at else None


def _with_mode(default: api.WriteConcern | None, settings: Document) -> api.WriteConcern | None:
    """The write concern with the definition of its custom mode, if it has one."""
    if default is None or not (mode := settings.get("getLastErrorModes", {}).get(default.w)):
        return default
    return replace(default, mode=_mode(mode))


def _operable(facts: Facts) -> bool | None:
    """Whether this console can change the replica set: it has no access control, or the operator's user may do it."""
    if facts.access_control is False:
        return True
    return None if facts.access_control is None and not facts.operable else facts.operable


def _itself(facts: Facts, status: Document, members: tuple[api.PeerView, ...]) -> api.Member:
    hello, own = facts.hello, _own(status)
    terms = [known for known in (_whole(status.get("term")), term(hello)) if known is not None]
    state = _state(hello, own, facts.awaits_config)
    return replace(
        facts.measured,
        address=_own_address(facts, status),
        state=state,
        health=api.Health.UP,
        reason="" if hello.get("setName") else OUTSIDE.get(state, ""),
        writable=writable(hello),
        believes_primary=hello.get("primary"),
        too_stale=bool(status.get("tooStale")),
        term=max(terms, default=None),
        config_version=_whole(hello.get("setVersion")),
        version=facts.version,
        end_of_life=end_of_life(facts.version),
        ping_ms=facts.ping_ms,
        sync_source=own.get("syncSourceHost") or own.get("syncingTo") or None,
        progress=_progress(status.get("initialSyncStatus")),
        election_at=_utc(status.get("electionCandidateMetrics", {}).get("newTermStartDate")),
        process_id=process_id(hello),
        lag_s=next((peer.lag_s for peer in members if peer.address == own.get("name")), None),
    )


def _own(status: Document) -> Document:
    """The entry of the member for itself."""
    return next((member for member in status.get("members", ()) if member.get("self")), {})


def _own_address(facts: Facts, status: Document) -> str:
    """Its host in the configuration as it reports it, otherwise the address of the connection."""
    return str(_own(status).get("name") or facts.hello.get("me") or facts.address)


def _names(facts: Facts, status: Document, config: Document) -> tuple[tuple[str, str], ...]:
    """Pairs of host in the configuration and other name of that member, from split horizons and hello."""
    found = [
        (str(member["host"]), str(name))
        for member in config.get("members", ())
        for name in (member.get("horizons") or {}).values()
    ]
    itself, me = _own(status).get("name"), facts.hello.get("me")
    if itself and me:
        found.append((str(itself), str(me)))
    return tuple(sorted({(host, name) for host, name in found if host != name}))


def _state(hello: Document, own: Document, awaits_config: bool) -> api.MemberState:
    """The state from hello, which is newer; from replSetGetStatus where hello is ambiguous."""
    if writable(hello):
        return api.MemberState.PRIMARY
    if hello.get("secondary"):
        return api.MemberState.SECONDARY
    if hello.get("arbiterOnly"):
        return api.MemberState.ARBITER
    state = state_named(own.get("stateStr"))
    if state not in (api.MemberState.UNKNOWN, api.MemberState.PRIMARY, api.MemberState.SECONDARY):
        return state
    if hello.get("setName"):
        return api.MemberState.UNKNOWN
    return api.MemberState.STARTUP if awaits_config else api.MemberState.REMOVED


def _progress(sync: Document | None) -> api.SyncProgress | None:
    if not sync:
        return None
    remaining = sync.get("remainingInitialSyncEstimatedMillis")
    return api.SyncProgress(
        copied_bytes=int(sync.get("approxTotalBytesCopied", 0)),
        total_bytes=int(sync.get("approxTotalDataSize", 0)),
        failed_attempts=int(sync.get("failedInitialSyncAttempts", 0)),
        remaining_s=None if remaining is None else remaining / 1000,
    )


def _whole(value: Any) -> int | None:
    return None if value is None else int(value)


def _utc(value: datetime | None) -> datetime | None:
    return value.replace(tzinfo=UTC) if value and value.tzinfo is None else value
