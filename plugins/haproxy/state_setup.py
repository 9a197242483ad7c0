"""The one-time set-up with which a drain lasts through the reloads and restarts of other programs."""

import shlex
from collections.abc import Sequence
from posixpath import dirname

from msgspec.structs import replace

from console.api import Permission, Refused

from .config import parse_backends, read_config
from .runtime import RuntimeApi
from .sections import parse_files
from .state_file import StateFiles
from .state_lines import FORMAT_VERSION, OWNER_MARK, name_own_file

READ_TIMEOUT_S = 10.0
PURPOSE = "OPTIONAL: lasting drains"
FOLDER_NOTE = (
    "Create this folder before you edit haproxy.cfg. To write in it, an operator needs full sudo and `sudo = true` in "
    "[[balancers]], or the group of the stats socket: `usermod --append --groups GROUP USER`."
)
DEFAULTS_NOTE = "No reload is needed. If a tool such as Ansible writes haproxy.cfg, add both lines to its template."
FOREIGN_FILE_NOTE = (
    "HAProxy loads this site's own state file {path}, which Watchkeeper does not write. It writes drains to "
    "haproxy.cfg instead."
)


def describe_template_lines(config_path: str) -> str:
    """What the template of another tool needs, so that drains last without an edit of its file."""
    return (
        f"for lasting drains, give its template `server-state-file {name_own_file(config_path)}` in "
        "`global`, and `load-server-state-from-file global` in `defaults`"
    )


async def list_setup_steps(
    name: str, paths: Sequence[str], runtime: RuntimeApi, files: StateFiles
) -> tuple[Permission, ...]:
    """Return the instructions that set up the state file.

    A site with its own file gets only a note, because HAProxy loads just one. The folder is beside haproxy.cfg, and so
    outside the chroot in which HAProxy's workers could write to it.
    """
    place = Permission(where=f"haproxy.cfg of {name} ({PURPOSE})", host=name)
    try:
        config = parse_backends(parse_files(await read_config(paths, runtime, READ_TIMEOUT_S)))
    except Refused as problem:
        return (replace(place, note=f"The set-up depends on this file, which cannot be read: {problem}"),)
    for used in sorted({backend.state_file for backend in config.values()} - {""}):
        if (await files.read(used)).is_foreign:
            return (replace(place, note=FOREIGN_FILE_NOTE.format(path=used)),)
    path = files.standard_path
    file = shlex.quote(path)
    script = (
        f"install -d -m 2775 -g {{group}} {shlex.quote(dirname(path))}\n"
        f"test -e {file} || printf '{FORMAT_VERSION}\\n{OWNER_MARK}\\n' | install -m 644 /dev/stdin {file}"
    )
    return (
        Permission(
            where=f"root shell on {name} ({PURPOSE})",
            text=script.replace("{group}", f'"$(stat -L -c %g {shlex.quote(runtime.address)})"'),
            unix_group_template=script,
            note=FOLDER_NOTE,
            host=name,
        ),
        Permission(
            where=f"haproxy.cfg of {name}, section global ({PURPOSE})", text=f"server-state-file {file}", host=name
        ),
        Permission(
            where=f"haproxy.cfg of {name}, section defaults ({PURPOSE})",
            text="load-server-state-from-file global",
            note=DEFAULTS_NOTE,
            host=name,
        ),
    )
