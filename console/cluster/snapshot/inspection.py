"""Facts about a node that plugins report, and that only some actions need. `questions.py` says how they are asked."""

from datetime import datetime, timedelta
from enum import StrEnum

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared


class RunningOperation(Immutable, kw_only=True):
    """One operation of a client, without any value of its query."""

    id: str
    """The server's number, `-`, and eight hex digits that differ if the number is used again."""
    command: str
    collection: str
    duration_s: Uncompared[float]
    client: str
    application: str = ""
    user: str = ""
    plan: str = ""
    query: str = ""
    """Its fields and operators, with `?` for each value; empty in a snapshot."""
    waits_for_lock: bool = False
    may_write: bool = False
    kill_refusal_reason: str = field(name="protection", default="")
    """Why it must not be ended; empty if it may."""


class MemberOperations(Immutable, kw_only=True):
    """The operations of one member, the longest first, without internal ones."""

    member: str
    operations: tuple[RunningOperation, ...] = ()
    is_truncated: bool = False
    """Whether shorter operations were left out."""
    backup_lock_id: str = ""
    """The ID of its backup lock; empty without one."""
    problem: str = ""
    """Why the operations cannot be read."""


class DataDirectory(Immutable):
    """The identity of one directory on one host."""

    path: str
    """The path, with symbolic links resolved."""
    directory_id: str = field(name="identity")
    """An ID that differs for the same path on another host or file system."""


class OldDataState(StrEnum):
    """The state of the files that a resync moves aside."""

    NONE = "none"
    PARTLY_MOVED = "partly moved"
    MOVED = "moved aside"
    PARTLY_DELETED = "partly deleted"


class DataDirectoryInfo(Immutable, kw_only=True):
    """The data directory of a member."""

    directory: DataDirectory
    old_data_state: OldDataState = field(default=OldDataState.NONE, name="old_data")
    old_data_path: str = field(name="old_path")
    old_data_bytes: int = field(name="old_bytes", default=0)
    old_data_moved_epoch_s: int = field(default=0, name="moved_at_s")
    """When the old data was moved, in seconds since 1970."""
    free_bytes: Uncompared[int]
    primary_data_bytes: Uncompared[int | None] = field(name="source_bytes", default=None)
    """The disk space that the Primary uses for data, indexes and oplog."""
    is_in_use: bool | None = None
    """Whether a database has started on the files that are now in it; None: unknown."""
    other_files: tuple[str, ...] = ()
    """The files and folders in it that are not the database's; they are never moved."""
    old_data_files: tuple[tuple[str, int], ...] = ()
    """(name, bytes) of each folder or group of files in the old data that is the database's."""
    old_other_files: tuple[str, ...] = ()
    """Other files among the old data; they are never deleted."""
    old_other_files_path: str = ""
    """Where they are after the old data has been deleted."""


class OplogInfo(Immutable, kw_only=True):
    """The limits of a member's oplog."""

    size_bytes: int
    used_bytes: Uncompared[int]
    retention_hours: float = 0.0
    configured_retention_hours: float | None = field(name="stored_hours", default=None)
    """The retention in its configuration file; None if that has none."""
    config_path: str = ""
    config_problem: str = ""
    """Why the retention cannot be stored."""


class CacheFacts(Immutable, kw_only=True):
    """The WiredTiger cache of a member."""

    size_bytes: int
    used_bytes: Uncompared[int] = 0
    is_size_explicit: bool = field(default=False, name="is_fixed")
    """Whether the member was started with a size, instead of choosing one."""
    config_path: str = ""
    """Empty if its configuration file was not read."""
    configured_bytes: int | None = field(default=None, name="stored_bytes")
    """The size in that file; None if it has none."""
    resize_problem: str = field(default="", name="problem")
    """Why it cannot be changed, or not permanently."""


class Certificate(Immutable, kw_only=True):
    """The public facts of a TLS certificate."""

    fingerprint: str
    """SHA-256, in hex digits."""
    issuer: str
    expires_at: datetime


class CertificateInfo(Immutable, kw_only=True):
    """The certificate that a new connection to a member gets, and the one in its file."""

    path: str
    in_use: Certificate = field(name="served")
    on_disk: Certificate = field(name="stored")
    defects: tuple[str, ...] = ()
    """Why clients or members would reject the certificate in the file."""
    unchecked_parts: tuple[str, ...] = ()
    """The parts of the file that could not be compared, such as an encrypted key."""


class Verification(Immutable):
    """The result of a test before an operation."""

    is_passed: bool | None
    """Whether the test has passed. It is False only if a mismatch is proved, and None if nothing could be tested."""
    detail: str
    """What was found, or why it could not be tested."""
    fix: str = ""
    """How to correct what was found.

    A test that has passed with a fix has found a harmless difference, which is shown as a warning.
    """
    is_port_elsewhere: bool = False
    """Whether another program has the port of the node, such as a web server that passes requests on to the service."""
    is_unanswered: bool = False
    """Whether the test timed out, lost its connection or crashed, so that an earlier mismatch stays.

    The console sets it.
    """
    is_assumed: bool = False
    """Whether it has passed only because nothing contradicts it."""
    program: str = ""
    """The name of the program whose configuration has failed the test, for the title of a finding."""


class StopFacts(Immutable, kw_only=True):
    """Whether the service of a node may be stopped."""

    process: Verification
    """The test that the service runs this node."""
    configuration: Verification | None
    """The test that the files on disk are valid, and do not move the data; None if no such test is known."""
    application: Verification | None = None
    """The test that the service of a server has the processes that answer its requests.

    None if there is nothing to report.
    """
    sized_application: Verification | None = None
    """The same test for the unit or container that gets the size of the server."""
    site_certificate: Verification | None = None
    """The test that clients would accept the certificate that it loads next; None if there is nothing to report."""


class ApplicationStart(Immutable):
    """The oldest unit or container among those that answer the requests of a server."""

    name: str
    started_at: datetime
    """When it started, by the console's clock. Hosts report whole seconds, so it may have been up to a second later."""
    doubt: str | None = None
    """Why another process may answer the requests."""

    def is_before(self, moment: datetime) -> bool:
        return self.started_at + timedelta(seconds=1) < moment
