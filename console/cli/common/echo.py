"""Prints text; control characters, which could change the terminal or hide a part of the text, are made visible."""

import errno
import io
import json
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TextIO

import click
import msgspec

from console.base.values.text import make_printable

NON_ASCII_PATTERN = re.compile(r"[^\x00-\x7e]")


def echo(text: str = "", *, err: bool = False, nl: bool = True) -> None:
    """Print text with its line breaks to stdout or stderr."""
    click.echo(make_printable(text), err=err, nl=nl)  # noqa: TID251 - the filter itself


def echo_json(document: object) -> None:
    """Print one JSON document on one line, and flush it."""
    echo_encoded_json(msgspec.json.encode(document, enc_hook=str.__str__).decode())  # a Reason as plain text


def echo_encoded_json(document: str) -> None:
    """Print encoded JSON, with invisible characters as \\u escapes: its content stays the same."""
    sys.stdout.buffer.write(NON_ASCII_PATTERN.sub(_escape, document).encode() + b"\n")
    sys.stdout.buffer.flush()


def replace_unencodable_output() -> None:
    """Print `?` for a character that the encoding of stdout lacks; stderr already escapes such characters."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace")


def redirect_to_devnull(stream: TextIO) -> None:
    """Replace a closed output, which would cause another error at exit."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


def flush_before_exit() -> None:
    """Discard what a closed terminal or pipe has not accepted; otherwise Python replaces the exit code by 120."""
    for stream in filter(None, (sys.stdout, sys.stderr)):
        try:
            stream.flush()
        except OSError as error:
            if error.errno in (errno.EIO, errno.EPIPE):
                redirect_to_devnull(stream)


@contextmanager
def ignore_output_errors() -> Iterator[None]:
    """Ignore the errors of printing in this block: a closed terminal or pipe must not end a change."""
    with suppress(OSError, SystemExit):  # rich exits at a closed pipe
        try:
            yield
        except BrokenPipeError:
            redirect_to_devnull(sys.stdout)


def _escape(match: re.Match[str]) -> str:
    character = match[0]
    return character if make_printable(character) == character else json.dumps(character)[1:-1]
