"""The `server` blocks of nginx that write into one access log."""

from collections.abc import Iterator, Mapping, Sequence
from posixpath import normpath

from plugins._shared.web_servers.nginx_blocks import Block, list_blocks, list_passes

from .virtual_host import FLAG_MARK, PLACEHOLDER_NAMES, LogVariables, VirtualHost, find_name_position, suggest_own_log

LINE_PATTERN = r"^\s*[^#[:space:]]"
"""The lines that grep selects: all but the comments, because a directive can have several lines."""
DEFAULT_LOG = "/var/log/nginx/access.log"
WELCOME_PAGE_FOLDER = "/usr/share/nginx/html"
"""The folder of nginx's default page. On RHEL, the package of PHP-FPM adds a `fastcgi_pass` to that server."""
LOG_VARIABLES = LogVariables(
    any=r"\$\{\w+\}|\$\w+",
    site_name=r"\$\{?(host|http_host|server_name)\}?",
    single_word=r"\$\{?(scheme|status|request_method|request_time|time_iso8601|(remote|server)_(addr|port))\}?",
)


def list_nginx_hosts(texts: Mapping[str, str], log_path: str) -> Iterator[VirtualHost]:
    """Yield the `server` blocks that write into the log at `log_path`.

    `texts` has the main file first. Raises ParseError.
    """
    blocks = list_blocks(texts)
    servers = [block for block in blocks if block.name == "server" and block.is_inside("http")]
    defaults = _find_default_servers(servers)
    for server in servers:
        own_blocks = [block for block in blocks if block.server is server]
        logs = (words for block in own_blocks for words in block.find_arguments("access_log") or [[DEFAULT_LOG]])
        if log := next((words for words in logs if normpath(words[0]) == log_path), None):
            names = _list_names(server)
            has_flag_lines = any(words[:2] == ["set", f"${FLAG_MARK}_flag"] for words in server.directives)
            yield VirtualHost(
                names=names,
                application=_identify_application(own_blocks, names, has_flag_lines=has_flag_lines),
                is_default=any(server is each for each in defaults),
                has_flag_lines=has_flag_lines,
                name_position=find_name_position(_find_format(server, log), LOG_VARIABLES),
                log_fix=f"`access_log {suggest_own_log(log_path)};` to the application's `server` block",
            )


def _find_default_servers(servers: Sequence[Block]) -> list[Block]:
    """Return the default server of each address: the one with `default_server`, or else the first."""
    by_address: dict[str, Block] = {}
    for server in servers:
        for address, *options in server.find_arguments("listen") or [["80"]]:
            key = address.removeprefix("*:").removeprefix("0.0.0.0:")
            if key not in by_address or {"default_server", "default"} & set(options):
                by_address[key] = server
    return list(by_address.values())


def _list_names(server: Block) -> tuple[str, ...]:
    """Return the names of a server in lower case. `.example.com` stands for two names."""
    names: list[str] = []
    for name in (name.lower() for words in server.find_arguments("server_name") for name in words):
        names += (name[1:], f"*{name}") if name.startswith(".") else (name,)
    return tuple(names)


def _find_format(server: Block, log: Sequence[str]) -> str:
    """Return the format that an `access_log` line names, or an empty text for the predefined one."""
    formats = (words[1:] for words in server.find_arguments("log_format") if words[0] in log[1:2])
    return "".join(word for word in next(formats, []) if not word.startswith("escape="))


def _identify_application(blocks: Sequence[Block], names: Sequence[str], *, has_flag_lines: bool) -> tuple[str, ...]:
    """Return the addresses or folders that one server's answers come from; none for a redirect or default page.

    Sites often share one PHP-FPM, so there the folder tells them apart.
    """
    server = blocks[0]
    main = next((block for block in blocks if block.name == "location" and block.argument == "/"), server)
    passes = list(list_passes(blocks))
    if _returns(server) or (_returns(main) and not passes):
        return ()
    proxies = [each for each in passes if each.directive != "fastcgi_pass"]
    if proxies := [each for each in proxies if each.block is main] or proxies:
        return tuple(sorted({each.target.removesuffix("/") for each in proxies}))
    root = main.find_value("root") or main.find_value("alias")
    is_nameless = PLACEHOLDER_NAMES.issuperset(names)
    if is_nameless and (not passes or (root == WELCOME_PAGE_FOLDER and not has_flag_lines)):
        return ()
    return (normpath(root),) if root else tuple(sorted({each.target for each in passes}))


def _returns(block: Block) -> bool:
    return any(words[0] == "return" for words in block.directives)
