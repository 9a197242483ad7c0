"""The application as it is installed on each server."""

from enum import StrEnum

from msgspec import field

from console.base.values.reason import NO_REASON, Reason, WithReasons


class ComparedItemKind(StrEnum):
    """What is compared."""

    KEY_FILE = "key file"
    FILE = "file"
    VERSION = "version in"


class ComparedItem(WithReasons, kw_only=True):
    """One thing that must be equal on all application servers."""

    kind: ComparedItemKind
    path: str
    value: str = ""
    """The version, or a label that is equal for equal files within one console; empty if it was not read."""
    read_error: Reason = field(default=NO_REASON, name="problem")
    """Why it was not read."""
    is_default_path_missing: bool = field(default=False, name="is_optional")
    """Whether the file does not exist, and its path is only a default."""
    key_mark: str = ""
    """A checksum of a few bits, which is equal in all consoles; only for a key file that was read."""

    @property
    def title(self) -> str:
        return f"{self.kind} {self.path}"


class Installation(WithReasons, kw_only=True):
    """The result of one read of one application server's files."""

    node: str
    items: tuple[ComparedItem, ...] = ()
    runs_background_tasks: bool | None = field(name="runs_tasks", default=None)
    """Whether it runs the background tasks; None if unknown."""
    reason: Reason = NO_REASON
    """Why nothing was read."""

    @property
    def key_marks(self) -> tuple[str, ...]:
        """The checksums of all key files; empty unless each of them was read."""
        marks = tuple(item.key_mark for item in self.items if item.kind is ComparedItemKind.KEY_FILE)
        return marks if all(marks) else ()
