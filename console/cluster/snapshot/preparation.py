"""What must be done on a new host before it can join."""

import re
from collections.abc import Iterable

from console.base.values.immutable import Immutable, Uncompared

BACKUP_FOLDER = "/var/backups/watchkeeper"


class Instruction(Immutable):
    """One thing that a person does. The console shows its lines, and never runs them."""

    text: str
    """What to do, in words; empty for lines that only need the name of their node."""
    lines: tuple[str, ...] = ()
    """The commands for a shell. They contain no secret, and `clean` must leave each unchanged.

    Avoid a backslash at the end of one: a copy from the screen may add spaces after it.
    """
    node: str = ""
    """The node on whose host root enters the lines; empty if they are for the machine of the console."""
    has_correction: bool = False
    """Whether a file in `Corrections` has the same purpose, so that the console can do this itself."""


class FileCopy(Immutable):
    """A file that a new host needs at the path that it has on another node."""

    source: str
    path: str
    """The path of a file or a folder. With a final `*`, it means all files whose paths begin like it."""


class FileEdit(Immutable, kw_only=True):
    """One replacement in a text file. It has no other part of that file, which may contain secrets."""

    description: str
    file_length: int
    """The length of the file in characters, right before this edit."""
    start: int
    end: int
    lines: tuple[str, ...]
    """The new text for the characters from `start` to `end`."""

    @classmethod
    def from_texts(cls, before: str, after: str, description: str) -> FileEdit:
        """The smallest replacement that turns one text into the other."""
        start = _count_common_start(before, after)
        kept = _count_common_start(before[start:][::-1], after[start:][::-1])
        lines = tuple(re.split(r"\r?\n", after[start : len(after) - kept]))
        return cls(description=description, file_length=len(before), start=start, end=len(before) - kept, lines=lines)

    def apply(self, text: str) -> str:
        """Return the text with this edit made. Raise ValueError if the edit was made for a text of another length."""
        if len(text) != self.file_length:
            raise ValueError("the text has another length")
        newline = "\r\n" if "\r\n" in text else "\n"
        return text[: self.start] + newline.join(self.lines) + text[self.end :]


def _count_common_start(first: str, second: str) -> int:
    pairs = enumerate(zip(first, second, strict=False))
    return next((index for index, (one, other) in pairs if one != other), min(len(first), len(second)))


class NeededFile(Immutable, kw_only=True):
    """A file or folder that the console can place on a new host. The content of a copy is never part of a value."""

    path: str
    source: str = ""
    """The node from which it is copied; empty if it has `lines`, or is a folder."""
    source_path: str = ""
    lines: tuple[str, ...] = ()
    """The content of the file, if it is not a copy. It has no secret."""
    is_folder: bool = False
    owner: str = ""
    """The owner of the file. If it is empty, owner and mode stay those of the present file."""
    mode: str = ""
    is_new: bool = False
    """Whether nothing is at its path yet. The console sets this field and the next."""
    backup_number: int = 0
    edits: Uncompared[tuple[FileEdit, ...]] = ()
    """What changes in the present file, in this order. `lines` then only identify them, for the hash of a plan."""

    @classmethod
    def from_versions(cls, path: str, text: str, versions: Iterable[tuple[str, str]]) -> NeededFile:
        """Return the file as a series of edits of its present text.

        Each version is the description of an edit, and the text after it.
        """
        edits = []
        for description, edited in versions:
            edits.append(FileEdit.from_texts(text, edited, description))
            text = edited
        lines = (f"{edit.start} to {edit.end} of {edit.file_length}: {edit.description}" for edit in edits)
        return cls(path=path, lines=tuple(lines), edits=tuple(edits))

    @property
    def backup_stem(self) -> str:
        """The start of the paths of its backups. They are outside of /etc, in a folder that only root can open."""
        return f"{BACKUP_FOLDER}{self.path}.watchkeeper"

    @property
    def backup_path(self) -> str:
        return f"{self.backup_stem}-{self.backup_number}"


class Corrections(Immutable, kw_only=True):
    """What the console can do by itself on a new host, in the place of copies and instructions."""

    files: tuple[NeededFile, ...] = ()
    obstacle: str = ""
    """Why it must not place these files, or restart the program; empty if it may."""


class Preparation(Immutable, kw_only=True):
    """How a host differs from those of its peers, and what corrects that: first the copies, then the instructions."""

    differences: tuple[str, ...] = ()
    copies: tuple[FileCopy, ...] = ()
    instructions: tuple[Instruction, ...] = ()
    restart_line: str = ""
    """The command after which its program uses the corrected files."""
    installed_version: str = ""
    corrections: Corrections | None = None
    """What the console can correct itself; None if only a person can prepare the host."""
    deviations: tuple[str, ...] = ()
    """Further differences that the corrections remove. The node can join without that."""
    kept_deviations: tuple[str, ...] = ()
    """The differences that stay, such as the paths of this host."""

    @property
    def manual_instructions(self) -> tuple[Instruction, ...]:
        """The instructions that are left for a person, because the console has no correction for them."""
        return tuple(instruction for instruction in self.instructions if not instruction.has_correction)
