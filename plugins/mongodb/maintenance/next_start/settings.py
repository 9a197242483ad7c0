"""The settings of a mongod in one form, whether it has printed them or reports them while it runs."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

import yaml

from console import api
from plugins._shared.mongod_options import DEFAULT_DATA_PATH, DEFAULT_PORT, DEFAULT_PORT_BY_ROLE
from plugins.mongodb.maintenance.process import MongodProcess

Settings = Mapping[str, str]
"""Settings by their dotted names; those of DEFAULTS and the port are always there."""

SET_NAME = "replication.replSetName"
PORT = "net.port"
BIND_IP = "net.bindIp"
TLS_MODE = "net.tls.mode"
CERTIFICATE_FILE = "net.tls.certificateKeyFile"
CA_FILE = "net.tls.CAFile"
KEY_FILE = "security.keyFile"
AUTH_MODE = "security.clusterAuthMode"
DATA_PATH = "storage.dbPath"
LOG_PATH = "systemLog.path"
PID_FILE = "processManagement.pidFilePath"
FORK = "processManagement.fork"
CACHE_SIZE = "storage.wiredTiger.engineConfig.cacheSizeGB"
OPLOG_RETENTION = "storage.oplogMinRetentionHours"
TLS_MODES = ("disabled", "allowTLS", "preferTLS", "requireTLS")
AUTH_MODES = ("keyFile", "sendKeyFile", "sendX509", "x509")
DATA_LAYOUT_DEFAULTS = {
    "storage.directoryPerDB": "false",
    "storage.wiredTiger.engineConfig.directoryForIndexes": "false",
    "storage.engine": "wiredTiger",
}
"""The defaults of the settings for the layout of the data. After a change of one, mongod does not find its files."""
DEFAULTS = {
    **DATA_LAYOUT_DEFAULTS,
    DATA_PATH: DEFAULT_DATA_PATH,
    BIND_IP: "localhost",
    TLS_MODE: "disabled",
    FORK: "false",
}
SECRET_NAME_PATTERN = re.compile(r"password|secret|credential|token|pwd", re.IGNORECASE)
PUBLIC_NAME_PATTERN = re.compile(
    r"(^config|file|path|mode|name|bindIp|engine|destination|authorization|role|compressors?|rotate|protocols)$",
    re.IGNORECASE,
)
"""Matches the settings whose texts may be shown. Others, such as a filter or a parameter, may contain a secret."""
NUMBER_PATTERN = re.compile(r"-?\d+(\.\d+)?(e[-+]?\d+)?")
HIDDEN_VALUE = "<password>"
"""What a running mongod reports in the place of a secret."""


def parse_printed_settings(output: str) -> dict[str, str]:
    """Parse the output of `mongod --outputConfig`. Raises Refused."""
    text = "\n".join(line for line in output.splitlines() if not line.startswith("{"))  # without log lines
    try:
        return flatten_options(yaml.load(text, yaml.BaseLoader))
    except yaml.YAMLError, AttributeError:  # the error may quote a secret
        raise api.Refused("`mongod --outputConfig` did not print its settings") from None


def flatten_options(options: Mapping[str, Any]) -> dict[str, str]:
    settings = dict(_walk_options(options, ""))
    settings.pop("outputConfig", None)
    if name_and_seeds := settings.pop("replication.replSet", ""):
        settings[SET_NAME] = name_and_seeds.partition("/")[0]
    if settings.pop("net.bindIpAll", "") == "true":
        settings[BIND_IP] = "*"
    if KEY_FILE in settings:
        settings.setdefault(AUTH_MODE, "keyFile")
    port = DEFAULT_PORT_BY_ROLE.get(settings.get("sharding.clusterRole", ""), DEFAULT_PORT)
    return {**DEFAULTS, PORT: str(port), **settings}


def get_running_settings(process: MongodProcess, written: Settings) -> dict[str, str]:
    """Return the settings with which a process has started.

    A cache size or retention that was both set and stored since then has its new value, so that it is no difference.
    """
    settings = flatten_options(process.options)
    cache_bytes = process.status.get("wiredTiger", {}).get("cache", {}).get("maximum bytes configured", 0)
    hours = process.status.get("oplogTruncation", {}).get("oplogMinRetentionHours", 0)
    for name, value in ((CACHE_SIZE, cache_bytes / 2**30), (OPLOG_RETENTION, hours)):
        if name in written and abs(float(written[name]) - value) < 0.001:  # mongod rounds its cache to MiB
            settings[name] = written[name]
    return settings


def list_differences(written: Settings, running: Settings) -> list[str]:
    """Return the names of the settings that differ. Of a secret, only its presence can be compared."""
    names = sorted(name for name in {*written, *running} if written.get(name) != running.get(name))
    return [name for name in names if not (name in written and running.get(name) == HIDDEN_VALUE)]


def describe_difference(name: str, written: Settings, other: Settings, place: str = "in the running process") -> str:
    new = _describe_value(name, written.get(name))
    old = _describe_value(name, other.get(name))
    return f"{name} has another value {place}" if new == old else f"{name} is {new}, but {old} {place}"


def has_member_authentication(settings: Settings) -> bool:
    return AUTH_MODE in settings


def is_public(name: str, value: str) -> bool:
    is_harmless = value in ("true", "false") or NUMBER_PATTERN.fullmatch(value) or PUBLIC_NAME_PATTERN.search(name)
    return bool(is_harmless) and not SECRET_NAME_PATTERN.search(name)


def _describe_value(name: str, value: str | None) -> str:
    if value is None:
        return "not set"
    return api.clean(value) if is_public(name, value) else "set"


def _walk_options(options: Mapping[str, Any], prefix: str) -> Iterator[tuple[str, str]]:
    for key, value in options.items():
        if isinstance(value, Mapping):
            yield from _walk_options(value, f"{prefix}{key}.")
        elif value != "":
            yield prefix + key, _format_value(prefix + key, value)


def _format_value(name: str, value: object) -> str:
    if isinstance(value, list):
        return ",".join(map(str, value))
    text = str(value).lower() if isinstance(value, bool) else str(value)
    is_number = NUMBER_PATTERN.fullmatch(text) and not name.startswith("replication.replSet")
    return f"{float(text):.15g}" if is_number else text
