"""The base image of every host: a small Debian system, built once; each host has an overlay on it."""

import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import platformdirs

from console.lab import programs

SUITE = "bookworm"
PACKAGES = (
    *("systemd", "systemd-sysv", "dbus", "openssh-server", "sudo", "iproute2", "nftables", "procps"),
    *("haproxy", "nginx-light", "python3", "libcurl4", "ca-certificates"),
    *("keepalived", "cron", "openssl", "xfsprogs", "e2fsprogs", "fdisk", "cloud-guest-utils"),
    *("apache2", "php8.2-fpm", "php8.2-cli", "php8.2-mongodb", "podman", "crun", "netavark", "iptables", "docker.io"),
)
MASKED = (
    *("apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "fstrim.timer"),
    *("e2scrub_reap.service", "getty@.service", "console-getty.service", "systemd-timesyncd.service"),
    *("systemd-networkd-wait-online.service", "systemd-resolved.service", "systemd-networkd.service"),
    *("logrotate.timer", "man-db.timer", "systemd-udevd.service", "systemd-tmpfiles-clean.timer"),
    *("docker.service", "docker.socket", "containerd.service", "phpsessionclean.timer"),
)
LEFT_OFF = (
    *("haproxy.service", "nginx.service", "ssh.socket", "apache2.service", "php8.2-fpm.service"),
    *("podman.service", "podman.socket", "podman-restart.service", "podman-auto-update.service"),
    "podman-auto-update.timer",
)
"""Disabled in the base; each host enables the services of its role."""
EDITION = 2
"""Increase it when `_settle` changes: then the base is built again."""
CACHE = "WATCHKEEPER_HOSTS_CACHE"


def folder() -> Path:
    """The directory of the base images: `$WATCHKEEPER_HOSTS_CACHE`, or below the user's cache directory."""
    given = os.environ.get(CACHE)
    return Path(given).absolute() if given else platformdirs.user_cache_path("watchkeeper") / "hosts"


def ready(say: Callable[[str], None]) -> Path:
    """The directory of the base image; builds it if it is missing (some minutes, about 700 MB)."""
    return build_once(SUITE, PACKAGES, _settle, (MASKED, LEFT_OFF, EDITION), say)


def build_once(
    suite: str,
    packages: tuple[str, ...],
    complete: Callable[[Path], None],
    inputs: tuple[object, ...],
    say: Callable[[str], None],
) -> Path:
    """A Debian system with these packages and mongod. It is built again when the `inputs` of `complete` change."""
    recipe = repr((suite, packages, *inputs))
    base = folder() / f"base-{hashlib.sha256(recipe.encode()).hexdigest()[:10]}"
    if base.is_dir():
        return base
    folder().mkdir(parents=True, exist_ok=True)
    part = base.with_suffix(".part")
    shutil.rmtree(part, ignore_errors=True)
    say(f"making the base of all hosts in {base}: some minutes, once")
    # In its own mount namespace: an interrupted debootstrap leaves no mounts that a later removal would follow.
    own_mounts = ("unshare", "--mount", "--propagation", "private")
    _run(*own_mounts, "debootstrap", "--variant=minbase", f"--include={','.join(packages)}", suite, str(part))
    _copy_mongod(part)
    complete(part)
    part.rename(base)
    return base


def read_file(path: str) -> str:
    """A file as its package has installed it."""
    return (ready(print) / path.lstrip("/")).read_text()


def _copy_mongod(root: Path) -> None:
    """A mongod from conda-forge loads its own libraries from `../lib`."""
    program, target = Path(programs.find_mongod()).resolve(), root / "opt/mongodb"
    for name in ("bin", "lib"):
        (target / name).mkdir(parents=True)
    shutil.copy(program, target / "bin/mongod")
    for word in subprocess.check_output(["ldd", program], text=True).split():
        if word.startswith(f"{program.parent}/../lib/"):
            shutil.copy(word, target / "lib")
    (root / "usr/local/bin/mongod").symlink_to("/opt/mongodb/bin/mongod")


def _settle(root: Path) -> None:
    """Add the users, and disable services that start by themselves."""
    _run("chroot", str(root), "useradd", "--system", "--home-dir", "/var/lib/mongodb", "--create-home", "mongodb")
    _run("chroot", str(root), "useradd", "--create-home", "--shell", "/bin/bash", "--groups", "haproxy", "ops")
    for unit in MASKED:
        link = root / "etc/systemd/system" / unit
        link.unlink(missing_ok=True)
        link.symlink_to("/dev/null")
    _run("systemctl", f"--root={root}", "disable", "--quiet", *LEFT_OFF)
    journald = root / "etc/systemd/journald.conf.d/lab.conf"
    journald.parent.mkdir(parents=True, exist_ok=True)
    journald.write_text("[Journal]\nStorage=volatile\nRuntimeMaxUse=8M\n")
    for key in (root / "etc/ssh").glob("ssh_host_*"):
        key.unlink()  # each host gets its own
    shutil.rmtree(root / "var/cache/apt", ignore_errors=True)
    shutil.rmtree(root / "var/lib/apt/lists", ignore_errors=True)


def _run(*argv: str) -> None:
    """Run a command. Raises RuntimeError with the last lines of its output."""
    done = subprocess.run(argv, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    if done.returncode:
        end = "\n".join((done.stdout + done.stderr).strip().splitlines()[-8:])
        raise RuntimeError(f"{argv[0]} failed with status {done.returncode}: {end}")
