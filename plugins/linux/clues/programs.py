"""The units, files and packages of the programs of each role, on Debian and RHEL."""

import glob

from console.api import Immutable, NodeLine


class Program(Immutable):
    """Units, paths and packages are shell patterns."""

    roles: tuple[str, ...]
    units: tuple[str, ...]
    paths: tuple[str, ...]
    packages: tuple[str, ...]


PHP_PATHS = ("/etc/php/*/fpm", "/etc/php/*/mods-available", "/etc/php[.-]*", "/etc/opt/remi")
PROGRAMS = (
    Program(("app",), ("*php*-fpm",), PHP_PATHS, ("*php*-fpm", "*php*")),
    Program(("app", "balancer"), ("nginx",), ("/etc/nginx",), ("nginx", "*nginx*")),
    Program(("app",), ("apache2", "httpd"), ("/etc/apache2", "/etc/httpd"), ("apache2*", "httpd*", "mod_*")),
    Program(("balancer",), ("haproxy",), ("/etc/haproxy",), ("haproxy*",)),
    Program(("balancer",), ("keepalived",), ("/etc/keepalived",), ("keepalived",)),
    Program(("member",), ("mongod", "mongodb", "mongod[-@]*"), ("/etc/mongo*",), ("*mongodb*-server", "*mongodb*")),
)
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


def list_named_units(node: NodeLine) -> list[str]:
    suffixes = (".service", ".target", ".socket")
    return [unit if unit.endswith(suffixes) else f"{unit}.service" for unit in node.service_units]


def list_unit_patterns(node: NodeLine) -> list[str]:
    """A member with a named unit has no other mongod: a second one on its host is another node."""
    programs = [program for program in _list_programs(node) if not (node.service_units and "member" in program.roles)]
    usual = [f"{unit}.service" for program in programs for unit in program.units]
    return list(dict.fromkeys([*list_named_units(node), *usual]))


def list_path_patterns(node: NodeLine) -> list[str]:
    paths = [path for program in _list_programs(node) for path in program.paths]
    for unit in list_unit_patterns(node):
        paths += [f"{folder}/{unit}{suffix}" for folder in UNIT_FOLDERS for suffix in ("", ".d")]
        paths += [f"/etc/{folder}/{unit.removesuffix('.service')}" for folder in ("default", "sysconfig")]
    return [*paths, glob.escape(node.config_path), *COMMON_PATHS]


def list_package_patterns(node: NodeLine) -> list[str]:
    """The most relevant first."""
    named = [unit.removesuffix(".service") for unit in node.service_units]
    return [*named, *(package for program in _list_programs(node) for package in program.packages), *COMMON_PACKAGES]


def _list_programs(node: NodeLine) -> list[Program]:
    return [program for program in PROGRAMS if set(program.roles) & set(node.roles)]
