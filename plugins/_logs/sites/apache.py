"""The virtual hosts of Apache that write into one access log. Conditions such as `<IfModule>` count as true."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from posixpath import basename, normpath

from console import api
from plugins._shared.web_servers.apache_lines import expand_includes

from .virtual_host import FLAG_MARK, PLACEHOLDER_NAMES, LogVariables, VirtualHost, find_name_position, suggest_own_log

PASSING_DIRECTIVES = ("proxypass", "proxypassmatch", "wsgiscriptalias", "jkmount")
SETTINGS = ("include", "servername", "serveralias", "customlog", "globallog", "logformat", "documentroot", "redirect")
LINE_PATTERN = rf"^\s*(</?virtualhost|rewriterule|rewritecond.*{FLAG_MARK}|{'|'.join(SETTINGS + PASSING_DIRECTIVES)})"
"""The lines that grep selects. Other lines may have secrets, and stay on the host."""
WELCOME_PAGE_FOLDER = "/var/www/html"
LOG_VARIABLES = LogVariables(
    any=r"%[<>!,0-9]*(?:\{[^}]*\})?[<>]?(?:\^[a-z])?[a-zA-Z%]",
    site_name=r"%[vV]|(?i:%\{host\}i)",
    single_word=r"%>?[aAhmpsDT]|%\{REQUEST_SCHEME\}[ex]",
)
PROXY_FLAG_PATTERN = re.compile(r"[\[,](P|proxy)[,\]]", re.IGNORECASE)
Section = defaultdict[str, list[list[str]]]
"""The arguments of each line, by its directive."""


def list_apache_hosts(texts: Mapping[str, str], root: str, log_path: str) -> Iterator[VirtualHost]:
    """Yield the virtual hosts that write into the log at `log_path`. `texts` has the main file first.

    A virtual host without a log of its own writes into those of the main server.
    """
    main, *sections = _list_sections(texts, root)
    taken_addresses: set[str] = set()
    for section in sections:
        addresses = set(section["<virtualhost"][0])
        is_default = not addresses <= taken_addresses
        taken_addresses |= addresses
        logs = (*(section["customlog"] or main["customlog"]), *main["globallog"])
        if log := next((words for words in logs if words[1:] and _is_same_file(words[0], log_path)), None):
            formats = {words[-1]: words[0] for words in (*main["logformat"], *section["logformat"])}
            yield VirtualHost(
                names=_list_names(section),
                application=_identify_application(section),
                is_default=is_default,
                has_flag_lines=bool(section["rewritecond"]),
                name_position=find_name_position(formats.get(log[1], log[1]), LOG_VARIABLES),
                is_chosen_by_order=True,
                log_fix=f"`CustomLog {suggest_own_log(log_path)} combined` to the application's <VirtualHost>",
            )


def _list_sections(texts: Mapping[str, str], root: str) -> list[Section]:
    """The main server, and then each virtual host."""
    current: Section = defaultdict(list)
    sections = [current]
    for directive, *values in expand_includes(texts, root):
        if directive == "<virtualhost":
            current = defaultdict(list, {directive: [values]})
            sections.append(current)
        elif directive == "</virtualhost":
            current = sections[0]
        elif values:
            current[directive].append(values)
    return sections


def _is_same_file(value: str, log_path: str) -> bool:
    """Whether a path in the configuration may mean this log.

    A variable may stand for anything. A relative path usually leads through a link, such as `logs` on RHEL.
    """
    pattern = re.sub(r"\$\{\w+\}", "*", normpath(value))
    return fnmatchcase(log_path, pattern if pattern.startswith(("/", "*")) else f"*/{basename(pattern)}")


def _list_names(section: Section) -> tuple[str, ...]:
    own = (api.split(words[0].rpartition("://")[2])[0] for words in section["servername"][-1:])
    return tuple(name.lower() for name in (*own, *(name for words in section["serveralias"] for name in words)))


def _identify_application(section: Section) -> tuple[str, ...]:
    """Return the addresses or folders that a virtual host's answers come from; none for a redirect or default page."""
    targets = [words[:2][-1] for directive in PASSING_DIRECTIVES for words in section[directive]]
    rules = [words for words in section["rewriterule"] if "://" in "".join(words[1:2])]
    targets += (words[1] for words in rules if PROXY_FLAG_PATTERN.search(words[-1]))
    if passed := {target.removesuffix("/") for target in targets} - {"!"}:
        return tuple(sorted(passed))
    roots = tuple(normpath(words[0]) for words in section["documentroot"][-1:])
    is_redirect = any("/" in words[:2] for words in section["redirect"] + section["redirectpermanent"])
    is_nameless = PLACEHOLDER_NAMES.issuperset(_list_names(section))
    is_welcome_page = is_nameless and roots == (WELCOME_PAGE_FOLDER,) and not section["rewritecond"]
    return () if is_redirect or is_welcome_page else roots
