"""What a reboot of a Linux host would change."""

import glob
import re
from collections.abc import Sequence

from console import api
from console.internal_api import Kernels
from plugins._shared.host.needs import list_lost_folders
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.programs import list_programs
from plugins._shared.host.scripts import load_script
from plugins.linux.clues.scope import UNIT_FOLDERS, list_unit_patterns

from .mounts import MountTables, judge_boot_devices, judge_mounts

DEADLINE_S = 10.0
KERNELS_SCRIPT = load_script(__file__, "kernels.sh")
SELINUX_SCRIPT = load_script(__file__, "selinux.sh")
REBOOT_MARKS = ("/run/reboot-required", "/run/reboot-needed")
"""The files with which Ubuntu and SUSE ask for a reboot."""
REBOOT_MARK_SCRIPT = f'[ -n "$WATCHKEEPER_LAB_NODE" ] || ls -d {" ".join(REBOOT_MARKS)} 2>/dev/null || true'
FILE_STAMP_SCRIPT = load_script(__file__, "file_stamp.sh")
HIDDEN_FILES_SCRIPT = load_script(__file__, "hidden_files.sh")
ENABLED_UNITS = "/etc/systemd/system/*.wants"
BOOT_PATTERNS = (
    *("/etc/fstab", "/etc/crypttab", "/etc/hosts", "/etc/tmpfiles.d", "/etc/systemd/system/*.mount"),
    *("/etc/passwd", "/etc/group", "/etc/sysctl.*", "/etc/selinux/config"),
    *("/boot/vmlinuz-*", *REBOOT_MARKS, f"{ENABLED_UNITS}/docker.service"),
)
VOLATILE_FOLDERS = ("/run/", "/var/run/", "/dev/std", "/dev/fd/", "/proc/")
"""The folders whose files come and go with the processes."""
STATE_FOLDER_PATTERN = re.compile(r"/(cache|logs?|run|spool|tmp|var/lib/(apache2|haproxy|mongo\w*|nginx|php))(/|$)")
"""The folders for the state of programs. They are closed on many hosts, and no test reads what is in them."""
FLAVOUR_PATTERN = re.compile(r"(-[a-z]\w*)+$")
"""The flavour in a name such as `6.12.48+deb13-cloud-amd64`. It is no part of the version of the package."""
FAMILY_PATTERN = re.compile(r"(?<=\d)uek\b|\+(debug|rt|64k)\b|\.rt(?=\d)")
"""The family in the name of a kernel.

On RHEL and Oracle Linux, only an update of the default one changes what boots.
"""


class LinuxBoot:
    """Checks what a reboot would change on the host of one node. It needs no root, and its methods raise ReadError."""

    def __init__(self, context: api.Context, node: str) -> None:
        self._commands = make_node_runner(context, DEADLINE_S, host=context.hosts[node])
        self._node = next(line for line in context.lines if line.name == node)

    async def verify_mounts(self, paths: Sequence[str]) -> api.Verification:
        tables, resolved, lost = await api.run_together(
            self._commands.read_fact(MountTables()),
            self._commands.read(["realpath", "-qm", "--", "/", *paths], statuses=(0, 1)),
            # Not those of sockets: they may belong to another program, which creates its folder itself.
            list_lost_folders(self._commands, [path for path in paths if path.endswith(".pid")]),
        )
        result = await judge_mounts(self._commands, tables, [*paths, *resolved.splitlines()])
        if lost and result.is_passed is not False:
            detail = f"/run is emptied at boot, and nothing creates {api.join_names(lost)} for the PID file"
            return api.Verification(False, detail, "set `RuntimeDirectory` in the unit, or add it to /etc/tmpfiles.d")
        return result

    async def verify_boot_devices(self) -> api.Verification:
        return judge_boot_devices(await self._commands.read_fact(MountTables()))

    async def find_security_fault(self) -> api.Verification | None:
        """Return a failed or unchecked result if SELinux would begin to enforce at the next boot, or else None.

        SELinux that is disabled now may also be missing from the kernel, so only a permissive one fails.
        """
        if not (mode := (await self._commands.read(["sh", "-c", SELINUX_SCRIPT])).strip()):
            return None
        detail = f"SELinux is {mode} now, but enforcing in /etc/selinux/config, and may then deny what works now"
        fix = f"test the services while it is enforcing, or set SELINUX={mode} in that file"
        return api.Verification(False if mode == "permissive" else None, detail, fix)

    async def read_kernels(self) -> Kernels:
        """Return the running kernel, and that of the next boot. Boot loaders start the newest one by default."""
        running, _, installed = (await self._commands.read(["sh", "-c", KERNELS_SCRIPT])).partition("\n")
        return Kernels(running=running, next=choose_next_kernel(running, installed.split()))

    async def find_reboot_reason(self) -> str | None:
        marks = (await self._commands.read(["sh", "-c", REBOOT_MARK_SCRIPT])).split()
        return f"an update has created {marks[0]}" if marks else None

    async def read_file_stamp(self, paths: Sequence[str]) -> str:
        return await self._commands.read(["sh", "-c", FILE_STAMP_SCRIPT, "sh", *self._list_patterns(paths)])

    async def has_hidden_files(self, paths: Sequence[str]) -> bool:
        found = await self._commands.read(["sh", "-c", HIDDEN_FILES_SCRIPT, "sh", *self._list_patterns(paths)])
        return any(not STATE_FOLDER_PATTERN.search(path) for path in found.splitlines())

    def _list_patterns(self, paths: Sequence[str]) -> tuple[str, str]:
        """The trees and the single paths that decide how the node starts, with one pattern on each line."""
        patterns = [path for program in list_programs(self._node.roles) for path in program.folder_patterns]
        for unit in list_unit_patterns(self._node):
            patterns += [f"{folder}/{unit}*" for folder in (*UNIT_FOLDERS, ENABLED_UNITS)]
        trees = "\n".join([*patterns, *BOOT_PATTERNS])
        # Only absolute paths, because `find` could take anything else for an action.
        absolute = (path for path in ("/", *paths) if path.startswith("/") and "\n" not in path)
        single = "\n".join(glob.escape(path) for path in absolute if not path.startswith(VOLATILE_FOLDERS))
        return trees, single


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
