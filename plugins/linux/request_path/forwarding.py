"""The addresses to which the configuration of a web server passes the requests of one listener."""

import re
from collections.abc import Iterator, Mapping, Sequence
from posixpath import normpath

from console import api
from console.internal_api import join_address
from plugins._shared.web_servers.nginx_blocks import Block, Pass, list_blocks, list_passes

DEFAULT_PORT = 80
PORT_BY_SCHEME = {"https": 443, "wss": 443, "grpcs": 443, "ajp": 8009, "fcgi": 8000}
NGINX_DIRECTIVES = ("proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "grpc_pass")
APACHE_LINE_PATTERN = r"^\s*(</?VirtualHost|ProxyPass(Match)?|BalancerMember|SetHandler|RewriteRule)\b"
"""The lines that grep selects: those with which Apache can pass a request on."""
APACHE_TARGET_PATTERN = re.compile(r"""unix:/[^|\s"']+|(?!balancer:)\b\w+://[^/\s"'$]+""")
APACHE_PROXY_FLAG_PATTERN = re.compile(r"\[(.*,)?\s*(P|proxy)\s*(,.*)?\]", re.IGNORECASE)


class Address(api.Immutable, kw_only=True):
    """A TCP port or a Unix socket. A host with `$` has a variable whose value is unknown."""

    host: str = ""
    port: int = 0
    path: str = ""

    def __str__(self) -> str:
        if self.path or not self.port:
            return self.path or self.host
        return join_address(self.host, self.port) if self.host else f"port {self.port}"


def parse_address(text: str) -> Address:
    """Return the address in a URL, in `HOST:PORT`, or in `unix:PATH`, which may be followed by `:` and a URI."""
    if socket := re.match(r"(?:\w+://)?unix:(/[^:]+)", text):
        return Address(path=normalize_socket_path(socket[1]))
    scheme, _, rest = text.rpartition("://")
    authority = re.split(r"/|(?<=\w)\$", rest)[0]
    if "$" in authority:
        return Address(host=authority)
    host, port = api.split(authority)
    return Address(host=host, port=port or PORT_BY_SCHEME.get(scheme, DEFAULT_PORT))


def normalize_socket_path(path: str) -> str:
    return re.sub("^/var/run/", "/run/", normpath(re.sub("^/+", "/", path)))


def list_nginx_targets(texts: Mapping[str, str], listener: Address) -> list[Address]:
    """Return the addresses to which nginx passes the requests of a listener.

    `texts` has the main file first. Raises ParseError.
    """
    blocks = list_blocks(texts)
    passes = (each for each in list_passes(blocks) if each.directive in NGINX_DIRECTIVES)
    own = (each for each in passes if _listens_on(each.block.server, listener))
    return list(dict.fromkeys(address for each in own for address in _list_pass_addresses(each, blocks)))


def _listens_on(server: Block, listener: Address) -> bool:
    values = [arguments[0] for arguments in server.find_arguments("listen")] or [str(DEFAULT_PORT)]
    addresses = (parse_address(f"*:{value}" if value.isdigit() else value) for value in values)
    return any((address.port, address.path) == (listener.port, listener.path) for address in addresses)


def _list_pass_addresses(forward: Pass, blocks: Sequence[Block]) -> Iterator[Address]:
    """Yield the address of a directive such as `proxy_pass`; for an upstream, its servers that are not `down`."""
    directives = (words for block in reversed([*forward.block.walk_outwards()]) for words in block.directives)
    values = {words[1]: words[2] for words in directives if words[0] == "set" and words[2:]}
    target = re.sub(r"\$\w+", lambda variable: values.get(variable[0], variable[0]), forward.target)
    address = parse_address(target)
    upstream = next((block for block in blocks if block.name == "upstream" and block.argument == address.host), None)
    if upstream is None:
        yield address
    else:
        yield from (parse_address(words[0]) for words in upstream.find_arguments("server") if "down" not in words)


def list_apache_targets(texts: Mapping[str, str], listener: Address) -> list[Address]:
    """Return the addresses to which Apache passes the requests of a listener.

    The texts have the lines that match APACHE_LINE_PATTERN. What is in no virtual host applies to all ports.
    """
    targets = []
    applies = True
    for line in "\n".join(texts.values()).splitlines():
        directive, *arguments = line.lower().replace(">", " ").split() or [""]
        if directive == "<virtualhost":
            applies = any(api.split(argument)[1] in (None, listener.port) for argument in arguments)
        elif directive == "</virtualhost":
            applies = True
        elif applies and (directive != "rewriterule" or APACHE_PROXY_FLAG_PATTERN.search(line)):
            targets += APACHE_TARGET_PATTERN.findall(line)[:1]  # after a socket, the URL only names the protocol
    return list(dict.fromkeys(map(parse_address, targets)))
