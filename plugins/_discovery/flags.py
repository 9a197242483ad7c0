"""What an application server needs so that a flag can drain it."""

import textwrap
from collections.abc import Mapping
from posixpath import join

from console import api
from plugins._shared.host.node_paths import PLAIN_PATH_PATTERN
from plugins.flag_file.settings import FlagSettings
from plugins.flag_file.web_server_lines import TEST_SUFFIX, format_apache_lines, format_nginx_lines

FIND_LOG_SCRIPT = """
ls -t "$@" /var/log/nginx/*access*log /var/log/apache2/*access*log /var/log/httpd/*access*log | head -n 1"""
"""Prints the access log that was written last, because the load balancer's checks never stop.

`config test` proves the choice.
"""
CONTAINER_LOG = "log/nginx/access.log"
"""The access log of Passwork's Docker build, relative to its folder on the host."""


def check_flag_path(path: str) -> None:
    """Raise ValueError if the settings of a flag do not accept this path."""
    FlagSettings(path=path)


async def find_access_log(shell: api.Shell, inventory: api.Inventory) -> str:
    folder = inventory.application_settings.get("directory")
    own_logs = [join(folder, CONTAINER_LOG)] if folder else []
    log = (await shell.run(["sh", "-c", FIND_LOG_SCRIPT, "sh", *own_logs])).stdout.strip()
    return log if PLAIN_PATH_PATTERN.fullmatch(log) else ""


async def propose_flags(shell: api.Shell, inventory: api.Inventory, path: str) -> tuple[Mapping[str, str], str]:
    """Return the proposed settings of a server's flag, and the instructions for its web server.

    If no unit shows which web server runs there, the text has the lines of both.
    """
    settings = FlagSettings(path=path)
    log = await find_access_log(shell, inventory)
    has_nginx = any("nginx" in name for name in inventory.services)
    has_apache = any("apache" in name or "httpd" in name for name in inventory.services)
    parts = [("Run:", f"sudo touch {settings.flag}{TEST_SUFFIX}\n")]
    if has_nginx or not has_apache:
        parts.append(("For nginx, add to the `server` block, and reload:", format_nginx_lines(settings)))
    if has_apache or not has_nginx:
        title = "For Apache, enable the modules rewrite and status, add to the top of <VirtualHost>, and reload:"
        parts.append((title, format_apache_lines(settings)))
    text = "".join(f"{title}\n{textwrap.indent(lines, '    ')}" for title, lines in parts)
    return {"access_log": log} if log else {}, text
