"""Hosts with a real apt, dnf or zypper, each with a root folder and a repository of its own."""

import os
import shutil
import subprocess
from abc import ABC, abstractmethod
from pathlib import Path

MANAGERS = ("apt-get", "dnf", "yum", "zypper")
SPEC = """\
Name: {name}
Version: {version}
Release: 1
Summary: a sample
License: none
BuildArch: noarch
{requirement}
{replacement}
%description
%files
"""


class PackageHost(ABC):
    """The programs in `path` find only this package manager, and it changes only the folder `root`."""

    manager: str

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.root = folder / "root"
        self.repository = folder / "repository"
        self.path = folder / "bin"
        for part in (self.root, self.repository, self.path):
            part.mkdir()
        for program in Path("/usr/bin").iterdir():
            if program.name not in MANAGERS:
                (self.path / program.name).symlink_to(program)
        self._configure()

    def run(self, *argv: str | Path) -> str:
        environment = {**os.environ, "PATH": f"{self.path}:/usr/sbin", "LC_ALL": "C"}
        return subprocess.check_output(argv, env=environment, text=True, stderr=subprocess.STDOUT, cwd=self.folder)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def wrap(self, program: str, options: str = "", variables: str = "") -> None:
        wrapper = self.path / program
        wrapper.unlink(missing_ok=True)
        wrapper.write_text(f'#!/bin/sh\n{variables} exec /usr/bin/{program} {options} "$@"\n')
        wrapper.chmod(0o755)

    def break_repository(self) -> None:
        shutil.rmtree(self.repository)

    @abstractmethod
    def _configure(self) -> None: ...

    @abstractmethod
    def publish(self, version: str, *names: str, requires: str = "") -> None: ...

    @abstractmethod
    def install(self, *names: str) -> None: ...

    @abstractmethod
    def hold(self, name: str) -> None: ...


class AptHost(PackageHost):
    manager = "apt-get"
    installed_size_kib = 1

    def _configure(self) -> None:
        for part in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/cache/apt/archives/partial", "var/log/apt"):
            (self.root / part).mkdir(parents=True)
        self.write("var/lib/dpkg/status", "")
        self.write("etc/apt/sources.list", f"deb [trusted=yes] copy:{self.repository} ./\n")
        settings = f'Dir "{self.root}"; APT::Sandbox::User root; DPkg::Options:: "--log={self.root}/dpkg.log";\n'
        self.write("apt.conf", f'{settings}DPkg::Options:: "--root={self.root}";\n')
        for program in ("apt-get", "apt-cache", "apt-mark"):
            self.wrap(program, variables=f"APT_CONFIG={self.root}/apt.conf")
        self.wrap("dpkg-query", f"--admindir={self.root}/var/lib/dpkg")

    def publish(self, version: str, *names: str, requires: str = "") -> None:
        for name in names:
            control = self.folder / "build/DEBIAN/control"
            control.parent.mkdir(parents=True, exist_ok=True, mode=0o755)
            fields = (
                f"Package: {name}\nVersion: {version}-1\nArchitecture: all\nMaintainer: test\nDepends: {requires}\n"
            )
            control.write_text(f"{fields}Installed-Size: {self.installed_size_kib}\nDescription: a sample\n")
            package = self.repository / f"{name}_{version}.deb"
            self.run("dpkg-deb", "--build", "-Znone", "build", package)
            digest = self.run("sha256sum", package).split()[0]
            with (self.repository / "Packages").open("a") as index:
                index.write(f"{control.read_text()}Filename: ./{package.name}\nSize: {package.stat().st_size}\n")
                index.write(f"SHA256: {digest}\n\n")

    def install(self, *names: str) -> None:
        self.run("apt-get", "update")
        self.run("apt-get", "install", "-y", *names)

    def hold(self, name: str) -> None:
        self.run("apt-mark", "hold", name)


class RpmHost(PackageHost):
    def publish(self, version: str, *names: str, requires: str = "", replaces: str = "") -> None:
        requirement = requires and f"Requires: {requires}"
        replacement = replaces and f"Obsoletes: {replaces}\nProvides: {replaces} = {version}"
        for name in names:
            spec = self.folder / "sample.spec"
            spec.write_text(SPEC.format(name=name, version=version, requirement=requirement, replacement=replacement))
            places = (f"--define=_topdir {self.folder}/build", f"--define=_rpmdir {self.repository}")
            self.run("rpmbuild", "--quiet", "-bb", *places, spec)
        self.run("createrepo_c", "--quiet", self.repository)


class DnfHost(RpmHost):
    manager = "dnf"

    def _configure(self) -> None:
        """As on Fedora, a repository that cannot be read is skipped."""
        self.write("etc/dnf/dnf.conf", "[main]\nskip_if_unavailable=True\n")
        self.write("etc/yum.repos.d/site.repo", f"[site]\nname=site\nbaseurl=file://{self.repository}\ngpgcheck=0\n")
        self.wrap("dnf", f"--installroot={self.root} --releasever=1")
        self.wrap("rpm", f"--root={self.root}")

    def install(self, *names: str) -> None:
        self.run("dnf", "install", "-y", *names)

    def hold(self, name: str) -> None:
        self.write("etc/dnf/dnf.conf", f"[main]\nskip_if_unavailable=True\nexclude={name}\n")

    def add_needs_restarting(self) -> bool:
        """Return whether apt has it. Its package is only unpacked, because it cannot be installed beside zypper."""
        if subprocess.call(["/usr/bin/apt-get", "download", "dnf-plugins-core"], cwd=self.folder):
            return False
        self.run("dpkg-deb", "--extract", *self.folder.glob("dnf-plugins-core_*.deb"), "core")
        modules = self.folder / "core/usr/lib/python3/dist-packages"
        (modules / "needs_restarting.py").hardlink_to(modules / "dnf-plugins/needs_restarting.py")
        options = f"--installroot={self.root} --releasever=1 --setopt=pluginpath={modules}"
        self.wrap("dnf", options, variables=f"PYTHONPATH={modules}")
        return True


class ZypperHost(RpmHost):
    manager = "zypper"

    def _configure(self) -> None:
        self.write("etc/zypp/repos.d/site.repo", f"[site]\nbaseurl=dir:{self.repository}\ngpgcheck=0\nautorefresh=0\n")
        self.wrap("zypper", f"--root {self.root}")
        self.wrap("rpm", f"--root={self.root}")

    def install(self, *names: str) -> None:
        self.run("zypper", "--non-interactive", "install", *names)

    def hold(self, name: str) -> None:
        self.run("zypper", "addlock", name)
