"""One section of haproxy.cfg, with the settings that the Runtime API does not report."""

import re
from collections.abc import Collection, Mapping, Sequence

import msgspec

from console.api import Immutable, ServerModel, parse_digits

from .options import find_state, parse_options
from .sections import OPTION_POSITIONS, Line

MAX_TEMPLATE_SERVERS = 10_000
TIME_PATTERN = re.compile(r"([0-9]{1,12})(us|ms|s|m|h|d)?")
SECONDS_PER_UNIT = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}
BODY_MATCH_TYPES = frozenset({"string", "rstring", "string-lf"})
HTTP_CHECK_FLAG_KEYWORDS = frozenset({"disable-on-404", "send-state"})
"""Keywords of `http-check` that do not override the rules of the defaults."""
HTTP_CHECK_EXPECT_OPTIONS = frozenset(
    {"min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error", "status-code"}
)
"""Options of `http-check expect`, each with a value."""

CheckRule = tuple[str, ...]


class NewLinePlace(Immutable):
    """The line after which a new server goes: the last one with the `default-server` of the first regular server."""

    line: Line
    defaults: tuple[str, ...]
    has_regular_server: bool


class ProxyConfig(msgspec.Struct):
    """A `defaults`, `frontend`, `backend`, `listen` or `healthcheck` section, with the settings that it inherits."""

    has_stick_table: bool = False
    has_consistent_hash: bool = False
    has_persist_option: bool = False
    has_force_persist: bool = False
    redispatches: bool = False
    """Whether it tries another server after a failed connection."""
    use_server_targets: list[str] = []
    uses_all_backups: bool = False
    """Whether all backup servers take over when no regular server is usable, and not only the first one."""
    disabled: bool = False
    default_server_options: tuple[str, ...] = ()
    """The parameters of `default-server`, which apply to every server line after it."""
    defaults_by_server: dict[str, tuple[str, ...]] = {}
    """The parameters of `default-server` at the line of each server."""
    new_line_place: NewLinePlace | None = None
    """Where a new server's line goes. None: it has no server outside of conditions, so the line goes to its end."""
    named_default_options: dict[str, tuple[str, ...]] = {}
    """The parameters of each `default-server name NAME` of HAProxy 3.5, which apply only to a line with `from`."""
    options_by_source: dict[str, tuple[str, ...]] = {}
    """The parameters that each value of `from` stood for when a line last used it."""
    effective_options_by_server: dict[str, tuple[str, ...]] = {}
    """The parameters of each server's line, after those that it inherits."""
    options_by_server: dict[str, tuple[str, ...]] = {}
    """The parameters after the address, by server."""
    addresses: dict[str, str] = {}
    """The addresses as written, by server."""
    check_type: str = ""
    """The kind of health check, such as `httpchk` or `mysql-check`; empty: it only connects."""
    own_check_rules: tuple[CheckRule, ...] = ()
    inherited_check_rules: tuple[CheckRule, ...] = ()
    healthchecks: Mapping[str, ProxyConfig] = {}
    """The `healthcheck` sections of the file."""
    default_backend: str = ""
    use_backend_targets: list[str] = []
    frontends: frozenset[str] = frozenset()
    """The frontends that can send requests to it."""
    template_servers: set[str] = set()
    state_file_scope: str = "none"
    """The value of `load-server-state-from-file`."""
    local_state_file: str = ""
    state_file: str = ""
    """The file from which a new process loads the states of its servers; empty: none."""
    has_zero_warning: bool = False
    """Whether the section `global` lets every warning prevent a start."""
    reload_limit: str = ""
    """The line `hard-stop-after` of the section `global`."""
    lines: list[Line] = []
    """The first line of the section, and all others."""
    lines_by_server: dict[str, list[Line]] = {}
    cached_models: dict[tuple[str, bool], dict[str, ServerModel]] = {}
    """What `list_models` has found, for a version of HAProxy with or without cookies; it is asked at every read."""
    has_namesake: bool = False
    """Whether another section has its name. A condition that is not understood may choose between them."""
    state_doubt: str | None = None
    """The condition or variable that decides whether `default-server` has `disabled`, if only HAProxy knows it."""
    state_doubt_by_server: dict[str, str] = {}
    servers_with_disabled_default: set[str] = set()
    """The servers that are disabled, or may be, unless their own line says otherwise."""

    def make_derived_section(self) -> ProxyConfig:
        """A new section that has this one as its defaults."""
        return ProxyConfig(
            has_consistent_hash=self.has_consistent_hash,
            has_persist_option=self.has_persist_option,
            redispatches=self.redispatches,
            uses_all_backups=self.uses_all_backups,
            disabled=self.disabled,
            default_server_options=self.default_server_options,
            check_type=self.check_type,
            inherited_check_rules=self.check_rules,
            default_backend=self.default_backend,
            state_file_scope=self.state_file_scope,
            state_doubt=self.state_doubt,
        )

    @property
    def persist_rule(self) -> str | None:
        """What keeps sticky clients and those of `use-server` on a server in maintenance; None: nothing."""
        if self.has_persist_option:
            return "option persist"
        return "force-persist" if self.has_force_persist else None

    @property
    def check_rules(self) -> tuple[CheckRule, ...]:
        """The lines of an HTTP or TCP health check, each without `option`; a section with any rule inherits none."""
        return self.own_check_rules or self.inherited_check_rules

    @property
    def is_response_body_checked(self) -> bool | None:
        """Whether the health check reads the body; None: it is neither HTTP nor a connection alone."""
        if self.check_type != "httpchk":
            return None if self.check_type else False
        match_types = (parse_expect_rule(rule[2:])[1] for rule in self.check_rules if rule[1:2] == ("expect",))
        return not BODY_MATCH_TYPES.isdisjoint(match_types)

    def select_targets(self, backends: Collection[str]) -> set[str]:
        """The backends that this frontend can use; a name with `%[…]` is computed, and may be any."""
        if any("%[" in name for name in self.use_backend_targets):
            return set(backends)
        return {name for name in (*self.use_backend_targets, self.default_backend) if name in backends}

    def get_effective_server_options(self, server: str) -> tuple[str, ...]:
        """All parameters that apply to a server; own ones are last."""
        return self.effective_options_by_server.get(server, self.default_server_options)

    def add_inherited_options(self, words: Sequence[str]) -> tuple[str, ...]:
        """All parameters that a new server line with these ones would have."""
        return self._inherit(words, self._new_line_defaults)

    def list_options_to_copy(self, server: str) -> tuple[str, ...]:
        """The parameters of its line, after those of a `default-server` that a new line would not inherit."""
        own = self.options_by_server.get(server, ())
        common = self._new_line_defaults
        inherited = self.defaults_by_server.get(server, common)
        has_further = own[:1] != ("from",) and inherited[: len(common)] == common
        return (*inherited[len(common) :], *own) if has_further else own

    @property
    def _new_line_defaults(self) -> tuple[str, ...]:
        return self.new_line_place.defaults if self.new_line_place else self.default_server_options

    def is_body_checked_for_server(self, server: str) -> bool | None:
        """Whether the health check of a server checks more than the status code; None: unknown."""
        if name := parse_options(self.get_effective_server_options(server)).get("healthcheck"):
            return self.healthchecks[name].is_response_body_checked if name in self.healthchecks else None
        return self.is_response_body_checked

    def get_configured_weight(self, server: str) -> int | None:
        """The weight of a server after a start; None if it has no line in the section."""
        if server not in self.options_by_server:
            return None
        return parse_digits(parse_options(self.get_effective_server_options(server)).get("weight", "1"))

    def get_time_s(self, server: str, option: str) -> float | None:
        """The value of a parameter such as `slowstart`; None without it."""
        options = self.get_effective_server_options(server)
        if option not in options:  # this is asked for every server at every read
            return None
        match = TIME_PATTERN.fullmatch(parse_options(options).get(option, ""))
        return int(match[1]) * SECONDS_PER_UNIT[match[2] or "ms"] if match else None

    def uses_resolver(self, server: str) -> bool:
        """Whether its line has `resolvers`, with which HAProxy does not delete it at run time."""
        return "resolvers" in self.get_effective_server_options(server)

    def is_server_disabled(self, server: str) -> bool:
        """Whether it starts in maintenance; the last of `disabled` and `enabled` applies."""
        options = self.get_effective_server_options(server)
        return "disabled" in options and find_state(options) == "disabled"

    @property
    def may_disable_new_server(self) -> bool:
        """Whether a new line may inherit `disabled`, at some place in the section."""
        return "disabled" in self.default_server_options or self.state_doubt is not None

    def apply_line(self, line: Line, backends: Mapping[str, ProxyConfig]) -> None:
        """Add one line to this section. `backends` are those before this line, from which a server can inherit."""
        self.lines.append(line)
        words = line.words
        if words[0] in ("server", "server-template", "default-server") and "from" in words[1:-1]:
            source = words[words.index("from") + 1]
            self.options_by_source[source] = self._find_source_options(source, backends)
        match words:
            case ["default-server", "name", name, *rest]:
                self.named_default_options[name] = self._inherit(rest, self.named_default_options.get(name, ()))
            case ["default-server", *rest]:
                self._follow_default_state(line)
                self.default_server_options = self._inherit(rest, self.default_server_options)
            case ["server", name, address, *rest]:
                self._add_server(line, name, address, tuple(rest))
            case ["server-template", prefix, numbers, address, *rest]:
                for name in _expand_template(prefix, numbers):
                    self._add_server(line, name, address, tuple(rest))
                    self.template_servers.add(name)
            case _:
                self._apply_routing(words)

    def _apply_routing(self, words: list[str]) -> None:
        match words:
            case ["load-server-state-from-file", scope]:
                self.state_file_scope = scope
            case ["server-state-file-name", name] if name != "use-backend-name":
                self.local_state_file = name
            case ["default_backend", name]:
                self.default_backend = name
            case ["use_backend", name, *_]:
                self.use_backend_targets.append(name)
            case ["use-server", name, *_]:
                self.use_server_targets.append(name)
            case ["force-persist", *_]:
                self.has_force_persist = True
            case _:
                self._apply_setting(words)

    def _apply_setting(self, words: list[str]) -> None:
        match words:
            case ["option" | "type", name, *rest]:  # `type` in a `healthcheck` section
                self._set_option(name, rest, on=True)
            case ["no", "option", name, *rest]:
                self._set_option(name, rest, on=False)
            case ["http-check" | "tcp-check", rule, *_] if rule not in HTTP_CHECK_FLAG_KEYWORDS:
                self.own_check_rules += (tuple(words),)
            case ["stick", "on" | "match", *_]:
                self.has_stick_table = True
            case ["hash-type", kind, *_]:
                self.has_consistent_hash = kind == "consistent"
            case ["disabled" | "enabled" as state]:
                self.disabled = state == "disabled"

    def _follow_default_state(self, line: Line) -> None:
        """Update `state_doubt` after a `default-server` line.

        The condition of a whole backend leaves no doubt: without that section, it would have no servers.
        """
        state = find_state(line.words[OPTION_POSITIONS["default-server"] :])
        if state is None:
            return
        header = self.lines[0]
        is_certain = not line.condition or (header.words[0] != "defaults" and line.depth == header.depth)
        if state.startswith("$"):
            self.state_doubt = state
        elif is_certain:
            self.state_doubt = None
        elif state != (find_state(self.default_server_options) or "enabled"):
            self.state_doubt = f"`{line.condition}`"

    def _add_server(self, line: Line, name: str, address: str, parameters: tuple[str, ...]) -> None:
        self.lines_by_server.setdefault(name, []).append(line)
        own_state = find_state(parameters)
        if own_state is None and self.state_doubt:
            self.state_doubt_by_server[name] = self.state_doubt
        elif own_state and own_state.startswith("$"):
            self.state_doubt_by_server[name] = own_state
        defaults = self.default_server_options
        source = parameters[:2] if parameters[:1] == ("from",) else ()
        if self.state_doubt or find_state(self._inherit(source, defaults)) == "disabled":
            self.servers_with_disabled_default.add(name)
        self.options_by_server[name] = parameters
        self.addresses[name] = address
        self.effective_options_by_server[name] = self._inherit(parameters, defaults)
        self.defaults_by_server[name] = defaults
        if line.depth == self.lines[0].depth:
            self._move_new_line_place(line, self.effective_options_by_server[name])

    def _move_new_line_place(self, line: Line, options: Sequence[str]) -> None:
        place = self.new_line_place
        had_regular = place is not None and place.has_regular_server
        has_regular = had_regular or "backup" not in parse_options(options)
        if place is None or place.defaults == self.default_server_options or has_regular != had_regular:
            self.new_line_place = NewLinePlace(line, self.default_server_options, has_regular)

    def _inherit(self, words: Sequence[str], defaults: tuple[str, ...]) -> tuple[str, ...]:
        match words:
            case ["from", source, *rest]:
                return *self.options_by_source.get(source, ()), *rest
        return *defaults, *words

    def _find_source_options(self, source: str, backends: Mapping[str, ProxyConfig]) -> tuple[str, ...]:
        """Return the parameters that a value of `from` stands for.

        It is `be:[BACKEND]` for the `default-server` of that backend, `srv:[BACKEND/]NAME`, or `none`.
        """
        kind, _, path = source.partition(":")
        if kind == "be":
            return backends.get(path, self).default_server_options
        backend, _, name = path.rpartition("/")
        section = backends.get(backend, self)
        return section.named_default_options.get(name, section.effective_options_by_server.get(name, ()))

    def _set_option(self, name: str, rest: Sequence[str], *, on: bool) -> None:
        if name == "allbackups":
            self.uses_all_backups = on
        elif name == "persist":
            self.has_persist_option = on
        elif name == "redispatch":
            self.redispatches = on and list(rest) != ["0"]
        elif on and name.endswith(("check", "chk")):  # of HTTP, TCP, MySQL, LDAP …
            self.check_type = name
            if name == "httpchk":
                self.own_check_rules += ((name, *rest),)


def parse_expect_rule(words: Sequence[str]) -> tuple[bool, str, tuple[str, ...]]:
    """Return whether the match of an `http-check expect` is negated, the kind of match, and its values."""
    rest = iter(words)
    negated = False
    for word in rest:
        if word in HTTP_CHECK_EXPECT_OPTIONS:
            next(rest, None)
        elif word == "!":
            negated = True
        else:
            return negated, word, tuple(rest)
    return negated, "", ()


def _expand_template(prefix: str, numbers: str) -> list[str]:
    """The server names that a `server-template` creates from `3` or `1-3`."""
    before, _, after = numbers.rpartition("-")
    first = parse_digits(before or "1")
    last = parse_digits(after)
    if first is None or last is None:
        return []
    return [f"{prefix}{number}" for number in range(first, min(last, MAX_TEMPLATE_SERVERS) + 1)]
