"""What a machine says about the commands of runbooks. Their output is never part of a snapshot."""

from console.base.values.immutable import Immutable


class CommandHost(Immutable, kw_only=True):
    """What this operator can run on a host, or on the console's machine."""

    boot_id: str = ""
    refusal: str = ""
    """Why no command can run there."""
    root_refusal: str = ""
    """Why no command can run there as root, or as another user."""
    update_command: str = ""
    """The line that installs all updates of its packages; empty if its package manager is unknown."""
    is_lab: bool = False
    """Whether the host belongs to a lab, whose nodes are all the operator's own machine."""


class CommandState(Immutable, kw_only=True):
    """What became of one command. If it has a record, but neither runs nor has a result, it was cut off."""

    boot_id: str
    """The present boot ID of the machine on which the command was started."""
    is_booting: bool = False
    has_record: bool = False
    is_running: bool = False
    exit_code: int | None = None
    has_timed_out: bool = False
