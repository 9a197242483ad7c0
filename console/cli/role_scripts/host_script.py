"""The shell script that checks, installs and removes the permissions on one host.

Text from a host or from the cluster file appears only in comments, quoted words and quoted here-documents, because
root runs the script.
"""

import shlex
import textwrap
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from console.base.values.text import make_printable
from console.ports.protocols import Permission, ScriptStep, Use

COMMENT_WIDTH = 116
OPT_IN_PREFIX = "# NOT GRANTED: "
TEMPLATE = """\
#!/bin/sh
{title}
#
#   sudo sh {file}           checks everything, then installs; a second run changes nothing
#   sudo sh {file} check     only checks
#   sudo sh {file} remove    removes what it has installed
set -eu

# ======== What is granted ========

ACCOUNT_KIND={kind}
ACCOUNT={account}
HOST_NAME={host}
GRANT={grant} # marks what this script installs

# $1 is check, install or remove.
run_steps() {{
{steps}
}}

# ======== How it is done: these functions are the same on every host ========

{functions}"""


def make_file_name(host: str) -> str:
    return quote(host, safe="@") + ".sh"


def format_host_script(cluster: str, use: Use, unix_group: str, permissions: Sequence[Permission]) -> str:
    """The script for the permissions of one host; without a group, they are for the user who logs in there."""
    host = permissions[0].host
    kind = "group" if unix_group else "user"
    account = unix_group or next(item.user for item in permissions if item.user)
    by_step: dict[ScriptStep, list[Permission]] = {}
    for item in permissions:
        if item.step:
            by_step.setdefault(item.step, []).append(item)
    step_paths = dict.fromkeys(path for step in by_step for path in (step.functions_path, *step.library_paths))
    paths = [*map(Path, step_paths), Path(__file__).with_suffix(".sh")]
    return TEMPLATE.format(
        title=_format_comment(
            f"Watchkeeper: {use} permissions for the {kind} {account} on {host} (cluster {cluster})."
        ),
        file=make_file_name(host),
        kind=kind,
        account=shlex.quote(account),
        host=_make_plain_name(host.rpartition("@")[2]),  # the same, whoever writes the script
        grant=_make_plain_name(cluster, use, kind, account),
        steps="\n\n".join(_format_step(step, items) for step, items in by_step.items()),
        functions="\n".join(path.read_text("utf-8") for path in paths),
    )


def _make_plain_name(*parts: str) -> str:
    """A word that needs no quotes. sudo ignores a file with a dot or a final tilde in its name."""
    return quote("-".join(parts), safe="").replace(".", "+").replace("~", "%7E")


def _format_step(step: ScriptStep, permissions: Sequence[Permission]) -> str:
    call = f'{_format_comment(step.description, "    ")}\n    "$1"_{shlex.join([step.name, *step.arguments])}'
    if not step.reads_text:
        return call
    places = dict.fromkeys(item.where for item in permissions)
    text = "\n\n".join(_format_place([item for item in permissions if item.where == place]) for place in places)
    end = "END"
    while end in text:
        end += "_"
    return f"{call} <<'{end}'\n{text}\n{end}"


def _format_place(permissions: Sequence[Permission]) -> str:
    lines = [_format_comment(permissions[0].where)]
    for item in permissions:
        lines += [_format_comment(item.note), _format_comment(item.problem and f"MISSING: {item.problem}")]
        lines += [f"{OPT_IN_PREFIX}{line}" for line in item.text.split("\n") if line] if item.is_opt_in else [item.text]
    return "\n".join(dict.fromkeys(filter(None, lines)))


def _format_comment(text: str, indent: str = "") -> str:
    lines = textwrap.wrap(make_printable(text), COMMENT_WIDTH - len(indent), break_on_hyphens=False)
    return "\n".join(f"{indent}# {line}" for line in lines)
