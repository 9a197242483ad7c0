"""The version of Podman, which decides whether a container can be resized."""

import re

MIN_VERSION_WITH_RESIZE = (5, 1)
"""The first version that keeps a new size after a restart of the container."""


def parse_version(text: str) -> tuple[int, int] | None:
    """Return the major and minor version in the output of `podman --version`, or None if it has none."""
    match = re.search(r"(\d+)\.(\d+)", text)
    return (int(match[1]), int(match[2])) if match else None
