"""Whether a mongod in a container could use the keys, certificates and folders in its mounts.

An entry point that runs as root may give the folders to mongod's user, so they count only if the container has a user.
"""

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from posixpath import dirname
from typing import Any

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script
from plugins._shared.mongod_options import DEFAULT_DATA_PATH, parse_arguments

SCRIPT = load_script(__file__, "mongod_files.sh")
NAMES = "keyFile|[A-Za-z]*KeyFile|[A-Za-z]*CAFile|[A-Za-z]*lusterFile|db[Pp]ath|logpath|path"
SETTING_PATTERN = re.compile(rf"""\b({NAMES})["']?[ :=]+["']?(/[^\s"',}}]+)""")
SEARCH_SCRIPT = f"""[ -r "$1" ] && {{ sed 's/#.*//' "$1" | grep -oE '\\b({NAMES})\\W+/\\S+' || true; }}"""
FIX = "correct its owner and mode, or restore it"


async def find_file_fault(
    commands: CommandRunner,
    container: Mapping[str, Any],
    arguments: Sequence[str],
    find_host_path: Callable[[str], str],
) -> api.Verification | None:
    """Return why mongod could not use its keys and folders, or why that is unknown.

    The result is None if all are usable. Raises ReadError.
    """
    text = " ".join(arguments)
    if config := find_host_path(parse_arguments(arguments).get("--config", "")):
        result = await commands.run(["sh", "-c", SEARCH_SCRIPT, "sh", config])
        if result.status:
            return api.Verification(None, f"its keys are unknown, because this user cannot read {config}")
        text = f"{result.stdout} {text}"
    named = {"dbpath": DEFAULT_DATA_PATH} | {name.lower(): path for name, path in SETTING_PATTERN.findall(text)}
    named |= {name: dirname(named[name]) for name in ("path", "logpath") if name in named}
    has_user = (container.get("Config") or {}).get("User", "").partition(":")[0] not in ("", "0", "root")
    paths = {name: find_host_path(path) for name, path in named.items() if has_user or name.endswith("file")}
    paths = {name: path for name, path in paths.items() if path}
    if not paths:
        return None
    process_id = str(container["State"].get("Pid") or 0)
    argv = ["sh", "-c", SCRIPT, "sh", process_id, find_host_path(named["dbpath"]), *paths.values()]
    account, *lines = (await commands.read(argv)).splitlines()
    if not account:
        return api.Verification(None, "the user of mongod is unknown, so its keys and folders were not tested")
    files = list(zip(paths.items(), lines, strict=True))
    if defects := [defect for (name, path), line in files for defect in _list_defects(name, path, line, account)]:
        return api.Verification(False, "; ".join(defects), FIX, program="mongod")
    if hidden := [path for (name, path), line in files if "denied" in line and name.endswith("file")]:
        return api.Verification(None, f"this user cannot see {api.join_names(hidden)}")
    return None


def _list_defects(name: str, path: str, line: str, account: str) -> Iterator[str]:
    if "No such file" in line:
        yield f"{path} does not exist"
    if not (status := re.fullmatch(r"([0-7]+) (\d+) (\d+)", line)):
        return
    user, *groups = account.split()
    mode = int(status[1], 8)
    shared_rights = mode >> 3 if status[3] in groups else mode
    rights = mode >> 6 if status[2] == user else shared_rights
    needed = os.R_OK if name.endswith("file") else os.W_OK
    if user != "0" and not rights & needed:
        yield f"mongod's user cannot {'read' if needed == os.R_OK else 'write to'} {path}"
    elif name == "keyfile" and mode & 0o077:
        yield f"{path} has the mode {mode:o}, but only its owner may have access"
