"""The `[recording]` table of the cluster file."""

from typing import Annotated, Any

import msgspec

MIB = 2**20


class RecordingTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Where the past of the cluster is stored, and how much of it."""

    console: bool = True
    """False: only `watchkeeper record` records."""
    directory: str = ""
    """Empty: in the state directory."""
    group: str = ""
    """The Unix group that may read the recording."""
    max_age_s: Annotated[float, msgspec.Meta(ge=600, le=3650 * 86400)] = 14 * 86400.0
    max_bytes: Annotated[int, msgspec.Meta(ge=4 * MIB)] = 500 * MIB
    min_free_bytes: Annotated[int, msgspec.Meta(ge=8 * MIB)] = 100 * MIB
    """The disk space that is left to the journal."""
    webhook: dict[str, Any] | None = None
    """Where `watchkeeper record` sends the start and the end of each incident."""

    def __post_init__(self) -> None:
        if self.directory and not (self.directory.startswith("/") and self.directory.isprintable()):
            raise ValueError("directory: expected an absolute path, such as /var/lib/watchkeeper")
        if self.group and not self.directory:
            raise ValueError("group: set directory too, because only its owner can read the state directory")
