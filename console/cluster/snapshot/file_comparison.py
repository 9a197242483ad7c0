"""A file on a host, compared with the one that a runbook would copy there. No content is ever part of a snapshot."""

from datetime import datetime

from console.base.values.immutable import Immutable, Uncompared


class FileRights(Immutable):
    """Who may use a file."""

    owner: str
    """The user and the group, as `user:group`."""
    mode: str
    """Octal digits, without a leading zero."""

    def describe(self) -> str:
        return f"owner {self.owner}, mode {self.mode}"


class FileComparison(Immutable, kw_only=True):
    """The version and the rights of a file on a host, beside those of the file that would replace it.

    The marks tell versions apart. They are made with a key that only this process knows, so no content can be guessed
    from them.
    """

    source_mark: str
    present_mark: str | None
    """The mark of the file on the host; None if the host has no such file."""
    rights: FileRights
    """The rights that the copy gets."""
    present_rights: FileRights | None
    changed_at: Uncompared[datetime | None] = None
    """When the host's file was last written, by the console's clock."""

    @property
    def is_unchanged(self) -> bool:
        return (self.source_mark, self.rights) == (self.present_mark, self.present_rights)
