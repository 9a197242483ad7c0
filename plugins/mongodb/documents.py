"""Converts the answers of a mongod (hello, replSetGetStatus, the configuration) to observations."""

import json
from datetime import UTC, datetime
from typing import Any

from msgspec.structs import replace

from console import api

from .configuration import Document, parse_members
from .initial_sync import parse_progress
from .peers import parse_member_state, parse_peers
from .release import get_end_of_life

PRIMARY_STATE = 1
SECONDARY_STATE = 2
NON_MEMBER_REASONS = {
    api.MemberState.REMOVED: "REMOVED: not in the replica set configuration",
    api.MemberState.STARTUP: "STARTUP: no replica set configuration received yet",
}
"""Why a member that answers is not part of a replica set."""
MIN_OPLOG_ENTRY_BYTES = 100


class MemberReadings(api.Immutable, kw_only=True):
    """The newest answer of each kind from one member."""

    address: str
    hello_response: Document
    status: Document | None = None
    config: Document | None = None
    ping_ms: float | None = None
    version: str = ""
    member_with_measurements: api.Member = api.Member(name="", address="")
    """The member with only the values from `measurements`."""
    replica_set: api.ReplicaSetFacts = api.ReplicaSetFacts()
    write_concern: api.WriteConcern | None = None
    may_step_down: bool | None = None
    """Whether the operator's user may change the replica set."""
    may_reconfigure: bool = True
    """Whether the operator's user may change the configuration."""
    has_access_control: bool | None = None
    awaits_config: bool = False
    """Whether the member has never had a configuration, as its error to replSetGetStatus shows."""
    index_work_count: int | None = None
    """The progress of the index builds of its initial sync; None if none is known to run."""


def make_member_view(facts: MemberReadings) -> api.MemberView:
    """The observation of a member that answers."""
    status = facts.status or {}
    config = facts.config or {}
    settings = config.get("settings", {})
    members = parse_peers(status)
    return api.MemberView(
        address=facts.address,
        itself=_make_member(facts, status, members),
        set_name=str(facts.hello_response.get("setName", "")),
        peers=members,
        config=parse_members(config),
        config_version=_to_int(config.get("version")),
        heartbeat_s=settings.get("heartbeatIntervalMillis", 2000) / 1000,
        election_timeout_s=settings.get("electionTimeoutMillis", 10000) / 1000,
        operable=_may_change(facts),
        configurable=facts.has_access_control is False or facts.may_reconfigure,
        access_control=facts.has_access_control,
        write_concern=_with_mode(facts.write_concern, settings),
        facts=replace(
            facts.replica_set,
            is_chaining_allowed=bool(settings.get("chainingAllowed", True)) if config else None,
            write_concern_tags=_list_mode_tags(settings) or None,
        ),
        names=_list_aliases(facts, status, config),
    )


def make_failed_view(
    address: str, health: api.Health, reason: api.Reason, before: MemberReadings | None = None
) -> api.MemberView:
    """The observation of a member that does not answer, with the reason and the names that it reported before."""
    status, config = (before.status or {}, before.config or {}) if before else ({}, {})
    own = _get_own_address(before, status) if before else address
    return api.MemberView(
        address=address,
        itself=api.Member(name="", address=own, health=health, reason=reason),
        names=_list_aliases(before, status, config) if before else (),
    )


def add_problem_to_view(view: api.MemberView, reason: api.Reason) -> api.MemberView:
    """The observation of a member that answers only hello: its state is known, its health is not."""
    return replace(view, itself=replace(view.itself, health=api.Health.UNKNOWN, reason=reason))


def is_writable(hello: Document) -> bool:
    """Whether the member accepts writes; the first answer on a PyMongo connection uses the older field name."""
    return bool(hello.get("isWritablePrimary", hello.get("ismaster", False)))


def get_process_id(hello: Document) -> str:
    """The ID of the server process; empty before MongoDB 4.4."""
    return str((hello.get("topologyVersion") or {}).get("processId", ""))


def get_config_version(status: Document) -> tuple[int, int] | None:
    """Version and term of the configuration that the member holds; None if it does not report them."""
    own = find_own_entry(status)
    return (own["configVersion"], own["configTerm"]) if "configVersion" in own and "configTerm" in own else None


def parse_write_concern(answer: Document) -> api.WriteConcern:
    """The default write concern from its section of serverStatus; `w: 1` if none is set."""
    concern = answer.get("defaultWriteConcern") or {}
    # 4.4 reports no source, and only values set by an administrator.
    source = answer.get("defaultWriteConcernSource", "global" if concern else "implicit")
    w = concern.get("w", 1)
    explicit = source == "global"
    if isinstance(w, dict):  # the tags of a mode, without a name
        return api.WriteConcern(w=json.dumps(w), explicit=explicit, mode=_parse_mode(w))
    return api.WriteConcern(w=w if isinstance(w, str) else int(w), explicit=explicit)


def _parse_mode(tags: Document) -> tuple[tuple[str, int], ...]:
    return tuple(sorted((str(tag), int(count)) for tag, count in tags.items()))


def _list_mode_tags(settings: Document) -> tuple[tuple[str, str], ...]:
    modes = settings.get("getLastErrorModes", {})
    return tuple(sorted((str(name), str(tag)) for name, tags in modes.items() for tag in tags))


