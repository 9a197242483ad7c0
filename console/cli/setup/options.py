"""Parses what `init` cannot find: users, failure domains and the URLs of clients."""

import re
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from console.base.system.files import expand_home
from console.base.values.masking import mask_query
from console.base.values.text import clean, format_name_suggestion
from console.cli.common.settings import UsageError
from console.config.init_template import InitTemplate, Login


def make_file_reference(path: Path) -> dict[str, str]:
    """Return the reference to a secret in a file.

    Below the home directory, the path begins with `~`, so that each operator of a shared cluster file has their own.
    """
    path = expand_home(path).absolute()
    return {"file": f"~/{path.relative_to(Path.home())}" if path.is_relative_to(Path.home()) else str(path)}


def parse_login(use: str, text: str) -> Login:
    """Parse `NAME=FILE`. Raises UsageError, without repeating what may be a password."""
    name, _, file = text.partition("=")
    try:
        if name and file and expand_home(file).is_file():
            return Login(name, make_file_reference(Path(file)))
    except OSError:  # no permission
        pass
    raise UsageError(f"--{use}-user: expected NAME=FILE, with an existing file that contains the password")


def parse_failure_domains(template: InitTemplate, options: Sequence[str]) -> dict[str, str]:
    """Parse options `NODE[,NODE…]=DOMAIN`, with the name or the address of each node. Raises UsageError."""
    names = [node.name for node in template.nodes]
    domains: dict[str, str] = {}
    for option in options:
        nodes, _, domain = option.partition("=")
        if not domain.strip() or clean(domain) != domain:
            raise UsageError("--domain: expected NODE=DOMAIN, such as db1,app1=rack-a")
        for node in re.split(r"\s*,\s*", nodes.strip()):
            matches = [node] if node in names else [line.name for line in template.nodes if line.address == node]
            if not matches:
                raise UsageError(
                    f"--domain: no node '{node}'; {format_name_suggestion(node, names)}there are: {', '.join(names)}"
                )
            domains |= dict.fromkeys(matches, domain.strip())
    return domains


def check_url(url: str) -> str:
    """Validate the URL. Error messages do not repeat it, because it may contain a password."""
    try:
        parts = urlsplit(url)
        valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and " " not in url
    except ValueError:
        valid = False
    if not valid:
        raise UsageError("--probe: expected a URL such as https://shop.example.com/")
    if "@" in parts.netloc or mask_query(url) != url:
        raise UsageError("--probe: remove the password or token from the URL; for a login, set `expect_status`")
    return url
