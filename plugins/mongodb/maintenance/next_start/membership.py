"""What the replica set expects of a member, and the settings with which it could not rejoin."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress

from pymongo.errors import OperationFailure

from console import api
from plugins.mongodb.client import Client
from plugins.mongodb.maintenance.access import MemberAccess
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.process import MongodProcess, read_process

from .settings import (
    AUTH_MODE,
    AUTH_MODES,
    DATA_LAYOUT_DEFAULTS,
    KEY_FILE,
    PORT,
    SET_NAME,
    TLS_MODE,
    TLS_MODES,
    Settings,
    describe_difference,
    flatten_options,
    has_member_authentication,
)

PEER_TIMEOUT_S = 3.0
SETTING_BY_PARAMETER = {"tlsMode": TLS_MODE, "clusterAuthMode": AUTH_MODE}
"""The setting of each server parameter that can be raised while mongod runs."""


class Peer(api.Immutable, kw_only=True):
    """Another member that answers."""

    name: str
    settings: Settings
    address: str = ""
    """Its address in the configuration of the set."""
    are_modes_current: bool = True
    """Whether its modes of TLS and authentication are the present ones, and not those of its start."""
    uptime_s: float = 0.0
    host: MemberHost | None = None


class Membership(api.Immutable, kw_only=True):
    """What the replica set expects of a member. Empty values are unknown, and are not compared."""

    set_name: str = ""
    address: str = ""
    """The address of the member in the configuration of the set."""
    console_uses_tls: bool | None = None
    peers: tuple[Peer, ...] = ()


async def read_membership(access: MemberAccess, member: str, set_name_in_uri: str, new_address: str = "") -> Membership:
    """Read what the replica set expects of a member. `new_address` is that of one that is about to be added.

    Only members that answer now count, so that a console that was just started has the same result.
    """
    views = [view for view in access.list_answering_views() if view.config]
    newest = max(views, key=lambda view: (view.itself.writable, view.config_version or 0), default=None)
    if newest is None:
        return Membership(set_name=set_name_in_uri)
    addresses = {access.get_name(entry.address): entry.address for entry in newest.config}
    if member not in addresses and not new_address:
        return Membership()
    peers = await api.run_together(*(_read_peer(access, name) for name in addresses if name != member))
    return Membership(
        set_name=newest.set_name,
        address=addresses.get(member, new_address),
        console_uses_tls=await _uses_tls(access, access.get_name(newest.itself.address)),
        peers=tuple(filter(None, peers)),
    )


async def _uses_tls(access: MemberAccess, member: str) -> bool | None:
    """Whether the console connects to a member with TLS; None if unknown.

    The driver decides that, from several options. This opens no connection.
    """
    with suppress(api.Refused):
        async with access.use_monitoring_client(member) as client:
            return client.options.pool_options._ssl_context is not None  # PyMongo has no public name for it
    return None


async def _read_peer(access: MemberAccess, name: str) -> Peer | None:
    try:
        itself = access.find_member_view(name).itself
        async with asyncio.timeout(PEER_TIMEOUT_S):
            process, modes = await access.query_as_monitor(name, _read_process_and_modes, "getCmdLineOpts")
    except api.Refused, TimeoutError:
        return None
    return Peer(
        name=name,
        settings={**flatten_options(process.options), **modes},
        address=itself.address,
        are_modes_current=bool(modes),
        uptime_s=process.status.get("uptime", 0.0),
        host=access.get_host(name) if name in access.context.hosts else None,
    )


async def _read_process_and_modes(client: Client) -> tuple[MongodProcess, Settings]:
    """Read a member's process, and its present modes of TLS and authentication if the user may read them."""
    process = await read_process(client)
    try:
        answer = await client.admin.command({"getParameter": 1, **dict.fromkeys(SETTING_BY_PARAMETER, 1)})
    except OperationFailure:
        return process, {}
    modes = (*TLS_MODES, *AUTH_MODES)
    return process, {name: answer[key] for key, name in SETTING_BY_PARAMETER.items() if answer.get(key) in modes}


def list_rejoin_defects(written: Settings, running: Settings | None, membership: Membership) -> Iterator[str]:
    """Yield why a member could not rejoin with the written settings. `running` is None while it does not answer."""
    if membership.set_name and written.get(SET_NAME) != membership.set_name:
        yield describe_difference(SET_NAME, written, {SET_NAME: membership.set_name}, "in the replica set")
    elif running and not membership.set_name and running.get(SET_NAME) not in (None, written.get(SET_NAME)):
        yield describe_difference(SET_NAME, written, running)
    yield from check_port(written, running, membership)
    if running:
        fixed = (*DATA_LAYOUT_DEFAULTS, "sharding.clusterRole", "security.enableEncryption")
        changed = (name for name in fixed if written.get(name, "false") != running.get(name, "false"))
        yield from (describe_difference(name, written, running) for name in changed)
    conflicts = [list(_list_conflicts(written, peer)) for peer in membership.peers]
    if conflicts and all(conflicts):  # otherwise the peer may be the one that is wrong
        yield from conflicts[0]
    elif (written[TLS_MODE], membership.console_uses_tls) in (("disabled", True), ("requireTLS", False)):
        usage = "with" if membership.console_uses_tls else "without"
        yield f"{TLS_MODE} is {written[TLS_MODE]}, but `uri` in the cluster file connects {usage} TLS"


def check_port(written: Settings, running: Settings | None, membership: Membership) -> Iterator[str]:
    expected = _get_port(membership.address)
    if written[PORT] == expected:
        return
    has_forwarded_ports = any(peer.settings[PORT] != _get_port(peer.address) for peer in membership.peers)
    if running and written[PORT] != running[PORT]:
        yield describe_difference(PORT, written, running)
    elif not running and expected and not has_forwarded_ports:
        yield describe_difference(PORT, written, {PORT: expected}, "in the replica set")


def _get_port(address: str) -> str:
    return str(api.split(address)[1] or "")


def _list_conflicts(written: Settings, peer: Peer) -> Iterator[str]:
    place = f"on {peer.name}"
    for name, modes in ((TLS_MODE, TLS_MODES), (AUTH_MODE, AUTH_MODES)):
        if _are_modes_in_conflict(
            written.get(name, ""), peer.settings.get(name, ""), modes, is_current=peer.are_modes_current
        ):
            yield describe_difference(name, written, peer.settings, place)
    is_in_transition = any(side.get("security.transitionToAuth") == "true" for side in (written, peer.settings))
    if has_member_authentication(written) != has_member_authentication(peer.settings) and not is_in_transition:
        name = KEY_FILE if KEY_FILE in {*written, *peer.settings} else AUTH_MODE
        yield describe_difference(name, written, peer.settings, place)


def _are_modes_in_conflict(own: str, other: str, modes: Sequence[str], *, is_current: bool) -> bool:
    """Whether the modes of two members keep them from connecting.

    Members connect in both directions only if their modes are at most one step apart, as in a rolling change.
    """
    if own not in modes or other not in modes:
        return False
    steps = modes.index(own) - modes.index(other)
    may_have_been_raised = not is_current and other != modes[0]
    return steps < -1 or (steps > 1 and not may_have_been_raised)