def get_term(hello: Document) -> int | None:
    """The term in which a writable Primary was elected, from its electionId."""
    election_id = hello.get("electionId")
    return int.from_bytes(election_id.binary[4:], "big") if election_id is not None else None


def compute_oplog_window_s(first: Document | None, last: Document | None) -> float | None:
    """Seconds between the first and the last entry of the oplog."""
    if not first or not last:
        return None
    return float(last["ts"].time - first["ts"].time)


def get_oplog_entry_time(entry: Document | None) -> datetime | None:
    """Return the time of an oplog entry in whole seconds, from its position.

    The position never goes back, unlike the clocks of successive Primaries.
    """
    return datetime.fromtimestamp(entry["ts"].time, UTC) if entry else None


def estimate_full_oplog_window_s(window_s: float | None, stats: Document, status: Document) -> float | None:
    """The expected window of a full oplog in seconds: at the write rate so far, but at least the configured minimum."""
    used = stats.get("size")
    limit = stats.get("maxSize")
    if window_s is None or used is None or not limit:
        return window_s
    used = used if used > 0 else MIN_OPLOG_ENTRY_BYTES  # after a crash, the size lacks the newest entries and can be 0
    retained_s = 3600 * float(status.get("oplogTruncation", {}).get("oplogMinRetentionHours", 0))
    return max(retained_s, max(1.0, window_s) * max(1.0, float(limit) / float(used)))  # entries have whole seconds


def compute_clock_skew_s(hello: Document, at: datetime) -> float | None:
    """How many seconds the server's clock is ahead of `at`, the middle of the request by the local clock."""
    server_at = _to_utc(hello.get("localTime"))
    return (server_at - at).total_seconds() if server_at else None


def _with_mode(default: api.WriteConcern | None, settings: Document) -> api.WriteConcern | None:
    """The write concern with the definition of its custom mode, if it has one."""
    if default is None or not (mode := settings.get("getLastErrorModes", {}).get(default.w)):
        return default
    return replace(default, mode=_parse_mode(mode))


def _may_change(facts: MemberReadings) -> bool | None:
    """Whether this console can change the replica set: it has no access control, or the operator's user may do it."""
    if facts.has_access_control is False:
        return True
    return None if facts.has_access_control is None and not facts.may_step_down else facts.may_step_down


def _make_member(facts: MemberReadings, status: Document, members: tuple[api.PeerView, ...]) -> api.Member:
    hello = facts.hello_response
    own = find_own_entry(status)
    terms = [term for term in (_to_int(status.get("term")), get_term(hello)) if term is not None]
    state = _parse_state(hello, own, facts.awaits_config)
    return replace(
        facts.member_with_measurements,
        address=_get_own_address(facts, status),
        state=state,
        health=api.Health.UP,
        reason="" if hello.get("setName") else NON_MEMBER_REASONS.get(state, ""),
        writable=is_writable(hello),
        believes_primary=hello.get("primary"),
        too_stale=bool(status.get("tooStale")),
        term=max(terms, default=None),
        config_version=_to_int(hello.get("setVersion")),
        version=facts.version,
        end_of_life=get_end_of_life(facts.version),
        ping_ms=facts.ping_ms,
        sync_source=own.get("syncSourceHost") or own.get("syncingTo") or None,
        progress=parse_progress(status, own, facts.index_work_count),
        election_at=_to_utc(status.get("electionCandidateMetrics", {}).get("newTermStartDate")),
        process_id=get_process_id(hello),
        lag_s=next((peer.lag_s for peer in members if peer.address == own.get("name")), None),
    )


def find_own_entry(status: Document) -> Document:
    return next((member for member in status.get("members", ()) if member.get("self")), {})


def _get_own_address(facts: MemberReadings, status: Document) -> str:
    """The member's host in the configuration as it reports it, otherwise the address of the connection."""
    return str(find_own_entry(status).get("name") or facts.hello_response.get("me") or facts.address)


def _list_aliases(facts: MemberReadings, status: Document, config: Document) -> tuple[tuple[str, str], ...]:
    """Pairs of host in the configuration and other name of that member, from split horizons and hello."""
    pairs = [
        (str(member["host"]), str(name))
        for member in config.get("members", ())
        for name in (member.get("horizons") or {}).values()
    ]
    own_name = find_own_entry(status).get("name")
    me = facts.hello_response.get("me")
    if own_name and me:
        pairs.append((str(own_name), str(me)))
    return tuple(sorted({(host, name) for host, name in pairs if host != name}))


def _parse_state(hello: Document, own: Document, awaits_config: bool) -> api.MemberState:
    """The state from hello, which is newer; from replSetGetStatus where hello is ambiguous."""
    if is_writable(hello):
        return api.MemberState.PRIMARY
    if hello.get("secondary"):
        return api.MemberState.SECONDARY
    if hello.get("arbiterOnly"):
        return api.MemberState.ARBITER
    state = parse_member_state(own.get("stateStr"))
    if state not in (api.MemberState.UNKNOWN, api.MemberState.PRIMARY, api.MemberState.SECONDARY):
        return state
    if hello.get("setName"):
        return api.MemberState.UNKNOWN
    return api.MemberState.STARTUP if awaits_config else api.MemberState.REMOVED


def _to_int(value: Any) -> int | None:
    return None if value is None else int(value)


def _to_utc(value: datetime | None) -> datetime | None:
    return value.replace(tzinfo=UTC) if value and value.tzinfo is None else value
