"""Removes from a recording what describes the machine that made it, and not the test cluster.

All nodes run on that machine, so its sizes, load, packages and system logs are reported as theirs.
"""

import getpass
import json
import re
import socket
from pathlib import Path
from typing import Any

from tests.outages.replica_set import PASSWORD

USER = "ann"
HOST = "bastion1"
SITE_FOLDER = "/srv/shop"
NEUTRAL_VALUES = {
    "operator": USER,
    "owner": f"{USER}@{HOST}",
    "boot_id": "first-boot",
    "instance_id": "",
    "cpus": 4,
    "cpus_used": 0.5,
    "load1": 0.5,
    "memory_bytes": 16 * 2**30,
    "memory_used_bytes": 4 * 2**30,
    "disk_bytes": 200 * 2**30,
    "disk_used_bytes": 20 * 2**30,
}
"""By the name of a field. A value that was unknown stays unknown."""
SITE_LOGS = (SITE_FOLDER, "getLog", "service", "configuration")
NO_ACCESS_CONTROL_CODE = "22120"
UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
PRIVATE_TEXT = re.compile(
    rf"""
    (?<![\w.])/(?:home|root|tmp|var|opt|dev/shm|sys)/[\w./-]+
    | (?<![\w.-])(?!{USER}@{HOST})[\w.-]+@[\w.-]+  # also the login in a URL
    | (?<![\d.])(?!127\.|192\.0\.2\.|0\.0\.0\.0)(?:\d{{1,3}}\.){{3}}\d{{1,3}}
    | {UUID}
    | PRIVATE\ KEY
    | {PASSWORD}
    """,
    re.VERBOSE,
)


def anonymize(document: str, folder: Path) -> str:
    """`folder` is that of the cluster. Raises ValueError if something private remains."""
    user = getpass.getuser()
    document = document.replace(str(folder), SITE_FOLDER).replace(f"{user}@{socket.gethostname()}", f"{USER}@{HOST}")
    document = re.sub(rf'(username = \\"|owner |user ){re.escape(user)}\b', rf"\1{USER}", document)
    document = re.sub(r"(?<![\w./-])(?:/[\w.-]+)+/s?bin/", "/usr/sbin/", document)
    document = re.sub(rf"\b{re.escape(socket.gethostname())}\b", HOST, document)
    document = re.sub(UUID, "UUID", document)
    # Further digits are noise, and would double the size.
    fields = json.loads(document, object_hook=_clean_fields, parse_float=lambda text: round(float(text), 3))
    document = json.dumps(fields, separators=(",", ":"))
    own_paths = re.findall(re.escape(str(Path.cwd())), document)
    if private := [*list_private_data(document), *own_paths]:
        raise ValueError(f"the recording would contain {sorted(set(private))}: remove that in {__name__}")
    return document


def list_private_data(document: str) -> list[str]:
    """The result is the same on every machine."""
    names = set()

    def examine(fields: dict[str, Any]) -> dict[str, Any]:
        if (cleaned := _clean_fields(fields)) != fields:
            names.update(name for name in fields if cleaned[name] != fields[name])
        return fields

    json.loads(document, object_hook=examine)
    texts = "\n".join(set(document.split('"')))
    return sorted({*names, *PRIVATE_TEXT.findall(texts)})


def _clean_fields(fields: dict[str, Any]) -> dict[str, Any]:
    changes: dict[str, Any] = {name: NEUTRAL_VALUES[name] for name in NEUTRAL_VALUES.keys() & fields if fields[name]}
    if isinstance(fields.get("clues"), list):
        changes["clues"] = [clue for clue in fields["clues"] if SITE_FOLDER in clue["text"]]
    if "excerpts" in fields:
        changes["excerpts"] = [_clean_log(log) for log in fields["excerpts"] if _is_site_log(log["location"])]
        changes["continued"] = list(filter(_is_site_log, fields["continued"]))
    return fields | changes


def _is_site_log(location: str) -> bool:
    return not location or location.startswith(SITE_LOGS)


def _clean_log(log: dict[str, Any]) -> dict[str, Any]:
    return log | {"position": "", "entries": [entry for entry in log["entries"] if not _is_about_machine(entry)]}


def _is_about_machine(entry: dict[str, Any]) -> bool:
    """At its start, mongod warns of its user, its limits and the settings of the kernel."""
    is_start_warning = entry["level"] == "warning" and "[initandlisten]" in entry["text"]
    return is_start_warning and entry["code"] != NO_ACCESS_CONTROL_CODE
