"""Edits the mongod.conf of a new member. Only the necessary words change; comments and order stay.

A plan has the edits, and not the file, whose comments and other settings may contain secrets.
"""

import re
from collections.abc import Iterator, Mapping

import yaml

from console import api
from plugins._shared.mongod_config import compose_config, find_ini_line, parse_ini, parse_nodes
from plugins.mongodb.maintenance.config_text import append_line, find_lines, parse_settings, remove_setting, set_value

Changes = Mapping[str, str | None]
"""The new value of each setting; None removes it."""

PLAIN_VALUE_PATTERN = re.compile(r"[\w/][\w/.,-]*", re.ASCII)
SSL_NAME_BY_TLS_NAME = {"certificateKeyFile": "PEMKeyFile", "certificateKeyFilePassword": "PEMKeyPassword"}
"""The settings that have another name in `net.ssl`. mongod still reads that, and prints it as `net.tls`."""
PARAMETER_PREFIX = "setParameter."
TLS_SETTINGS = (
    *("mode", "certificateKeyFile", "CAFile", "CRLFile", "clusterFile", "clusterCAFile", "disabledProtocols"),
    *("allowConnectionsWithoutCertificates", "allowInvalidCertificates", "allowInvalidHostnames"),
)
OLD_NAME_BY_SETTING = {
    "net.bindIp": "bind_ip",
    "net.compression.compressors": "networkMessageCompressors",
    "net.maxIncomingConnections": "maxConns",
    "net.port": "port",
    **{f"net.tls.{name}": f"tls{name[0].upper()}{name[1:]}" for name in TLS_SETTINGS},
    "operationProfiling.slowOpSampleRate": "slowOpSampleRate",
    "operationProfiling.slowOpThresholdMs": "slowms",
    "replication.oplogSizeMB": "oplogSize",
    "replication.replSetName": "replSet",
    "security.authorization": "auth",
    "security.clusterAuthMode": "clusterAuthMode",
    "security.keyFile": "keyFile",
    "security.transitionToAuth": "transitionToAuth",
    "storage.oplogMinRetentionHours": "oplogMinRetentionHours",
    "storage.wiredTiger.collectionConfig.blockCompressor": "wiredTigerCollectionBlockCompressor",
    "storage.wiredTiger.engineConfig.cacheSizeGB": "wiredTigerCacheSizeGB",
    "storage.wiredTiger.engineConfig.journalCompressor": "wiredTigerJournalCompressor",
}
"""The names of settings in a mongod.conf of the old format, `name = value`. They are those of the command line."""


def plan_edits(text: str, changes: Changes) -> list[tuple[str, str]]:
    """The description of each edit, and the text after it. Raises Refused if anything else would change."""
    edit_setting = _edit_old_format if find_ini_line(text) else _edit_yaml
    versions = []
    for name, value in changes.items():
        description = f"comment out {name}" if value is None else f"set {name} to {value}"
        for edited in edit_setting(text, name, value):
            versions.append((description, edited))
            text = edited
    return versions


def _edit_yaml(text: str, name: str, value: str | None) -> Iterator[str]:
    """Set or remove a setting in a YAML file, and yield the text after each edit."""
    expected = {key: item for key, item in parse_settings(text).items() if key not in (name, _get_ssl_name(name))}
    for removed in dict.fromkeys([_get_ssl_name(name), name]):
        if removed not in parse_settings(text):
            continue
        if removed != name or value is None or _has_several_lines(text, name):
            *earlier, text = _comment_out(text, removed)
            yield from (*earlier, text)
    if value is not None:
        expected[name] = value
        text = _set_text(text, name, value)
        yield text
    if parse_settings(text) != expected:
        raise api.Refused(f"{name} cannot be changed without changing another setting")


def _has_several_lines(text: str, name: str) -> bool:
    """Whether the value of this setting has several lines. One edit would bring their comments into the plan."""
    node = parse_nodes(text)[name]
    return bool(node.start_mark.line != node.end_mark.line)


def _get_ssl_name(name: str) -> str:
    key = name.removeprefix("net.tls.")
    return name if key == name else f"net.ssl.{SSL_NAME_BY_TLS_NAME.get(key, key)}"


def _set_text(text: str, name: str, value: str) -> str:
    """Return the file's text with this value, quoted where necessary.

    Within braces, a comma would end a value without quotes.
    """
    root = compose_config(text) or yaml.MappingNode("", [])
    if PLAIN_VALUE_PATTERN.fullmatch(value):
        edited = set_value(text, root, name, value)
        if "," not in value or "{" not in re.sub("#.*", "", edited):
            return edited
    return set_value(
        text, root, name, yaml.safe_dump(value, default_style='"', width=2**31, allow_unicode=True).strip()
    )


def _comment_out(text: str, name: str) -> Iterator[str]:
    """Comment out a setting line by line, so that the comments in its lines stay; yield the text after each."""
    root = compose_config(text)
    assert root
    if (numbers := find_lines(text, root, name)) is None:
        yield remove_setting(text, root, name)
        return
    lines = text.split("\n")
    for number in numbers:
        if lines[number].strip() and not lines[number].lstrip().startswith("#"):
            lines[number] = f"#{lines[number]}"
            yield "\n".join(lines)


def _edit_old_format(text: str, name: str, value: str | None) -> Iterator[str]:
    """Set or remove a setting in a file with lines such as `bind_ip = 127.0.0.1`; yield the text after each edit."""
    is_parameter = name.startswith(PARAMETER_PREFIX)
    option = "setParameter" if is_parameter else OLD_NAME_BY_SETTING.get(name)
    if option is None or (value and "#" in value):
        raise api.Refused(f"{name} cannot be written in the format name=value")
    prefix = f"{name.removeprefix(PARAMETER_PREFIX)}=" if is_parameter else ""
    ssl_option = {"tlsCertificateKeyFile": "sslPEMKeyFile"}.get(option, re.sub("^tls", "ssl", option))
    rejected_beside = ["noauth"] if name.startswith("security.") else []
    lines = text.split("\n")
    is_set = value is None
    for number, key, old in list(parse_ini(text)):
        if key not in (option, ssl_option, *rejected_beside) or not old.startswith(prefix):
            continue
        line = lines[number - 1]
        if key == option and value is not None:
            start = line.index(old, line.index("=") + 1)
            line = line[:start] + prefix + format_old_value(name, value) + line[start + len(old) :]
            is_set = True
        else:
            line = f"#{line}"
        lines[number - 1] = line
        yield "\n".join(lines)
    if value is not None and not is_set:
        yield append_line("\n".join(lines), f"{option} = {prefix}{format_old_value(name, value)}")


def format_old_value(name: str, value: str) -> str:
    if name == "security.authorization":
        return "true" if value == "enabled" else "false"
    return value
