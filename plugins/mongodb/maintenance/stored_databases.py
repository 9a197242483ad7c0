"""The databases of a spare member, from its files: a mongod that waits for its configuration does not list them."""

import asyncio
import base64
from collections import Counter

from console import api
from plugins._shared.host.output import override_output_limit
from plugins._shared.mongod_options import find_path_option

from .catalog import BLOCK_BYTES, map_files_to_databases
from .host import MemberHost

SYSTEM_DATABASES = ("admin", "config", "local")
UNNAMED_DATABASES = "databases whose names cannot be read"
MAX_SYSTEM_DATA_BYTES = 2**20
"""The size above which unnamed collections count as data. Those of a new mongod are smaller."""
MAX_CATALOG_BYTES = 2 * 2**20
MAX_OUTPUT_BYTES = 16 * 2**20
READ_SCRIPT = f"""cd -- "$path" 2>/dev/null || {{ echo "cannot open $path" >&2; exit 1; }}
[ -s mongod.lock ] || [ -z "$must_be_in_use" ] || {{ echo "no running mongod uses $path" >&2; exit 1; }}
echo "catalog:$(head -c {MAX_CATALOG_BYTES} _mdb_catalog.wt 2>/dev/null | base64 -w 0)"
find -L . -maxdepth 3 -path './.*' -prune -o -type f -name '*.wt' -printf '%s %P\\n' 2>/dev/null || true"""


async def list_stored_databases(host: MemberHost, data_path: str, port: int) -> tuple[tuple[str, int], ...]:
    """Name and bytes of each database that is not MongoDB's own. Raises Refused."""
    path = data_path or await find_path_option(host, port, "--dbpath")
    if not path:
        raise api.Refused("its data directory was not found: set `data_path` of the node")
    return await list_databases_in(host, path, must_be_in_use=True)


async def list_databases_in(host: MemberHost, path: str, *, must_be_in_use: bool) -> tuple[tuple[str, int], ...]:
    """Return the name and the bytes of each database in a data directory, except MongoDB's own. Raises Refused.

    With `must_be_in_use`, also refuse unless a running mongod uses the directory.
    """
    problem = f"cannot read the catalog in {path}"
    try:
        host = await host.as_owner_of(path)
    except api.Refused as refusal:  # every user may be able to see the sizes of the files
        problem = str(refusal)
    with override_output_limit(MAX_OUTPUT_BYTES):
        output = await host.read_script(READ_SCRIPT, path=path, must_be_in_use="yes" if must_be_in_use else "")
    catalog, _, listing = output.partition("catalog:")[2].partition("\n")
    rows = (line.partition(" ") for line in listing.splitlines())
    file_sizes = {name: api.parse_digits(size) or 0 for size, _, name in rows}
    sizes = _sum_by_database(file_sizes, await asyncio.to_thread(map_files_to_databases, base64.b64decode(catalog)))
    unnamed_bytes = sizes.pop(UNNAMED_DATABASES, 0)
    if unnamed_bytes > MAX_SYSTEM_DATA_BYTES:
        sizes[UNNAMED_DATABASES] = unnamed_bytes
    if not sizes and (unnamed_bytes or not catalog):
        raise api.Refused(problem)
    return tuple(sorted(sizes.items()))


def _sum_by_database(file_sizes: dict[str, int], databases: dict[str, str]) -> dict[str, int]:
    """Return the bytes of each database that is not MongoDB's own.

    A file of one block is empty; until the first checkpoint of a new mongod, so is its catalog.
    """
    sizes: Counter[str] = Counter()
    for name, size_bytes in file_sizes.items():
        if name in databases:
            sizes[databases[name]] += size_bytes
        elif "collection" in name and size_bytes > BLOCK_BYTES:
            sizes[UNNAMED_DATABASES] += size_bytes
    return {name: size_bytes for name, size_bytes in sizes.items() if name not in SYSTEM_DATABASES}
