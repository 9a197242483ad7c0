"""Which files of its certificates a new host needs from a peer.

1. Of a certificate that this user can see on the peer, the missing files are copied, with a separate key.
2. A certificate in a closed folder is hidden. All files whose paths begin like it are copied.
3. What other users cannot read on the peer, they must not read on the new host. The copy of a link into a closed
   folder can be such a file.
"""

import posixpath
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.closed_files import ClosedFiles
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.new_host import DEADLINE_S, list_missing_files

from .certificate_files import EXTRA_SUFFIXES, NamedCertificate, list_certificates, list_crt_lists
from .config import read_remote_file
from .sections import Line

LIST_FILES_SCRIPT = """for start; do for file in "$start"* "${start%/}"/*; do
[ -d "$file" ] || ls -d "$file"; done; done"""
"""Prints the files that begin with each path, or are in it; also a link whose target is in a closed folder."""


async def compare_certificates(
    peer: CommandRunner, host: CommandRunner, lines: Sequence[Line], *, copies_hidden: bool
) -> api.Preparation:
    """Return what the new host lacks of the peer's certificates, and how to provide it.

    Whether hidden files are missing is unknown, so the caller decides whether they are copied. Raises Refused.
    """
    lists = await _read_crt_lists(peer, lines)
    certificates = [each for each in list_certificates(lines, lists) if each.path.startswith("/")]
    existing = await _list_files(peer, certificates)
    hidden = [each for each in certificates if not each.select_files(existing)]
    copied = await list_missing_files(host, (file for each in certificates for file in _list_needed(each, existing)))
    differences = []
    instructions = []
    if copies_hidden:
        copied += (path for each in hidden for path in (f"{_get_path_start(each)}*", *_list_named_extras(each)))
        for path in (path for path in list_crt_lists(lines) if path not in lists):
            text = f"This user cannot read {path} on {peer.host}: copy the certificates that it names yourself."
            instructions.append(api.Instruction(text))
    elif copied := [path for path in copied if await _is_absent(host, path)]:
        differences.append(f"it lacks {api.join_names(copied)}")
    for folder in dict.fromkeys(_get_path_start(each) for each in certificates if _is_folder(each)):
        if any(path.startswith(folder) for path in copied):
            instructions += _keep_own_files(host.host, folder)
    if exposed := await _list_exposed_files(peer, host, certificates):
        differences.append(f"every user can read {api.join_names(exposed)}")
        instructions.append(api.Instruction("", tuple(f"chmod o= {shlex.quote(path)}" for path in exposed), host.host))
    copies = tuple(api.FileCopy(peer.host, path) for path in dict.fromkeys(copied))
    return api.Preparation(differences=tuple(differences), copies=copies, instructions=tuple(instructions))


async def _read_crt_lists(peer: CommandRunner, lines: Sequence[Line]) -> dict[str, str]:
    """Return the text of each `crt-list` by its path, without those that cannot be read."""
    closed_files = ClosedFiles(peer.shell, DEADLINE_S) if peer.uses_sudo else None
    texts = {}
    for path in list_crt_lists(lines):
        with suppress(api.Refused):
            texts[path] = await read_remote_file(path, peer, closed_files)
    return texts


async def _list_files(host: CommandRunner, certificates: Sequence[NamedCertificate]) -> set[str]:
    """The files that this user finds, and that may belong to these certificates."""
    listing = await host.run(["sh", "-c", LIST_FILES_SCRIPT, "sh", *map(_get_path_start, certificates)])
    return set(listing.stdout.splitlines())


async def _list_exposed_files(
    peer: CommandRunner, host: CommandRunner, certificates: Sequence[NamedCertificate]
) -> list[str]:
    existing = await _list_files(host, certificates)
    files = {file for each in certificates for file in _list_needed(each, existing)}
    if not files:
        return []
    argv = ["find", "-L", *sorted(files), "-maxdepth", "0", "-type", "f", "-perm", "-o=r"]
    on_host, on_peer = await api.run_together(host.run(argv), peer.run(argv))
    return sorted({*on_host.stdout.splitlines()} - {*on_peer.stdout.splitlines()})


async def _is_absent(host: CommandRunner, path: str) -> bool:
    """Whether a file surely does not exist. In a closed folder, it may."""
    return "No such file" in (await host.run(["env", "LC_ALL=C", "ls", "-dL", "--", path])).stderr


def _list_needed(certificate: NamedCertificate, existing: set[str]) -> Iterator[str]:
    for file in certificate.select_files(existing):
        extras = (certificate.get_extra_path(file, suffix) for suffix in EXTRA_SUFFIXES)
        yield from (file, *_list_named_extras(certificate), *(path for path in extras if path in existing))


def _list_named_extras(certificate: NamedCertificate) -> list[str]:
    return [path for path in certificate.named_extras.values() if path.startswith("/")]


def _is_folder(certificate: NamedCertificate) -> bool:
    """Whether a certificate's path is a folder, such as /etc/ssl/private.

    Its name decides, because it may be hidden.
    """
    return posixpath.splitext(certificate.path)[1] in ("", ".d")


def _get_path_start(certificate: NamedCertificate) -> str:
    return certificate.get_extra_path(certificate.path, "")


def _keep_own_files(host: str, folder: str) -> Iterator[api.Instruction]:
    """Yield the instructions that put the new host's own files in a folder back after a copy.

    HAProxy would load the backups that the copy makes as certificates, and other programs may need these files.
    """
    lines = (
        f"for old in {shlex.quote(folder.rstrip('/'))}/*.~*~; do",
        '  [ ! -e "$old" ] || mv "$old" "${old%.~*~}"; done',
    )
    yield api.Instruction(f"Files that {host} already has in {folder} are kept.")
    yield api.Instruction("", lines, host)
