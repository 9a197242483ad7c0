"""Reads the configuration of the web servers on a host, without sudo. What cannot be read shows no other site."""

import re
from posixpath import dirname

from console import api
from plugins._shared.host.loaded_files import list_loaded_files, read_matching_lines
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.scripts import load_script
from plugins._shared.web_servers.nginx_statements import ParseError

from . import apache, nginx
from .virtual_host import VirtualHost

FIND_SCRIPT = load_script(__file__, "find_configurations.sh")
RHEL_APACHE_FILE = "/conf/httpd.conf"
"""The end of the path of RHEL's main file, whose includes are relative to the folder above `conf`."""
USUAL_FILES = (
    *(f"nginx {path}" for path in NGINX.config_patterns),
    *(f"apache {path}" for path in APACHE.config_patterns),
)


async def read_virtual_hosts(commands: CommandRunner, log_path: str) -> list[VirtualHost]:
    """Return the virtual hosts that write into this log. Raises ReadError if the host does not answer."""
    output = (await commands.run(("sh", "-c", FIND_SCRIPT, "sh", *USUAL_FILES))).stdout
    mains = re.findall(r"^(nginx|apache) (/.*)", output, re.MULTILINE)
    found = await api.run_together(*(_read_hosts(commands, program, main, log_path) for program, main in mains))
    return [host for hosts in found for host in hosts]


async def _read_hosts(commands: CommandRunner, program: str, main: str, log_path: str) -> list[VirtualHost]:
    root = main.removesuffix(RHEL_APACHE_FILE) if main.endswith(RHEL_APACHE_FILE) else dirname(main)
    files = await list_loaded_files(commands, [main], root)
    pattern = apache.LINE_PATTERN if program == "apache" else nginx.LINE_PATTERN
    texts = await read_matching_lines(commands, files, pattern, skips_closed_files=True)
    if program == "apache":
        return list(apache.list_apache_hosts(texts, root, log_path))
    try:
        return list(nginx.list_nginx_hosts(texts, log_path))
    except ParseError:
        return []
