"""Which of the installed kernels a reboot starts: the newest one, in the order of RPM and dpkg."""

import re
from collections.abc import Sequence

FLAVOUR_PATTERN = re.compile(r"(-[a-z]\w*)+$")
"""The flavour in a name such as `6.12.48+deb13-cloud-amd64`. It is no part of the version of the package."""
FAMILY_PATTERN = re.compile(r"(?<=\d)uek\b|\+(debug|rt|64k)\b|\.rt(?=\d)")
"""The family in the name of a kernel.

On RHEL and Oracle Linux, only an update of the default one changes what boots.
"""


def choose_next_kernel(running: str, installed: Sequence[str]) -> str:
    """Return the kernel that a reboot starts, or an empty text if none is installed.

    Of two flavours with the same version, it is the one that runs.
    """
    family = [name for name in installed if FAMILY_PATTERN.findall(name) == FAMILY_PATTERN.findall(running)]
    return max(family or installed, key=lambda name: (rank_kernel(name), name == running), default="")


def rank_kernel(name: str) -> list[list[tuple[int, str]]]:
    """A key for sorting. A number is newer than letters, so `553.16.1.el8_10` follows `553.el8_10`."""
    parts = FLAVOUR_PATTERN.sub("", name).split("-")
    segments = (re.findall(r"\d+|[A-Za-z]+", part) for part in parts)
    return [[(int(word), "") if word.isdigit() else (-1, word) for word in words] for words in segments]
