"""One host: a Debian system booted by systemd-nspawn in a network namespace and a mount namespace of its own.

Both namespaces belong to the process that starts it, and have no name: when that process is ended, its network
interfaces, its overlay and everything that runs in the host are gone with it.
"""

import os
import subprocess
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psutil

from console.lab.processes import identify

REBOOT_STATUS = 133
"""The exit status of systemd-nspawn --keep-unit after a reboot of the host."""
INIT = "/usr/sbin/lab-init"
"""Instead of --boot: makes the host's own control groups writable before systemd looks for them."""
INIT_SCRIPT = """\
#!/bin/sh
# systemd-nspawn mounts control groups version 1 read-only, and systemd leaves alone what it finds so.
for controller in memory cpu cpuacct; do
    ! [ -d /sys/fs/cgroup/$controller ] || mount -o remount,bind,rw /sys/fs/cgroup/$controller
done
exec /lib/systemd/systemd
"""
SHARED = "/opt/shared"
"""Where a host sees the folder `shared` of its directory, read-only."""
BOOT = f"""
set -e
read -r _
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" "$2/root"
set +e
while systemd-nspawn --quiet --register=no --keep-unit --console=pipe --link-journal=no --resolv-conf=off \\
    --timezone=off --capability=CAP_NET_ADMIN --system-call-filter=@memlock --bind-ro="$2/shared:{SHARED}" \\
    --notify-ready=no --network-namespace-path="/proc/$$/ns/net" --hostname="$3" --machine="$4-$3" \\
    --directory="$2/root" $5 {INIT} </dev/null; [ $? -eq {REBOOT_STATUS} ]
do :; done
"""
GROUPS = Path("/sys/fs/cgroup")
CONTROLLERS = ("unified", "systemd", "memory", "cpu", "cpuacct", "pids", "blkio", "cpuset", "devices", "freezer")
"""The hierarchies of cgroup version 1 in which each host has its own group; version 2 has only one hierarchy."""
KILL_PATIENCE_S = 20.0


@dataclass(frozen=True, slots=True)
class Process:
    """A process, identified by its pid and start time."""

    pid: int
    start_ticks: int
    """Since the boot, so that a step of the clock does not make it another process."""

    @classmethod
    def of(cls, pid: int) -> Process:
        """The process that has this pid now."""
        return cls(pid, identify(pid).start_ticks)

    @property
    def now(self) -> psutil.Process | None:
        """The process, or None if it has ended."""
        with suppress(psutil.Error):
            found = psutil.Process(self.pid)
            if identify(self.pid).start_ticks == self.start_ticks and _runs(found):
                return found
        return None

    def end(self) -> None:
        """Kill the process and all its descendants, and wait until they have ended."""
        if (found := self.now) is None:
            return
        ending = [found, *found.children(recursive=True)]
        for process in ending:
            with suppress(psutil.Error):
                process.kill()
        ends_s = time.monotonic() + KILL_PATIENCE_S
        while any(map(_runs, ending)) and time.monotonic() < ends_s:
            time.sleep(0.02)


def tagged(tag: str) -> list[Process]:
    """Every running process that was started with this tag, recorded or not."""
    started = psutil.process_iter(["pid", "cmdline"])
    return [Process.of(found.pid) for found in started if tag in (found.info["cmdline"] or ())]


def find_own_hosts() -> dict[str, Process]:
    """The running hosts that this process has started, by their tag and name."""
    hosts = {}
    for child in psutil.Process().children():
        with suppress(psutil.Error):
            match child.cmdline():
                case ["sh", "-c", script, *_, name, tag, _options] if script == BOOT:
                    hosts[f"{tag}-{name}"] = Process.of(child.pid)
    return hosts


