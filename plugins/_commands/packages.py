"""What a host says about its packages: those that are installed, their updates, and whether they need a reboot."""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import partial

from msgspec.structs import replace

from console.api import Completed, PendingUpdate, UpdatedPart, UpdateState, Verification, join_names
from plugins._shared.host.facts import Fact
from plugins._shared.host.programs import MONGOD, list_programs
from plugins._shared.host.scripts import load_script

FIND_MANAGER_SCRIPT = load_script(__file__, "find_manager.sh")
INSTALLED_SCRIPT = FIND_MANAGER_SCRIPT + load_script(__file__, "list_installed.sh")
UPDATES_SCRIPT = FIND_MANAGER_SCRIPT + load_script(__file__, "list_updates.sh")
DOWNLOAD_SCRIPT = FIND_MANAGER_SCRIPT + load_script(__file__, "download.sh")
REBOOT_NEED_SCRIPT = load_script(__file__, "ask_reboot_need.sh")
PATTERNS_BY_PART = {
    UpdatedPart.KERNEL: (
        *("linux-image-*", "proxmox-kernel-*", "kernel", "kernel-core", "kernel-*-core"),
        *("kernel-uek", "kernel-rt", "kernel-default", "kernel-default-base", "kernel-azure"),
    ),
    UpdatedPart.DATABASE: MONGOD.package_patterns[:1],
    UpdatedPart.BALANCER: tuple(program.package_patterns[0] for program in list_programs(["balancer"])),
}
SECTION_PATTERN = re.compile(r"^== (.+)\n", re.MULTILINE)
APT_PATTERN = re.compile(r"^(?:Inst|Conf) ([^\s:]+)\S* (?:\[\S+\] )?\((\S+)", re.MULTILINE)
"""Matches the name and the version of a package in a dry run of apt.

A package that a failed patch has not configured has only a line `Conf`.
"""
APT_KEPT_BACK_PATTERN = re.compile(r"^The following .* (?:kept back|phasing):\n((?: .*\n)+)", re.MULTILINE)
DNF_PATTERN = re.compile(r"^(\S+)\.\w+\s+(\d\S*-\S+)\s+\S+ *$", re.MULTILINE)
"""Matches the name and the version of an update that dnf lists. A long name has a line of its own."""
ZYPPER_PATTERN = re.compile(r'<(?:update|solvable) (?=[^>]*\bname="([^"]+)")(?=[^>]* edition="([^"]+)")')
ZYPPER_NEW_PATTERN = re.compile(r"<to-install>(.*?)</to-install>", re.DOTALL)
ZYPPER_LOCK_PATTERN = re.compile(r"<name>([^<]+)</name>")
MAX_NAMED_REASONS = 3


