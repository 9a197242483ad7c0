"""Settings that `mongod --outputConfig` accepts, but with which mongod exits during its start."""

import re
from collections.abc import Iterator

from console import api

from .settings import (
    AUTH_MODE,
    AUTH_MODES,
    CA_FILE,
    CACHE_SIZE,
    CERTIFICATE_FILE,
    FORK,
    KEY_FILE,
    LOG_PATH,
    OPLOG_RETENTION,
    SET_NAME,
    TLS_MODE,
    TLS_MODES,
    Settings,
    has_member_authentication,
)
from .unit import MongodUnit

CHOICES = {
    TLS_MODE: TLS_MODES,
    AUTH_MODE: AUTH_MODES,
    "systemLog.logRotate": ("rename", "reopen"),
    "systemLog.timeStampFormat": ("iso8601-utc", "iso8601-local"),
    "operationProfiling.mode": ("off", "slowOp", "all"),
    "storage.engine": ("wiredTiger", "inMemory"),
}
LIST_CHOICES = {
    "net.compression.compressors": ("snappy", "zstd", "zlib", "noop", "disabled"),
    "net.tls.disabledProtocols": ("none", *(f"{prefix}TLS1_{minor}" for prefix in ("", "no") for minor in range(4))),
}
MINIMUMS = {CACHE_SIZE: 0.25, OPLOG_RETENTION: 0, "replication.oplogSizeMB": 1, "net.maxIncomingConnections": 5}
SETTINGS_THAT_NEED_TLS = (
    *(CERTIFICATE_FILE, CA_FILE, "net.tls.clusterFile", "net.tls.CRLFile"),
    *(f"{CERTIFICATE_FILE}Password", "net.tls.clusterPassword", "net.tls.allowConnectionsWithoutCertificates"),
)
FIRST_PATCH_THAT_NEEDS_CA = {(4, 4): 29, (5, 0): 25, (6, 0): 14, (7, 0): 6}
"""The first patch of each series that needs a CA for TLS: the fix of CVE-2024-1351. Every release since 7.3 has it."""


def list_start_defects(settings: Settings, unit: MongodUnit | None, version: str) -> Iterator[str]:
    """Yield why mongod would exit during its start with these settings. `version` is empty if it is unknown."""
    yield from _check_values(settings)
    yield from _check_log(settings)
    yield from _check_tls(settings, version)
    yield from _check_authentication(settings)
    if unit and unit.forbids_fork and settings[FORK] == "true":
        yield f"{FORK} is true, but {unit.name} does not have Type=forking"
    if unit and unit.expects_fork and settings[FORK] != "true":
        yield f"{FORK} is false, but {unit.name} has Type=forking"


def _check_values(settings: Settings) -> Iterator[str]:
    for name, value in settings.items():
        choices = CHOICES.get(name) or LIST_CHOICES.get(name)
        items = value.split(",") if name in LIST_CHOICES else [value]
        if choices and not set(items) <= set(choices):
            yield f"{name} is {api.clean(value)}, but mongod knows only {', '.join(choices)}"
        if name in MINIMUMS and float(value) < MINIMUMS[name]:
            yield f"{name} is {value}, but must be at least {MINIMUMS[name]}"


def _check_log(settings: Settings) -> Iterator[str]:
    destination = settings.get("systemLog.destination", "").lower()
    if destination == "file" and LOG_PATH not in settings:
        yield f"systemLog.destination is file, but {LOG_PATH} is not set"
    if destination != "file" and LOG_PATH in settings:
        yield f"{LOG_PATH} is set, but systemLog.destination is not file"
    if settings.get("systemLog.logRotate") == "reopen" and settings.get("systemLog.logAppend") != "true":
        yield "systemLog.logRotate is reopen, but systemLog.logAppend is not true"


def _check_tls(settings: Settings, version: str) -> Iterator[str]:
    mode = settings[TLS_MODE]
    if mode == "disabled":
        if names := [name for name in SETTINGS_THAT_NEED_TLS if settings.get(name, "false") != "false"]:
            yield f"{TLS_MODE} is disabled, but {names[0]} is set"
    elif mode in TLS_MODES:
        uses_system_ca = settings.get("setParameter.tlsUseSystemCA") in ("true", "1")
        if CERTIFICATE_FILE not in settings:
            yield f"{TLS_MODE} is {mode}, but {CERTIFICATE_FILE} is not set"
        elif CA_FILE in settings and uses_system_ca:
            yield f"only one of {CA_FILE} and setParameter.tlsUseSystemCA may be set"
        elif CA_FILE not in settings and not uses_system_ca and _needs_authority(version):
            yield f"{TLS_MODE} is {mode}, but neither {CA_FILE} nor setParameter.tlsUseSystemCA is set"


def _needs_authority(version: str) -> bool:
    if not (match := re.match(r"(\d+)\.(\d+)\.(\d+)", version)):
        return False
    major, minor, patch = map(int, match.groups())
    first_patch = FIRST_PATCH_THAT_NEEDS_CA.get((major, minor))
    return (major, minor) >= (7, 3) if first_patch is None else patch >= first_patch


def _check_authentication(settings: Settings) -> Iterator[str]:
    mode = settings.get(AUTH_MODE, "")
    if not has_member_authentication(settings):
        if settings.get("security.authorization") == "enabled" and SET_NAME in settings:
            yield f"security.authorization is enabled, but {KEY_FILE} is not set, which a replica set then needs"
        if settings.get("security.transitionToAuth") == "true":
            yield f"security.transitionToAuth is true, but {KEY_FILE} is not set"
    elif mode != "x509" and KEY_FILE not in settings:
        yield f"{AUTH_MODE} is {api.clean(mode)}, but {KEY_FILE} is not set"
    lacks_tls = settings[TLS_MODE] == "disabled" or (settings[TLS_MODE] == "allowTLS" and mode != "sendKeyFile")
    if mode in AUTH_MODES[1:] and lacks_tls:
        yield f"{AUTH_MODE} is {api.clean(mode)}, but {TLS_MODE} is {settings[TLS_MODE]}"
