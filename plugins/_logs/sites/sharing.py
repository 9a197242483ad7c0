"""Decides which lines of an access log are those of the application.

1. Virtual hosts with a common name, or with the same application behind them, are one site. One that only redirects,
   or shows a default page, is no site. With one site, every line counts.
2. Of several sites, the application has a name that a probe asks for. Otherwise it is the one with the lines for the
   flag, or the only one that `ignore` does not name.
3. If the lines name their site, only those of the application count. Otherwise clients are not measured.
4. A line is that of another site only if it fits the format, and cannot have a name of the application. If its site is
   unknown, it is never left out: clients are not measured, and the proof of a drain counts it as a request.

Example: Debian's nginx has its default server, a redirect on port 80, and the application, all in access.log. That is
one site. With a blog beside them, it is two, and the combined format cannot tell them apart.
"""

import re
import shlex
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from console import api
from plugins._shared.host.scripts import load_script

from .virtual_host import NamePosition, VirtualHost

MARK_SCRIPT = load_script(__file__, "mark_other_sites.sh")
OTHER_SITE_MARK = "(watchkeeper: another site)"
UNKNOWN_SITE_MARK = "(watchkeeper: unknown site)"
NAME_PATTERN = re.compile(r"[-\w.*?]+", re.ASCII)
Site = list[VirtualHost]


class Sharing(api.Immutable, kw_only=True):
    """How the application's lines in one log are told from those of other sites. By default, there are no others."""

    problem: str = ""
    """Why the lines of the application cannot be told from those of other sites, with the fix."""
    name_position: NamePosition | None = None
    name_rules: tuple[str, ...] = ()
    """The sign for unlisted names, and the rules, as mark_other_sites.sh takes them."""
    unknown_site_problem: str = ""
    """Why clients are not measured once a line gets UNKNOWN_SITE_MARK, with the fix."""

    def add_filter(self, command: str, check_path: str, header_line_count: int = 0) -> str:
        """The shell command that prints the log, with a mark in each line that may not be one of the application."""
        if self.name_position is None:
            return command
        numbers_and_patterns = map(str, (header_line_count, *self.name_position))
        arguments = (OTHER_SITE_MARK, UNKNOWN_SITE_MARK, check_path, *numbers_and_patterns, *self.name_rules)
        return f"{command} | {shlex.join(('sh', '-c', MARK_SCRIPT, 'sh', *arguments))}"


def judge_sharing(
    hosts: Sequence[VirtualHost], path: str, site_names: Sequence[str], ignored_texts: Sequence[str]
) -> Sharing:
    """Decide how the application's lines are recognized in the log at `path`.

    `hosts` are the virtual hosts that write into that log. `site_names` are the names that the application has.
    """
    sites = _group_into_sites(hosts)
    if len(sites) < 2:
        return Sharing()
    own = [host for site in _find_own_sites(sites, site_names, ignored_texts) for host in site]
    others = [host for site in sites for host in site if host not in own]
    if not others:
        return Sharing()
    names = sorted({api.clean(min(host.real_names, default="a site without a name")) for host in others})
    shared = f"{path} is also the log of {api.join_names(names)}"
    fix = f"add {(own or others)[0].log_fix}, and set `access_log` to that file"
    positions = {host.name_position for host in (*own, *others)}
    if len(positions) > 1 or None in positions:
        return Sharing(problem=f"{shared}, and its lines do not name the site; {fix}")
    if not own:
        return Sharing(
            problem=f"{shared}, and no probe asks for one of these names; set `host` in [[probes]], or {fix}"
        )
    takes_rest = _takes_unlisted_names(own) and not _takes_unlisted_names(others)
    if not takes_rest and not any(NAME_PATTERN.fullmatch(name) for host in own for name in host.real_names):
        return Sharing(problem=f"{shared}, and the application has no name of its own there; {fix}")
    return Sharing(
        name_position=positions.pop(),
        name_rules=(_find_unlisted_sign(own, others), *_make_name_rules(hosts, own, others)),
        unknown_site_problem=f"{shared}, and the site of some lines is unknown; {fix}",
    )


def _group_into_sites(hosts: Sequence[VirtualHost]) -> list[Site]:
    """Group the virtual hosts that share a name or an application (rule 1 of this module)."""
    sites: list[Site] = []
    for host in (host for host in hosts if host.application):
        same = [site for site in sites if any(_is_same_site(host, other) for other in site)]
        sites = [site for site in sites if site not in same]
        sites.append([*(other for site in same for other in site), host])
    return sites


def _is_same_site(host: VirtualHost, other: VirtualHost) -> bool:
    return host.application == other.application or bool(host.real_names & other.real_names)


def _find_own_sites(sites: Sequence[Site], site_names: Sequence[str], ignored_texts: Sequence[str]) -> list[Site]:
    """Return the sites of the application, or none if they are unknown (rule 2 of this module).

    An exact name goes before a wildcard, as in a web server.
    """
    wanted = {name.lower() for name in site_names if name}
    named = [site for site in sites if wanted & _list_names(site)]
    matching = [site for site in sites if any(fnmatchcase(name, own) for name in wanted for own in _list_names(site))]
    flagged = [site for site in sites if any(host.has_flag_lines for host in site)]
    ignored_names = {text.strip().partition(":")[0].lower() for text in ignored_texts}
    unignored = [site for site in sites if not ignored_names & _list_names(site)]
    return named or next((found for found in (matching, flagged, unignored) if len(found) == 1), [])


def _list_names(site: Site) -> set[str]:
    return {name for host in site for name in host.real_names}


def _takes_unlisted_names(hosts: Sequence[VirtualHost]) -> bool:
    return any(host.takes_unlisted_names for host in hosts)


def _find_unlisted_sign(own: Site, others: Site) -> str:
    """Return who gets a request for an unlisted name: the application (`+`), another site (`-`), or unknown (`?`).

    Each address has its own default, and a line may not show the address.
    """
    if not _takes_unlisted_names(own):
        return "-"
    return "?" if _takes_unlisted_names(others) else "+"


def _make_name_rules(hosts: Sequence[VirtualHost], own: Site, others: Site) -> Iterator[str]:
    """Yield the rules for mark_other_sites.sh, each a sign and a pattern of names.

    The exact names of the application come first, then those of other sites, and then the rest with the longest
    wildcards first.
    """
    signs = _find_signs([host for host in hosts if host in own or host in others], own)
    exact = {name for name, sign in signs.items() if sign != "?" and not {"*", "?"} & set(name)}
    for sign in "+-":
        yield sign + "|".join(_to_pattern(name) for name in sorted(exact) if signs[name] == sign)
    for name in sorted(signs.keys() - exact, key=lambda name: ("*" in name, name.endswith("*"), -len(name), name)):
        yield signs[name] + _to_pattern(name)


def _find_signs(hosts: Sequence[VirtualHost], own: Site) -> dict[str, str]:
    """Return for each name whether it belongs to the application (`+`) or to another site (`-`).

    The sign is `?` if both sides have the name, or if an earlier wildcard of the other side takes it.
    """
    signs: dict[str, str] = {}
    for host in hosts:
        sign = "+" if host in own else "-"
        for name in filter(NAME_PATTERN.fullmatch, host.names):
            rivals = [other for other in signs if signs[other] != sign]
            is_taken = host.is_chosen_by_order and any(fnmatchcase(name, rival) for rival in rivals)
            signs[name] = "?" if is_taken or name in rivals else sign
    return signs


def _to_pattern(name: str) -> str:
    return name.replace(".", "[.]").replace("*", "[-a-z0-9_.*]*").replace("?", ".")