def _runs(process: psutil.Process) -> bool:
    """Whether the process has ended; a zombie counts as ended."""
    with suppress(psutil.Error):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def prepare(base: Path, folder: Path, name: str, tag: str, nspawn_options: Sequence[str] = ()) -> Process:
    """Start the process that will boot the host: it has its namespaces, and waits for `go`."""
    for part in ("work", "root", "shared"):
        (folder / part).mkdir(exist_ok=True)
    (folder / "go").unlink(missing_ok=True)
    os.mkfifo(folder / "go")
    log = (folder / "console.log").open("ab")
    argv = ("unshare", "--mount", "--net", "--propagation", "private", "sh", "-c", BOOT, "boot")
    descriptor = os.open(folder / "go", os.O_RDWR)  # open both ends, so that neither blocks
    with log:
        child = subprocess.Popen(
            [*argv, str(base), str(folder), name, tag, " ".join(nspawn_options)],
            stdin=descriptor,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    os.close(descriptor)
    _join_groups(child.pid, f"{tag}-{name}")
    return in_namespaces(child, "sh")


def in_namespaces(child: subprocess.Popen[bytes], program: str) -> Process:
    """The process, as soon as `unshare` has created its namespaces and run the program. Raises RuntimeError."""
    # Reap the process when it ends, so that a long test session collects no zombies.
    threading.Thread(target=child.wait, daemon=True).start()
    ours, there = Path("/proc/self/ns/net").readlink(), Path("/proc", str(child.pid))
    for _ in range(500):
        if (there / "comm").read_text().strip() == program and (there / "ns/net").readlink() != ours:
            return Process.of(child.pid)
        time.sleep(0.01)
    child.kill()
    raise RuntimeError("unshare made no network namespace within 5 s")


def boot(folder: Path) -> None:
    """Let the prepared process boot its host."""
    (folder / "go").write_text("go\n")


def leader(process: Process) -> int | None:
    """The pid of the host's init process, as seen from outside; None while the host is not up."""
    if (found := process.now) is None:
        return None
    with suppress(psutil.Error):
        for child in found.children(recursive=True):
            with suppress(OSError):
                status = Path(f"/proc/{child.pid}/status").read_text()
                [pids] = [line.split()[1:] for line in status.splitlines() if line.startswith("NSpid:")]
                if len(pids) > 1 and pids[-1] == "1":
                    return child.pid
    return None


def make_entry_command(process: Process) -> list[str]:
    """The words before a command that runs in the host as root. Raises RuntimeError if the host is not up."""
    first = leader(process)
    if first is None:
        raise RuntimeError("the host is not up")
    return ["nsenter", "--target", str(first), "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--"]


def run(process: Process, argv: Sequence[str], *, patience_s: float = 30.0) -> subprocess.CompletedProcess[str]:
    """Run a command in the host as root. Raises RuntimeError if the host is not up."""
    return subprocess.run(
        [*make_entry_command(process), *argv],
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
        timeout=patience_s,
        stdin=subprocess.DEVNULL,
        env={"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"},
    )


def power_off(process: Process) -> None:
    """Kill everything in the host at once, as a power failure would; it does not start again."""
    process.end()


def leave_groups(name: str) -> None:
    """Remove the control groups of a host, and end what is left in them: its init outlasts a killed systemd-nspawn."""
    for top in groups(name):
        for process in _list_processes(top):
            process.end()
        for folder in sorted((top, *top.rglob("*/")), reverse=True) if top.is_dir() else ():
            _remove_group(folder)


def groups(name: str) -> list[Path]:
    """The control groups of a host: systemd-nspawn --keep-unit uses those in which it was started."""
    if (GROUPS / "cgroup.controllers").is_file():
        return [GROUPS / name]
    return [GROUPS / controller / name for controller in CONTROLLERS if (GROUPS / controller).is_dir()]


def _list_processes(group: Path) -> list[Process]:
    processes = []
    for path in group.rglob("cgroup.procs"):
        with suppress(OSError, psutil.Error):  # the group or a process has just ended
            processes += [Process.of(int(pid)) for pid in path.read_text().split()]
    return processes


def _join_groups(pid: int, name: str) -> None:
    for group in groups(name):
        group.mkdir(exist_ok=True)
        if group.parent.name == "cpuset":  # in version 1, a new group has no CPU and no memory node
            for setting in ("cpuset.cpus", "cpuset.mems"):
                (group / setting).write_text((group.parent / setting).read_text())
        (group / "cgroup.procs").write_text(str(pid))


def _remove_group(folder: Path) -> None:
    for _ in range(50):
        try:
            folder.rmdir()
        except FileNotFoundError:
            return
        except OSError:  # its last process is still ending
            time.sleep(0.02)
        else:
            return
