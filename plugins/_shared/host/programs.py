"""The programs that may run on a node: their names, units, files and packages on Debian and RHEL."""

import re
from collections.abc import Collection
from posixpath import basename

from console.api import Immutable


class Program(Immutable, kw_only=True):
    """One known program. Its units, paths and packages are shell patterns."""

    name: str
    roles: tuple[str, ...]
    executable_pattern: str
    """A regular expression for the name of its executable."""
    unit_patterns: tuple[str, ...]
    """The names of its units, without `.service`."""
    config_patterns: tuple[str, ...] = ()
    """Its main configuration, unless its unit names another one."""
    extra_config_patterns: tuple[str, ...] = ()
    """What it reads without an `include`."""
    folder_patterns: tuple[str, ...]
    """The folders in which a change can affect it."""
    package_patterns: tuple[str, ...]
    """The names of its packages, the most relevant first."""

    def is_run_by(self, path: str) -> bool:
        return re.fullmatch(self.executable_pattern, basename(path)) is not None


NGINX = Program(
    name="nginx",
    roles=("app", "balancer"),
    executable_pattern="nginx(-debug)?|openresty",
    unit_patterns=("nginx",),
    config_patterns=("/etc/nginx/nginx.conf",),
    folder_patterns=("/etc/nginx",),
    package_patterns=("nginx", "*nginx*"),
)
APACHE = Program(
    name="Apache",
    roles=("app",),
    executable_pattern="apache2?ctl|apache2|httpd",
    unit_patterns=("apache2", "httpd"),
    config_patterns=("/etc/apache2/apache2.conf", "/etc/httpd/conf/httpd.conf"),
    extra_config_patterns=("/etc/apache2/envvars", "/etc/php/*/apache2/php.ini", "/etc/php/*/apache2/conf.d"),
    folder_patterns=("/etc/apache2", "/etc/httpd"),
    package_patterns=("apache2*", "httpd*", "mod_*"),
)
PHP_FPM = Program(
    name="PHP-FPM",
    roles=("app",),
    executable_pattern=r"php[\d.]*-fpm[\d.]*",
    unit_patterns=("*php*-fpm*",),
    config_patterns=("/etc/php/*/fpm/php-fpm.conf", "/etc/php-fpm.conf", "/etc/opt/remi/*/php-fpm.conf"),
    extra_config_patterns=(
        *("/etc/php/*/fpm/php.ini", "/etc/php/*/fpm/conf.d"),
        *("/etc/php.ini", "/etc/php.d", "/etc/opt/remi/*/php.ini"),
    ),
    folder_patterns=("/etc/php/*/fpm", "/etc/php/*/mods-available", "/etc/php[.-]*", "/etc/opt/remi"),
    package_patterns=("*php*-fpm", "*php*"),
)
HAPROXY = Program(
    name="HAProxy",
    roles=("balancer",),
    executable_pattern="haproxy",
    unit_patterns=("haproxy",),
    config_patterns=("/etc/haproxy/haproxy.cfg",),
    folder_patterns=("/etc/haproxy",),
    package_patterns=("haproxy*",),
)
KEEPALIVED = Program(
    name="keepalived",
    roles=("balancer",),
    executable_pattern="keepalived",
    unit_patterns=("keepalived",),
    folder_patterns=("/etc/keepalived",),
    package_patterns=("keepalived",),
)
MONGOD = Program(
    name="mongod",
    roles=("member",),
    executable_pattern="mongod",
    unit_patterns=("mongod", "mongodb", "mongod[-@]*"),
    folder_patterns=("/etc/mongo*",),
    package_patterns=("*mongodb*-server", "*mongodb*"),
)
PROGRAMS = (NGINX, APACHE, PHP_FPM, HAPROXY, KEEPALIVED, MONGOD)


def list_programs(roles: Collection[str]) -> list[Program]:
    return [program for program in PROGRAMS if not set(program.roles).isdisjoint(roles)]
