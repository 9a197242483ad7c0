"""The programs that write logs: their units, their configuration on Debian and RHEL, and the log files in it."""

import posixpath
import re
from collections.abc import Callable

from console.api import Immutable

VALUE_PATTERN = r"""("[^"\n]*"|'[^'\n]*'|[^\s;]+)"""
DATE_FORMAT_PATTERN = re.compile(r"%\w(?:[-_.]?%\w)*")


def _list_values(setting_pattern: str, config: str) -> list[str]:
    values = re.findall(setting_pattern + VALUE_PATTERN, config, re.MULTILINE | re.IGNORECASE)
    return [value.strip("\"'") for value in values]


def find_nginx_logs(config: str) -> list[str]:
    """The default is included, because nginx writes there until it has read its configuration."""
    values = _list_values(r"(?:^|[\s;{}])error_log\s+", re.sub(r"#.*", "", config))
    paths = [value for value in values if value != "stderr" and not value.startswith(("syslog:", "memory:"))]
    return [*(posixpath.join("/usr/share/nginx", path) for path in paths), "/var/log/nginx/error.log"]


def find_apache_logs(config: str) -> list[str]:
    variables = {"APACHE_LOG_DIR": "/var/log/apache2"}
    for name, value in re.findall(rf"^\s*(?:export|Define)\s+(\w+)[= \t]+{VALUE_PATTERN}", config, re.MULTILINE):
        variables[name] = value.strip("\"'").replace("$SUFFIX", "")
    config = re.sub(r"\$\{(\w+)}", lambda match: variables.get(match[1], match[0]), config)
    root = next(iter(_list_values(r"^\s*ServerRoot\s+", config)), "/etc/apache2")
    paths = []
    for value in _list_values(r"^\s*ErrorLog\s+", config):
        if value.startswith("|"):  # such as `|rotatelogs /var/log/error.%Y-%m-%d 86400`
            targets = [word for word in value.lstrip("|$ ").split()[1:] if word.startswith("/")]
            paths += [DATE_FORMAT_PATTERN.sub("*", path) if "%" in path else f"{path}*" for path in targets[-1:]]
        elif value.partition(":")[0] != "syslog":
            paths.append(posixpath.join(root, value))
    return paths or ["/var/log/apache2/error.log", "/var/log/httpd/error_log"]


def find_php_logs(config: str) -> list[str]:
    """Those in php.ini, php-fpm.conf and the pools. Relative paths have the prefix of the packages."""
    setting_pattern = r"^\s*(?:error_log|slowlog|php_(?:admin_)?value\[error_log\])[ \t]*=[ \t]*"
    paths = []
    for section in re.split(r"^\s*\[", config, flags=re.MULTILINE):
        pool = section.partition("]")[0]
        values = [value for value in _list_values(setting_pattern, section) if value not in ("", "syslog")]
        prefix = "/var" if pool == "global" else "/usr"
        paths += [posixpath.join(prefix, value.replace("$pool", pool)) for value in values]
    return paths


class Program(Immutable, kw_only=True):
    """A program that may run on a node."""

    name: str
    roles: tuple[str, ...]
    name_patterns: tuple[str, ...]
    """The names of its units and of its executable."""
    config_patterns: tuple[str, ...] = ()
    """Its main configuration, unless its unit names another one."""
    extra_config_patterns: tuple[str, ...] = ()
    """What it reads without an `include`."""
    log_finders: tuple[Callable[[str], list[str]], ...] = ()


MONGOD = Program(name="mongod", roles=("member",), name_patterns=("mongod", "mongodb"))
"""The plugin of the replica set finds its file, because it knows the member's port."""
KEEPALIVED = Program(name="keepalived", roles=("balancer",), name_patterns=("keepalived",))
PROGRAMS = (
    Program(
        name="nginx",
        roles=("app", "balancer"),
        name_patterns=("nginx",),
        config_patterns=("/etc/nginx/nginx.conf",),
        log_finders=(find_nginx_logs,),
    ),
    Program(
        name="Apache",
        roles=("app",),
        name_patterns=("apache2", "httpd"),
        config_patterns=("/etc/apache2/apache2.conf", "/etc/httpd/conf/httpd.conf"),
        extra_config_patterns=("/etc/apache2/envvars", "/etc/php/*/apache2/php.ini", "/etc/php/*/apache2/conf.d"),
        log_finders=(find_apache_logs, find_php_logs),
    ),
    Program(
        name="PHP-FPM",
        roles=("app",),
        name_patterns=("php*-fpm*",),
        config_patterns=("/etc/php/*/fpm/php-fpm.conf", "/etc/php-fpm.conf", "/etc/opt/remi/*/php-fpm.conf"),
        extra_config_patterns=(
            *("/etc/php/*/fpm/php.ini", "/etc/php/*/fpm/conf.d"),
            *("/etc/php.ini", "/etc/php.d", "/etc/opt/remi/*/php.ini"),
        ),
        log_finders=(find_php_logs,),
    ),
    Program(
        name="HAProxy",
        roles=("balancer",),
        name_patterns=("haproxy",),
        config_patterns=("/etc/haproxy/haproxy.cfg",),
        log_finders=(lambda _: ["/var/log/haproxy.log", "/var/log/haproxy/haproxy.log"],),
    ),
    KEEPALIVED,
    MONGOD,
)
