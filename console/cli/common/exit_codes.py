"""The documented exit codes: each exception of a command becomes a message on stderr and a code."""

import errno
import io
import os
import sys
from collections.abc import Callable
from traceback import format_exc

import click

from console.base.secrets import describe_error, hide_secrets
from console.base.system.error import OperatorError
from console.base.values.text import shorten_middle
from console.cli.common.echo import echo, redirect_to_devnull

EXIT_INTERRUPTED = 130
MAX_LINE_LENGTH = 4000
"""The longest line of an error that is printed whole. A longer one repeats an oversized input."""


def run_for_exit_code(command: Callable[[], int | None]) -> int:
    """Run a command and return its exit code; exceptions are printed without a traceback."""
    try:
        return command() or 0
    except click.exceptions.Exit as request:
        return request.exit_code
    except click.ClickException as error:
        message = io.StringIO()
        error.show(message)
        echo(_shorten_lines(message.getvalue()), err=True, nl=False)
        return error.exit_code
    except OperatorError as failure:
        echo(_shorten_lines(f"Error: {failure}"), err=True)
        return 2
    except click.Abort, KeyboardInterrupt:
        return EXIT_INTERRUPTED
    except BrokenPipeError:
        redirect_to_devnull(sys.stdout)
        return 0
    except Exception as crash:  # noqa: BLE001 - Python's own report may show secrets
        echo(hide_secrets(format_exc()) if os.environ.get("WATCHKEEPER_TRACEBACK") else _explain_crash(crash), err=True)
        return 1


def _shorten_lines(message: str) -> str:
    return "\n".join(shorten_middle(line, MAX_LINE_LENGTH) for line in message.split("\n"))


def _explain_crash(crash: Exception) -> str:
    if getattr(crash, "errno", None) in (errno.EMFILE, errno.ENFILE):
        return "Error: Too many open files. Raise the limit: `ulimit -n 1024`"
    if isinstance(crash, PermissionError) and crash.filename:
        fix = "Check the owner and mode of it and of the directories above it"
        return f"Error: Cannot access {crash.filename}: {crash.strerror}. {fix}"
    if isinstance(crash, UnicodeEncodeError) and sys.getfilesystemencoding() != "utf-8":
        return "Error: A path or a command has a character that this locale lacks. Set LC_ALL=C.UTF-8"
    return f"Unexpected error: {describe_error(crash)}\nThis is a bug. Set WATCHKEEPER_TRACEBACK=1 to see the traceback"
