"""The settings in which all members differ from a new one, beyond those that it needs to join.

1. It gets a value that all members have, unless that belongs to the host or may be a secret.
2. Any other such difference is named, also a setting that only the new member has.
3. Nothing is said of what each host has for itself, such as its address or its certificate.

Example: the members have `slowOpThresholdMs: 50` and `dbPath: /data`. The new member gets the 50, and keeps its path.
"""

from collections.abc import Iterator, Sequence

from plugins.mongodb.maintenance.next_start.files import KIND_BY_SETTING
from plugins.mongodb.maintenance.next_start.membership import Peer
from plugins.mongodb.maintenance.next_start.settings import (
    AUTH_MODE,
    BIND_IP,
    CACHE_SIZE,
    CERTIFICATE_FILE,
    DATA_LAYOUT_DEFAULTS,
    OPLOG_RETENTION,
    PORT,
    SET_NAME,
    TLS_MODE,
    Settings,
    describe_difference,
    is_public,
    list_differences,
)

from .sizes import CACHE_SHARE, ENGINE_OPTIONS, OPLOG_SIZE

OWN_SETTINGS = ("config", SET_NAME, BIND_IP, PORT, CERTIFICATE_FILE, "net.tls.clusterFile")
"""The settings that each host has for itself (rule 3). The name of the set is compared with the set itself."""
SIZE_SETTINGS = (CACHE_SIZE, OPLOG_SIZE, OPLOG_RETENTION)
"""The sizes, which may have changed since the start of a member; see sizes.py."""
HOST_PREFIXES = (
    *("processManagement.", "net.unixDomainSocket.", "net.ipv6", "auditLog.", "sharding.", "security.kmip."),
    *("systemLog.destination", "systemLog.logAppend", "systemLog.logRotate", "systemLog.syslogFacility"),
    *("security.enableEncryption", "security.transitionToAuth", TLS_MODE, AUTH_MODE),
    *(*KIND_BY_SETTING, *DATA_LAYOUT_DEFAULTS, *SIZE_SETTINGS, CACHE_SHARE, ENGINE_OPTIONS),
)
"""The settings that are never copied.

They depend on the unit, the files or the memory of a host, or must fit the data that mongod has already created.
"""


def select_shared_settings(own: Settings, peers: Sequence[Peer]) -> dict[str, str]:
    """The settings to copy (rule 1)."""
    shared = {}
    for name in _list_deviations(own, peers):
        value = peers[0].settings.get(name)
        if value is None or any(peer.settings.get(name) != value for peer in peers):
            continue
        is_tls_unused = name.startswith("net.tls.") and own[TLS_MODE] == "disabled"
        if is_public(name, value) and not (name.startswith(HOST_PREFIXES) or "/" in value or is_tls_unused):
            shared[name] = value
    return shared


def describe_deviations(own: Settings, peers: Sequence[Peer]) -> Iterator[str]:
    """Each setting in which all members differ (rule 2)."""
    peer = peers[0]
    for name in _list_deviations(own, peers):
        is_common = all(other.settings.get(name) == peer.settings.get(name) for other in peers)
        yield describe_difference(name, own, peer.settings, "on the members" if is_common else f"on {peer.name}")


def _list_deviations(own: Settings, peers: Sequence[Peer]) -> list[str]:
    names = set.intersection(*(set(list_differences(own, peer.settings)) for peer in peers))
    was_resized = {name for name in SIZE_SETTINGS if name not in peers[0].settings}
    return sorted(names - {*OWN_SETTINGS, *was_resized})
