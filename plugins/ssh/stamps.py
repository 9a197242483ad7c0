"""One cheap look at a host, which shows whether a costly read has to be repeated.

Stamps use the time at which the kernel has last changed a file. Unlike the time of modification, no program can set it.
"""

from collections.abc import Sequence

from console.api import Completed, HostCommand

HOST_STAMP_ARGV = (
    *("find", "/etc", "/run/systemd/units", "-xdev", "(", "-path", "/etc", "-o", "-cmin", "-10"),
    *("(", "-path", "/etc/*", "-o", "-name", "*.service", ")", ")", "-printf", r"%C@ %p\n"),
)
"""Prints the times of /etc, of its recent changes, and of the recent starts of services, which also show a boot."""
HOST_STAMP_COMMAND = HostCommand(argv=HOST_STAMP_ARGV, timeout_s=2.0)


def make_file_stamp_argv(paths: Sequence[str]) -> tuple[str, ...]:
    return "find", "-L", *paths, "-maxdepth", "1", "-printf", r"%i %s %C@ %p\n"


def parse_file_stamp(paths: Sequence[str], result: Completed) -> str | None:
    """Return a text that changes with these files; None if this user cannot see one of the paths."""
    return result.stdout if all(f" {path}\n" in result.stdout for path in paths) else None
