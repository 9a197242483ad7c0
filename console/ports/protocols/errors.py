"""The errors of changes and shells, and those of unexpected data."""

from console.base.values.reason import ReasonError

MALFORMED = (ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError)
"""The errors that Python raises while it converts data of another shape than expected, such as an infinite number."""


class Refused(ReasonError):
    """The target refused; nothing changed. The message is a sentence for the operator."""


class Unclear(ReasonError):
    """The change was sent and its answer is lost: its result is unknown until the cluster is read again."""


class ShellError(ReasonError):
    """The host could not be reached or would not run the command; the message has the reason and the fix."""
