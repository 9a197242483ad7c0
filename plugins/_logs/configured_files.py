"""The log files that the configuration of a program names."""

import posixpath
import re
from collections.abc import Callable

from plugins._shared.host.programs import APACHE, HAPROXY, NGINX, PHP_FPM

VALUE_PATTERN = r"""("[^"\n]*"|'[^'\n]*'|[^\s;]+)"""
DATE_FORMAT_PATTERN = re.compile(r"%\w(?:[-_.]?%\w)*")


def _list_values(setting_pattern: str, config: str) -> list[str]:
    values = re.findall(setting_pattern + VALUE_PATTERN, config, re.MULTILINE | re.IGNORECASE)
    return [value.strip("\"'") for value in values]


def find_nginx_logs(config: str) -> list[str]:
    """Return the paths of the error logs in a configuration of nginx.

    The default is included, because nginx writes there until it has read its configuration.
    """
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
    """Return the paths of the logs in php.ini, php-fpm.conf and the pools.

    Relative paths get the prefix of the packages.
    """
    setting_pattern = r"^\s*(?:error_log|slowlog|php_(?:admin_)?value\[error_log\])[ \t]*=[ \t]*"
    paths = []
    for section in re.split(r"^\s*\[", config, flags=re.MULTILINE):
        pool = section.partition("]")[0]
        values = [value for value in _list_values(setting_pattern, section) if value not in ("", "syslog")]
        prefix = "/var" if pool == "global" else "/usr"
        paths += [posixpath.join(prefix, value.replace("$pool", pool)) for value in values]
    return paths


LOG_FINDERS_BY_PROGRAM: dict[str, tuple[Callable[[str], list[str]], ...]] = {
    NGINX.name: (find_nginx_logs,),
    APACHE.name: (find_apache_logs, find_php_logs),
    PHP_FPM.name: (find_php_logs,),
    HAPROXY.name: (lambda _: ["/var/log/haproxy.log", "/var/log/haproxy/haproxy.log"],),
}
"""How each program's logs are found. For mongod, the plugin of the replica set does it, because it knows the port."""