class InstalledPackages(Fact[frozenset[str]]):
    """The installed packages, each as `name version`. A kernel can be installed in several versions."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", INSTALLED_SCRIPT

    def parse(self, result: Completed) -> frozenset[str]:
        rows = (line.split() for line in result.stdout.splitlines())
        absent = ("not-installed", "config-files")
        return frozenset(f"{name} {version}" for name, version, state in rows if state not in absent)


class PendingUpdates(Fact[tuple[PendingUpdate, ...]]):
    """The pending updates according to the lists that the host has now, without a request to a repository."""

    needs_root = True
    installed: frozenset[str]

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", UPDATES_SCRIPT

    def parse(self, result: Completed) -> tuple[PendingUpdate, ...]:
        manager, *parts = SECTION_PATTERN.split(result.stdout)
        sections = dict(zip(parts[::2], parts[1::2], strict=True))
        read_dnf = partial(_read_dnf, installed={package.partition(" ")[0] for package in self.installed})
        readers: dict[str, Reader] = {"apt-get": _read_apt, "dnf": read_dnf, "yum": read_dnf, "zypper": _read_zypper}
        versions, held, known = readers[manager.strip()](sections)
        updates = [self._make_update(name, version) for name, version in versions.items()]
        for name in known - versions.keys():
            updates.append(PendingUpdate(name=name, state=UpdateState.HELD if name in held else UpdateState.BLOCKED))
        return tuple(sorted(updates, key=lambda update: update.name))

    def _make_update(self, name: str, version: str) -> PendingUpdate:
        part = next((part for part, patterns in PATTERNS_BY_PART.items() if _matches(name, patterns)), None)
        update = PendingUpdate(name=name, part=part)
        if part is not UpdatedPart.DATABASE:
            return update
        installed = (package.rpartition(" ")[2] for package in self.installed if package.startswith(f"{name} "))
        old_version = next(map(_drop_epoch, installed), None)
        return replace(update, installed_version=old_version, new_version=_drop_epoch(version))


type Listing = tuple[dict[str, str], set[str], set[str]]
"""The versions that would be installed by name, the names that are held back, and all names with an update."""
type Reader = Callable[[dict[str, str]], Listing]


def _read_apt(sections: dict[str, str]) -> Listing:
    """Parse the updates that apt lists.

    What would be installed without holds and phasing is held, also if it only depends on a held package.
    """
    kept_back = " ".join(APT_KEPT_BACK_PATTERN.findall(sections["installable"]))
    held = {name for name, _ in APT_PATTERN.findall(sections["without holds"])} | _split_names(sections["holds"])
    return dict(APT_PATTERN.findall(sections["installable"])), held, _split_names(kept_back)


def _read_dnf(sections: dict[str, str], installed: Collection[str]) -> Listing:
    """Parse the updates that dnf or yum lists.

    None is known to be blocked: dnf fails at an update that it cannot install, or it leaves it pending.
    """
    without_holds = set(_list_dnf_versions(sections["without holds"], installed))
    return _list_dnf_versions(sections["installable"], installed), without_holds, without_holds


def _list_dnf_versions(output: str, installed: Collection[str]) -> dict[str, str]:
    """Return the versions of the upgrades, and of the new packages that replace others.

    dnf lists the latter also if they are installed.
    """
    upgrades, _, replacements = output.partition("Obsoleting Packages")
    new = {name: version for name, version in DNF_PATTERN.findall(replacements) if name not in installed}
    return new | dict(DNF_PATTERN.findall(upgrades))


def _read_zypper(sections: dict[str, str]) -> Listing:
    """Parse the updates that zypper lists. Only its dry run shows a package that replaces another."""
    known = {name for name, _ in ZYPPER_PATTERN.findall(sections["without holds"])}
    locks = ZYPPER_LOCK_PATTERN.findall(sections["holds"])
    new = "".join(ZYPPER_NEW_PATTERN.findall(sections["dry run"]))
    return (
        dict(ZYPPER_PATTERN.findall(sections["installable"] + new)),
        {name for name in known if _matches(name, locks)},
        known,
    )


def _split_names(text: str) -> set[str]:
    """Return the package names in a text, without their architectures."""
    return {word.partition(":")[0] for word in text.split()}


def _matches(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def _drop_epoch(version: str) -> str:
    return version.rpartition(":")[2]


class RebootNeed(Fact[Verification | None]):
    """The check that no tool of the system asks for a reboot; None if the host has no such tool."""

    needs_root = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", REBOOT_NEED_SCRIPT

    def parse(self, result: Completed) -> Verification | None:
        _, *parts = SECTION_PATTERN.split(result.stdout)
        answers = dict(zip(parts[::2], parts[1::2], strict=True))
        for tool, output in answers.items():
            if reasons := list(_list_reboot_reasons(output)):
                more = len(reasons) - MAX_NAMED_REASONS
                named = ", ".join(reasons[:MAX_NAMED_REASONS]) + (f", and {more} more" if more > 0 else "")
                return Verification(False, f"{tool} asks for it because of {named}")
        return Verification(True, f"{join_names(answers)} found no reason") if answers else None


def _list_reboot_reasons(output: str) -> Iterator[str]:
    """Yield the reasons for a reboot in the output of a tool.

    The services that the run has stopped are not among them, because they have no process.
    """
    if re.search(r"^NEEDRESTART-KSTA: [23]", output, re.MULTILINE):
        yield "the kernel"
    if re.search(r"^NEEDRESTART-UCSTA: 2", output, re.MULTILINE):
        yield "the microcode"
    yield from re.findall(r"^(?:NEEDRESTART-SVC:|  \*) (.+)", output, re.MULTILINE)
