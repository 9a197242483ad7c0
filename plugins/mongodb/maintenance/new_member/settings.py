"""The settings with which a new mongod can join."""

import re

from console import api
from plugins.mongodb.maintenance.next_start.files import KIND_BY_SETTING, FileKind
from plugins.mongodb.maintenance.next_start.membership import Membership, check_port
from plugins.mongodb.maintenance.next_start.settings import (
    AUTH_MODE,
    DEFAULTS,
    KEY_FILE,
    PORT,
    SECRET_NAME_PATTERN,
    SET_NAME,
    TLS_MODE,
    Settings,
    is_public,
    list_differences,
)

PREFIXES_BY_MODE = {
    TLS_MODE: ("net.tls.", "setParameter.tlsUseSystemCA"),
    AUTH_MODE: (AUTH_MODE, KEY_FILE, "security.authorization", "security.transitionToAuth"),
}
"""The settings that belong to a mode."""
IMPLIED_SETTINGS = {**DEFAULTS, AUTH_MODE: "keyFile"}


def adopt_settings(written: Settings, membership: Membership, node: str) -> dict[str, str]:
    """Return the new member's settings with the set's name, and a member's TLS and authentication. Its paths stay."""
    peer = membership.peers[0]
    wanted = {**written, SET_NAME: membership.set_name}
    if any(check_port(written, None, membership)):
        wanted[PORT] = str(api.split(membership.address)[1])
    for mode, prefixes in PREFIXES_BY_MODE.items():
        if written.get(mode) == peer.settings.get(mode):
            continue
        if peer.settings.get(mode, "disabled") == "disabled":
            wanted = {name: value for name, value in wanted.items() if not name.startswith(prefixes)}
        for name, value in peer.settings.items():
            if not name.startswith(prefixes) or SECRET_NAME_PATTERN.search(name):
                continue
            is_certificate = KIND_BY_SETTING.get(name) is FileKind.CERTIFICATE
            if name not in KIND_BY_SETTING or name not in wanted:
                wanted[name] = _rename(value, peer.name, node) if is_certificate else value
    return wanted


def _rename(path: str, peer: str, node: str) -> str:
    """Replace the peer's name in a path with the node's: `/etc/ssl/db1.pem` becomes `/etc/ssl/db4.pem`."""
    return node.join(re.split(rf"\b{re.escape(peer)}\b", path))


def may_be_shown(name: str, value: str) -> bool:
    return name in KIND_BY_SETTING or is_public(name, value)


def list_changes(written: Settings, wanted: Settings) -> dict[str, str | None]:
    """What a file must say differently; None removes a setting. What mongod assumes anyway is not written."""
    changes: dict[str, str | None] = {}
    for name in list_differences(wanted, written):
        is_implied = name in (TLS_MODE, AUTH_MODE) and wanted.get(name) == IMPLIED_SETTINGS[name]
        changes[name] = None if is_implied else wanted.get(name)
    return changes
