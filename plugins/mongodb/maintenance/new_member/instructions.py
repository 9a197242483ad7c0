"""What corrects the files of a new member: as files for the console to place, and as lines for a root shell.

Both can be repeated, and keep the old files.
"""

import difflib
import os
import posixpath
from collections.abc import Iterator
from shlex import quote

from msgspec.structs import replace

from console import api
from plugins._shared.host.managing_tools import find_managing_tool
from plugins.mongodb.maintenance.next_start.files import FileKind, NamedFile
from plugins.mongodb.maintenance.next_start.membership import Membership
from plugins.mongodb.maintenance.next_start.settings import AUTH_MODE, SECRET_NAME_PATTERN, Settings, list_differences
from plugins.mongodb.maintenance.next_start.unit import MongodUnit

from .config_edits import plan_edits
from .settings import list_changes, may_be_shown


class InstructionWriter:
    """Collects the corrections for one host. Every text from a host is quoted, and every path is absolute."""

    def __init__(self, node: str, unit: MongodUnit, membership: Membership) -> None:
        self.copies: list[api.FileCopy] = []
        self.instructions: list[api.Instruction] = []
        self.files: list[api.NeededFile] = []
        self._node = node
        self._unit = unit
        self._user = quote(unit.user)
        self._host_name = api.split(membership.address)[0]
        self._peer = membership.peers[0]

    def repair_file(self, file: NamedFile, settings: Settings) -> None:
        """Add the correction for a file that is missing, unreadable or rejected.

        The lines keep the content of a file with a wrong owner or mode, which can only be tested afterwards.
        """
        path = quote(file.path)
        mode = file.status.mode if file.status else 0
        is_too_open = file.kind is FileKind.KEY and mode & 0o077
        if file.is_missing and file.kind in (FileKind.DIRECTORY, FileKind.PARENT):
            folder = api.NeededFile(path=posixpath.normpath(file.path), is_folder=True, owner=self._unit.user)
            self._add_lines(f"install -d -o {self._user} {path}", correction=folder)
        elif not (file.is_missing or (mode and file.kind.has_credentials)):  # its folder may have other uses
            self._add_text(f"On {self._node}, give the user {self._unit.user} access to {file.path}.")
        elif mode and (is_too_open or not file.rights & os.R_OK):
            private = f"chown -- {self._user} {path} && chmod 400 {path}"
            line = f"chmod a+r {path}" if file.kind is FileKind.AUTHORITY else private
            self._add_lines(line, correction=self._find_copy(file) if file.kind is FileKind.KEY else None)
        elif file.kind is FileKind.CERTIFICATE:
            self._request_certificate(file.path, settings)
        else:
            self._copy(file)

    def write_settings(self, written: Settings, wanted: Settings, text: str | None) -> None:
        """Edit the file with this text. If that is impossible, or would not last, only name the changes."""
        if not (changed := list_differences(wanted, written)):
            return
        path = written.get("config", "")
        tool = find_managing_tool(text or "")
        if text is not None and not tool and (edited := try_edits(text, written, wanted)):
            file, new_text = edited
            self._add_edit_lines(file, text, new_text)
            return
        has_other_options = self._unit.has_other_options
        place = f"{self._unit.name} or its configuration file" if has_other_options or not path else path
        if tool:
            self._add_text(f"{tool} manages {path} on {self._node}. Edit its template, and apply that:")
        else:
            self._add_text(f"On {self._node}, edit {place}:")
        for name in changed:
            if name not in wanted:
                self._add_text(f"Remove {name}.")
            elif may_be_shown(name, wanted[name]):
                self._add_text(f"Set {name} to {wanted[name]}.")
            else:
                self._add_text(f"Set {name} as on {self._peer.name}.")

    def _add_edit_lines(self, file: api.NeededFile, before: str, after: str) -> None:
        """Add the shell lines that make this edit.

        The lines edit the file only while it has its present size, because they name its lines by number.
        """
        commands = list(_list_sed_commands(before, after))
        path = quote(file.path)
        lines = (
            f"if [ $(wc -c <{path}) = {len(before.encode())} ]; then",
            f'  cp -v {path} "$(mktemp -p "${{TMPDIR:-/var/tmp}}" mongod.conf.XXXXXX)"',
            *(f"  sed -i --follow-symlinks {quote(command)} {path}" for command in commands),
            "fi",
        )
        has_same_size = len(before.encode()) == len(after.encode())
        may_have_secret = any(SECRET_NAME_PATTERN.search(command) for command in commands)
        if not (has_same_size or may_have_secret) and all(api.clean(line) == line for line in lines):
            self._add_lines(*lines, correction=file)
            return
        changes = ", ".join(dict.fromkeys(edit.description for edit in file.edits))
        self.instructions.append(api.Instruction(f"In {file.path} on {self._node}, {changes}.", has_correction=True))
        self._add_file(file)

    def _find_copy(self, file: NamedFile) -> api.NeededFile | None:
        """Return the copy of a member's file that replaces this one; None unless all members share such a file."""
        source = self._peer.settings.get(file.setting, "")
        is_key = file.kind is FileKind.KEY
        is_shared = is_key or file.kind is FileKind.AUTHORITY or file.setting == "net.tls.CRLFile"
        if not is_shared or not source.startswith("/") or any(api.clean(path) != path for path in (source, file.path)):
            return None
        copy = api.NeededFile(path=file.path, source=self._peer.name, source_path=source)
        # Other programs may read a CA file that is already there. A new one may contain a key, too.
        is_kept_open = not is_key and file.status and file.rights & os.R_OK
        return copy if is_kept_open else replace(copy, owner=self._unit.user, mode="400")

    def _copy(self, file: NamedFile) -> None:
        if (copy := self._find_copy(file)) is None:
            self._add_text(f"On {self._node}, provide {file.label}.")
            return
        self.copies.append(api.FileCopy(copy.source, copy.source_path))
        if copy.source_path == copy.path:
            self._add_file(copy)
        else:
            paths = f"{quote(copy.source_path)} {quote(copy.path)}"
            self._add_lines(f"install -D --backup=numbered -m 400 -o {self._user} {paths}", correction=copy)

    def _request_certificate(self, path: str, settings: Settings) -> None:
        """Add the instructions for a new certificate.

        Its private key is made on the host and stays there. Only the site's authority can sign the request.
        """
        key, request, signed = (quote(f"{path}.{suffix}") for suffix in ("key", "csr", "crt"))
        name = f"{'IP' if api.is_ip(self._host_name) else 'DNS'}:{self._host_name}"
        self._add_lines(
            f"mkdir -p {quote(posixpath.dirname(path))}",
            f"[ -e {key} ] || openssl genrsa -out {key}",
            f"openssl req -new -key {key} -out {request} \\",
            f"  -subj {quote(f'/CN={self._host_name}')} -addext {quote(f'subjectAltName={name}')}",
        )
        subject = "" if settings.get(AUTH_MODE, "keyFile") == "keyFile" else ", with the members' O, OU and DC"
        self._add_text(f"Have your CA sign {path}.csr for server and client use{subject}; save it as {path}.crt.")
        self._add_lines(
            f"install --backup=numbered -m 400 -o {self._user} \\",
            f"  {key} {quote(path)} &&",
            f"  cat {signed} >>{quote(path)}",
        )

    def _add_lines(self, *lines: str, correction: api.NeededFile | None = None) -> None:
        """Add lines for a root shell.

        If one would be cut or escaped for the screen, which could change what a shell does, add only a note.
        """
        if any(api.clean(line) != line for line in lines):
            self._add_text(f"Correct the rest on {self._node} by hand: a value is too long, or cannot be shown.")
            return
        self.instructions.append(api.Instruction("", lines, self._node, has_correction=correction is not None))
        if correction:
            self._add_file(correction)

    def _add_file(self, file: api.NeededFile) -> None:
        """Add a file for the console to place, but only once: two settings may name the same path."""
        if all(known.path != file.path for known in self.files):
            self.files.append(file)

    def _add_text(self, text: str) -> None:
        self.instructions.append(api.Instruction(text))


