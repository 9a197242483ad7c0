"""What an application server needs so that a flag can drain it."""

import textwrap

from console import api
from plugins.flag_file.settings import FlagSettings
from plugins.flag_file.web_server_lines import TEST_SUFFIX, format_apache_lines, format_nginx_lines


def check_flag_path(path: str) -> None:
    """Raise ValueError if the settings of a flag do not accept this path."""
    FlagSettings(path=path)


def describe_flag_setup(inventory: api.Inventory, path: str) -> str:
    """Return the instructions for the web server of a server.

    If no unit shows which web server runs there, the text has the lines of both.
    """
    settings = FlagSettings(path=path)
    has_nginx = any("nginx" in name for name in inventory.services)
    has_apache = any("apache" in name or "httpd" in name for name in inventory.services)
    parts = [("Run:", f"sudo touch {settings.flag}{TEST_SUFFIX}\n")]
    if has_nginx or not has_apache:
        parts.append(("For nginx, add to the `server` block, and reload:", format_nginx_lines(settings)))
    if has_apache or not has_nginx:
        title = "For Apache, enable the modules rewrite and status, add to the top of <VirtualHost>, and reload:"
        parts.append((title, format_apache_lines(settings)))
    return "".join(f"{title}\n{textwrap.indent(lines, '    ')}" for title, lines in parts)
