"""The permissions that a plugin's settings need, as text to enter in the system that it connects to."""

from collections.abc import Sequence
from enum import StrEnum
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable


class Use(StrEnum):
    """What an operator does with the console; each use needs more permissions than the one before."""

    READ_ONLY = "read-only"
    """Every view, and no change."""
    OPERATOR = "operator"
    """Also drain, ready, maint, step-down, stop, start and restart: all but servers, members, priorities and sizes."""
    ADMINISTRATOR = "administrator"
    """Every action."""


class ScriptStep(Immutable, kw_only=True):
    """A step of the shell script that root runs on a host. Permissions with equal steps share one call."""

    name: str
    description: str
    functions_path: str
    """A POSIX shell file that defines `check_NAME`, `install_NAME` and `remove_NAME`; each can be run twice. They may
    use `fail TEXT`, `report_change TEXT`, `$ACCOUNT`, `$ACCOUNT_KIND` (user or group) and the folder `$work`."""
    library_paths: tuple[str, ...] = ()
    """Shell files with functions that several steps use. The script has each of them once."""
    arguments: tuple[str, ...] = ()
    reads_text: bool = False
    """Whether the functions get the texts of the permissions as their input, and the notes as comments."""


class ScriptFile(Immutable, kw_only=True):
    """A complete script for something other than a host, such as a database."""

    name: str
    text: str
    command: str
    """The command that runs it, without the path at its end."""
    new_users: tuple[tuple[str, str], ...] = ()
    """Tables of the cluster file, each with the user that the team's copy has there; no user: it lacks the table."""


class Permission(Immutable, kw_only=True):
    """Text that grants permissions, and where to enter it."""

    where: str
    """Where the text is entered, for example `sudoers on db1`."""
    text: str = ""
    note: str = ""
    """What else the reader needs to know."""
    problem: str = ""
    """Why text is missing, with the fix."""
    comment: str = "#"
    """What begins a comment there, so that everything can be pasted."""
    unix_group_template: str = ""
    """The same text for all users of a Unix group, with `{group}` for its name; empty if `text` names no user."""
    warning: str = ""
    """A permission that is installed there and allows more than it should, and why."""
    warning_fix: str = ""
    host: str = ""
    """The shell or the node where it is entered; empty: no single host, such as for a database."""
    missing: str = ""
    """What cannot be checked because this optional permission is not installed; `config test` warns of it."""
    missing_fix: str = ""
    step: ScriptStep | None = None
    """How the script of its host installs it. Without `step` and `script`, it is printed to be entered by hand."""
    user: str = ""
    """The user who logs in to that host; a host gets a script only if one of its steps has a user."""
    is_opt_in: bool = False
    """Whether the script has its text only as a comment, because it allows far more than most teams need."""
    script: ScriptFile | None = None


@runtime_checkable
class TellsPermissions(Protocol):
    """A plugin that describes the permissions that it needs."""

    async def permissions(self, use: Use) -> Sequence[Permission]:
        """Return exactly the permissions that its settings need for this use. Never raises."""
