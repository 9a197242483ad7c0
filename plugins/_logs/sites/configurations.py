"""Reads the configuration of the web servers on a host, without sudo. What cannot be read shows no other site."""

import re
from collections import defaultdict
from collections.abc import Iterator
from posixpath import join, normpath

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import override_output_limit
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.scripts import load_script
from plugins._shared.web_servers.nginx_statements import ParseError

from . import apache, nginx
from .virtual_host import VirtualHost

READ_SCRIPT = load_script(__file__, "read_configurations.sh")
USUAL_FILES = (
    *(f"nginx {path}" for path in NGINX.config_patterns),
    *(f"apache {path}" for path in APACHE.config_patterns),
)


async def read_virtual_hosts(commands: CommandRunner, log_path: str) -> list[VirtualHost]:
    """Those that write into this log. Raises ReadError if the host does not answer."""
    argv = ("sh", "-c", READ_SCRIPT, "sh", nginx.LINE_PATTERN, apache.LINE_PATTERN, *USUAL_FILES)
    with override_output_limit(api.CONFIG_LIMIT_BYTES):
        result = await commands.with_masked_keys().run(argv)
    configurations = re.split(r"^main ", result.stdout, flags=re.MULTILINE)[1:]
    return [host for output in configurations for host in _list_hosts(output, log_path)]


def _list_hosts(output: str, log_path: str) -> Iterator[VirtualHost]:
    head, *depths = re.split(r"^depth$", output, flags=re.MULTILINE)
    program, _, paths = head.partition(" ")
    root = paths.partition(" ")[0]
    texts: dict[str, str] = {}
    for depth in depths:
        lines: defaultdict[str, list[str]] = defaultdict(list)
        for file, line in re.findall(r"^line ([^:\n]+):(.*)", depth, re.MULTILINE):
            lines[normpath(join(root, file))].append(line)
        texts |= {file: "\n".join(own_lines) for file, own_lines in lines.items()}
    if not texts:
        return
    if program == "apache":
        yield from apache.list_apache_hosts(texts, root, log_path)
        return
    try:
        yield from nginx.list_nginx_hosts(texts, log_path)
    except ParseError:
        return