def try_edits(text: str, written: Settings, wanted: Settings) -> tuple[api.NeededFile, str] | None:
    """The edits for these settings, and the new text; None if a value must not be shown, or cannot be written."""
    changes = list_changes(written, wanted)
    if not all(value is None or may_be_shown(name, value) for name, value in changes.items()):
        return None
    try:
        versions = plan_edits(text, changes)
    except api.Refused:
        return None
    file = api.NeededFile.from_versions(written.get("config", ""), text, versions)
    shown = (file.path, *file.lines, *(line for edit in file.edits for line in edit.lines))
    return (file, versions[-1][1]) if versions and all(api.clean(line) == line for line in shown) else None


def _list_sed_commands(before: str, after: str) -> Iterator[str]:
    """Yield the sed commands that turn one text into the other.

    The last change comes first, so that the numbers of the lines before it stay valid.
    """
    old, new = (text.replace("\r\n", "\n").removesuffix("\n").split("\n") for text in (before, after))
    for kind, start, end, new_start, new_end in reversed(difflib.SequenceMatcher(None, old, new, False).get_opcodes()):
        if kind == "equal":
            continue
        for line in reversed(new[new_start:new_end]):
            escaped = line.replace("\\", "\\\\")
            yield f"{end}a\\{escaped}" if end else f"1i\\{escaped}"
        if start < end:
            yield f"{start + 1},{end}d"
