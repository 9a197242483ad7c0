"""A small disk for the journal of one operator, which is filled now and then."""

import asyncio
import ctypes
import os
import random
from contextlib import suppress
from pathlib import Path

from tests.faults.disturber import Faults

SIZE = b"size=16m,mode=700"
CLONE_NEWNS, MS_REC, MS_PRIVATE, MNT_DETACH = 0x00020000, 0x4000, 1 << 18, 2
CALM_S, LASTS_S = (20.0, 60.0), (2.0, 8.0)
"""The shortest and longest time between two full disks, and of one."""


def mount(folder: Path, options: bytes = SIZE) -> str:
    """Mount it in a mount namespace of this process, so that it disappears with it; else return why not."""
    libc = ctypes.CDLL(None, use_errno=True)
    folder.mkdir(mode=0o700)
    done = (
        libc.unshare(CLONE_NEWNS) == 0
        and libc.mount(b"none", b"/", None, MS_REC | MS_PRIVATE, None) == 0
        and libc.mount(b"tmpfs", bytes(folder), b"tmpfs", 0, options) == 0
    )
    return "" if done else f"a full disk: cannot mount one: {os.strerror(ctypes.get_errno())}"


def unmount(folder: Path) -> None:
    """Remove the disk, so that its folder can be deleted."""
    ctypes.CDLL(None).umount2(bytes(folder), MNT_DETACH)


async def fill_again_and_again(folder: Path, faults: Faults, seed: int) -> None:
    """Fill the disk and free it again, until this is cancelled."""
    chance, filler = random.Random(seed), folder / "filler"
    while True:
        await asyncio.sleep(chance.uniform(*CALM_S))
        with faults.outage(folder.name, "full disk"):
            try:
                with filler.open("ab", buffering=0) as file, suppress(OSError):
                    while True:
                        file.write(bytes(4096))
                await asyncio.sleep(chance.uniform(*LASTS_S))
            finally:
                filler.unlink(missing_ok=True)
