"""Finds mongod and haproxy: in `$WATCHKEEPER_<PROGRAM>`, on this machine, or in the user's cache after a download."""

import fcntl
import hashlib
import os
import platform
import shutil
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import platformdirs

from console.lab import downloads
from console.lab.error import LabError

SBIN_PATH = "/usr/local/sbin:/usr/sbin:/sbin"
"""More folders to search. Debian installs haproxy there, and the PATH of most users does not contain them."""
REQUIRED_DISK_MB = {"mongod": 600, "haproxy": 150}
"""The free space that the download of each program needs."""

ProgressCallback = Callable[[str], None]
Downloader = Callable[[Path], None]
print_message = partial(print, file=sys.stderr)


def find_mongod(report: ProgressCallback = print_message) -> str:
    """Return the path of mongod. Raises LabError."""
    edition = hashlib.sha256(downloads.MONGODB_LOCK_FILE.read_bytes()).hexdigest()[:12]
    return _find("mongod", "conda-forge", edition, downloads.download_mongodb, report)


def find_haproxy(report: ProgressCallback = print_message) -> str:
    """Return the path of haproxy. Raises LabError."""
    edition = "".join(platform.libc_ver())  # another release of the distribution needs another package
    return _find("haproxy", "the distribution", edition, downloads.download_haproxy, report)


def _find(name: str, source: str, edition: str, download: Downloader, report: ProgressCallback) -> str:
    variable = f"WATCHKEEPER_{name.upper()}"
    if override := os.environ.get(variable):
        if not (Path(override).is_file() and os.access(override, os.X_OK)):
            fix = "correct it, or unset it to use the installed program"
            raise LabError(f"${variable}: {override} is not an executable file; {fix}")
        return str(Path(override).absolute())
    if installed := shutil.which(name) or shutil.which(name, path=SBIN_PATH):
        return installed
    try:
        return _fill_cache(name, source, edition, download, report)
    except (LabError, OSError) as error:
        raise LabError(f"Cannot download {name}: {error}. Try again, install {name}, or set ${variable}") from None


def _fill_cache(name: str, source: str, edition: str, download: Downloader, report: ProgressCallback) -> str:
    """Return the path of a cached program. Its folder appears only when the download is complete and runs."""
    cache = platformdirs.user_cache_path("watchkeeper").absolute() / "programs"
    folder = cache / f"{name}-{edition}"
    unfinished = cache / "unfinished"
    program = folder / "bin" / name
    if program.exists():
        return str(program)
    report(f"{name} is not installed. Downloading it from {source} to {cache}")
    cache.mkdir(mode=0o700, parents=True, exist_ok=True)
    with (cache / "lock").open("wb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            report("Waiting for the download of another command")
            fcntl.flock(lock, fcntl.LOCK_EX)
        if program.exists():
            return str(program)
        for leftover in (unfinished, folder):
            shutil.rmtree(leftover, ignore_errors=True)
        if shutil.disk_usage(cache).free < REQUIRED_DISK_MB[name] * 1e6:
            raise LabError(f"{cache} needs {REQUIRED_DISK_MB[name]} MB of free space ($XDG_CACHE_HOME moves it)")
        try:
            (unfinished / "bin").mkdir(parents=True)
            download(unfinished)
            downloads.run_command(unfinished / "bin" / name, "--version" if name == "mongod" else "-v")
            unfinished.rename(folder)
        finally:
            shutil.rmtree(unfinished, ignore_errors=True)
    return str(program)
