"""The exception of this package."""

from console.ports.system.error import OperatorError


class LabError(OperatorError):
    """A lab command failed; the message contains the cause and the fix."""
