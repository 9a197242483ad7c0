"""Errors in runbook files and parameters."""

from console.ports.system.error import OperatorError


class RunbookError(OperatorError):
    """A runbook cannot be used; the message gives the place in the file and the fix."""
