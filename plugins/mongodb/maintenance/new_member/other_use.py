"""Whether the mongod on a new host may have another use, so that only a person should restart it.

It may listen only on its own host, or be stopped. So its files decide, and what cannot be read counts as a use.
"""

import posixpath
from collections.abc import Sequence

from console import api
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.next_start.files import NamedFile
from plugins.mongodb.maintenance.next_start.settings import DATA_PATH, SET_NAME, Settings
from plugins.mongodb.maintenance.next_start.unit import MongodUnit
from plugins.mongodb.maintenance.stored_databases import list_databases_in

FIRST_DATA_FILE = "WiredTiger.wt"


async def find_other_use(
    host: MemberHost, unit: MongodUnit, written: Settings, files: Sequence[NamedFile], set_name: str
) -> str:
    """Return a sign that the mongod has another use, or an empty text. `files` are those that its settings name."""
    if written.get(SET_NAME, set_name) != set_name:
        return f"it is configured for the replica set {written[SET_NAME]}"
    if unit.may_change_any_file:
        return f"{unit.name} runs a script first, or gives mongod other files than those of the host"
    path = posixpath.join(unit.directory, written[DATA_PATH])
    if any(file.is_missing and file.path == posixpath.join(path, FIRST_DATA_FILE) for file in files):
        return ""
    try:
        databases = await list_databases_in(host, path, must_be_in_use=False)
    except (api.Refused, *api.MALFORMED) as problem:
        return f"its databases cannot be listed: {problem}"
    return f"it has data: {api.join_names(name for name, _ in databases)}" if databases else ""
