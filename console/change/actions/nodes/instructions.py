"""Turns the corrections for a new host into blocks of lines, each for one shell."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from msgspec.structs import replace

from console.cluster.identity.shell_names import make_ssh_argv
from console.cluster.snapshot import Node, Snapshot
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.preparation import FileCopy, Instruction

QUOTED_COMMAND_PATTERN = re.compile(r"\brun `([^`]+)`")
SENT_ARCHIVE = ".wk-out.tar"
RECEIVED_ARCHIVE = ".wk-in.tar"
"""The archive on the target. Its name differs from SENT_ARCHIVE, because both hosts may share the home directory."""
MAX_LINE_LENGTH = 56
"""The longest line of a command. With the indent and the name of a host, it still fits into 80 columns."""
SKIP_OPEN_FOLDERS_LINES = (
    'for d; do shift; tar -tvPf /dev/stdin --no-recursion "$d" |',
    '  grep -q "^d........[xt]" && [ -d "$d" ] || set -- "$@" "$d"; done',
)
"""Removes the folders that exist from the arguments, unless the archive shows that other users may not enter them."""


def complete_instructions(
    snapshot: Snapshot,
    target: str,
    copies: Sequence[FileCopy],
    instructions: Iterable[Instruction],
    shell_names: Mapping[str, str],
) -> tuple[Instruction, ...]:
    """Return the blocks of lines, first those for the copies. Lines without a text continue those for the same host."""
    blocks = []
    for source in dict.fromkeys(copy.source for copy in copies):
        paths = [copy.path for copy in copies if copy.source == source]
        lines = format_copy(shell_names.get(source, source), shell_names.get(target, target), paths)
        blocks.append(Instruction("Enter on this machine; sudo may ask for your password on both hosts:", lines))
    for each in instructions:
        if not each.text and blocks and blocks[-1].lines and blocks[-1].node == each.node:
            blocks[-1] = replace(blocks[-1], lines=(*blocks[-1].lines, *each.lines))
        else:
            machine = get_machine_name(snapshot.nodes, each.node)
            blocks.append(replace(each, text=each.text or f"Enter on {machine}, as root:"))
    return tuple(blocks)


def describe_boot_fix(node: Node) -> Iterator[Instruction]:
    if node.boot_problem:
        lines = tuple(QUOTED_COMMAND_PATTERN.findall(node.boot_fix))
        yield Instruction("" if lines else f"On {node.name}, {node.boot_fix}.", lines, node.name)


def format_copy(source_shell: str, target_shell: str, paths: Sequence[str]) -> tuple[str, ...]:
    """Return the lines of a command that copies these files from one host to another, with owner and mode.

    It is one command, so that no pasted line is taken for a password.

    A key may be protected only by its folder. So a folder above a file also gets its owner and mode, if it is new, or
    closed to other users on the source. Only the named paths are unpacked, whatever the source has sent.

    sudo needs a terminal to ask, and a terminal would show and damage the files. So they wait in an archive that only
    the user can read, which is deleted as soon as it is opened.
    """
    folders = sorted({folder for path in paths for folder in PurePosixPath(path).parents if folder.name})
    name_folders = _format_arguments("set --", [f"{folder}/." for folder in folders])  # the dot follows a link
    name_files = _format_arguments('set -- "$@"', ["--recursion", *paths])
    create = 'sudo tar -chPf - "$@"'
    extract = "sudo tar -xPf - --backup=numbered --no-recursion"
    if any(path.endswith("*") for path in paths):  # only root can expand it in a closed folder
        create = r'sudo sh -c "IFS=; tar -chPf - \$@" sh "$@"'
        extract += " --wildcards"
    pack = [
        *name_folders,
        *name_files,
        'set -- --no-recursion "$@"; umask 077',
        f"{create} >{SENT_ARCHIVE} ||",
        f"  ! rm {SENT_ARCHIVE}",
    ]
    send = [f"exec <{SENT_ARCHIVE}; rm {SENT_ARCHIVE}; cat"]
    receive = [f"umask 077; cat >{RECEIVED_ARCHIVE}"]
    open_archive = f"umask 077; exec <{RECEIVED_ARCHIVE}; rm {RECEIVED_ARCHIVE}"
    unpack = [*name_folders, open_archive, *SKIP_OPEN_FOLDERS_LINES, *name_files, f'{extract} "$@"']
    parts = (
        f"{_format_ssh(source_shell, pack, '-t')} &&",
        f"{_format_ssh(source_shell, send)} |",
        f"  {_format_ssh(target_shell, receive)} &&",
        _format_ssh(target_shell, unpack, "-t"),
    )
    return tuple("\n".join(parts).splitlines())


def _format_arguments(start: str, words: Sequence[str]) -> list[str]:
    """Return lines that set the words as shell arguments. They are short: a wrapped line cannot be copied."""
    lines = [start]
    for word in map(_quote, words):
        if lines != [start] and len(f"{lines[-1]} {word}") > MAX_LINE_LENGTH:
            lines.append('set -- "$@"')
        lines[-1] += f" {word}"
    return lines


def _quote(word: str) -> str:
    """Quote a word for the shell. A final `*` gets a backslash, which is easier to read than nested quotes."""
    return shlex.quote(word[:-1]) + r"\*" if word.endswith("*") else shlex.quote(word)


def _format_ssh(shell_name: str, script: Sequence[str], *options: str) -> str:
    program, *destination = make_ssh_argv(shell_name)
    return shlex.join([program, *options, *destination, "\n  ".join(script)])
