"""The units, files and packages whose changes can affect a node."""

import glob

from console.api import NodeLine
from plugins._shared.host.programs import list_programs
from plugins._shared.host.units import list_named_units

COMMON_PATHS = (
    *("/etc/hosts", "/etc/resolv.conf", "/run/systemd/resolve/resolv.conf", "/etc/nsswitch.conf"),
    *("/etc/ssl", "/etc/pki/tls", "/etc/pki/nginx", "/etc/pki/ca-trust/source", "/etc/letsencrypt/live"),
    *("/etc/nftables*", "/etc/iptables", "/etc/ufw", "/etc/firewalld", "/etc/sysconfig/*tables*"),
    *("/etc/sysctl.conf", "/etc/sysctl.d", "/etc/fstab"),
)
COMMON_PACKAGES = ("openssl*", "libssl*", "ca-certificates", "libc6", "glibc", "docker*", "containerd*", "podman")
UNIT_FOLDERS = (
    *("/etc/systemd/system", "/etc/systemd/system.control", "/lib/systemd/system"),
    *("/run/systemd/system", "/run/systemd/system.control"),
)


def list_unit_patterns(node: NodeLine) -> list[str]:
    """Return the patterns of the units that may belong to a node.

    A member with a named unit has no other mongod: a second one on its host is another node.
    """
    programs = [
        program for program in list_programs(node.roles) if not (node.service_units and "member" in program.roles)
    ]
    usual = [f"{unit}.service" for program in programs for unit in program.unit_patterns]
    return list(dict.fromkeys([*list_named_units(node), *usual]))


def list_path_patterns(node: NodeLine) -> list[str]:
    paths = [path for program in list_programs(node.roles) for path in program.folder_patterns]
    for unit in list_unit_patterns(node):
        paths += [f"{folder}/{unit}{suffix}" for folder in UNIT_FOLDERS for suffix in ("", ".d")]
        paths += [f"/etc/{folder}/{unit.removesuffix('.service')}" for folder in ("default", "sysconfig")]
    return [*paths, glob.escape(node.config_path), *COMMON_PATHS]


def list_package_patterns(node: NodeLine) -> list[str]:
    """Return the patterns of the packages that can affect a node, the most relevant first."""
    named = [unit.removesuffix(".service") for unit in node.service_units]
    return [
        *named,
        *(package for program in list_programs(node.roles) for package in program.package_patterns),
        *COMMON_PACKAGES,
    ]
