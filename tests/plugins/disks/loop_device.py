"""A new loop device on a sparse file; this needs root."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest


def run(*argv: object, stdin: str = "") -> str:
    return subprocess.run([*map(str, argv)], input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


@contextmanager
def attach_image(image: Path, size_bytes: int, table: str = "") -> Iterator[str]:
    """The path of the device; `table` is a script for sfdisk."""
    if os.geteuid() or not all(map(shutil.which, ("losetup", "sfdisk", "growpart", "mkfs.xfs"))):
        pytest.skip("needs root, and Debian's fdisk, cloud-guest-utils and xfsprogs")
    run("truncate", "--size", size_bytes, image)
    if table:
        run("sfdisk", "--quiet", image, stdin=table)
    device = run("losetup", "--find", "--show", "--partscan", image)
    try:
        if table:
            run("partx", "--update", device)
        yield device
    finally:
        run("losetup", "--detach", device)
        image.unlink()
