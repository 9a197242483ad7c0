"""One section of haproxy.cfg while it is read, with the settings that it inherits."""

from collections.abc import Mapping, Sequence

import msgspec

from console.api import parse_digits

from .facts import BackendConfig, CheckRule

MAX_TEMPLATE_SERVERS = 10_000
BODY_MATCH_TYPES = frozenset({"string", "rstring", "string-lf"})
HTTP_CHECK_FLAG_KEYWORDS = frozenset({"disable-on-404", "send-state"})
"""Keywords of `http-check` that do not override the rules of the defaults."""
HTTP_CHECK_EXPECT_OPTIONS = frozenset(
    {"min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error", "status-code"}
)
"""Options of `http-check expect`, each with a value."""


class Proxy(msgspec.Struct):
    """A `defaults`, `frontend`, `backend`, `listen` or `healthcheck` section."""

    defaults_section: "Proxy | None" = None
    """The `defaults` section that it inherits from."""
    check_type: str | None = None
    check_rules: list[CheckRule] | None = None
    has_stick_table: bool = False
    has_consistent_hash: bool | None = None
    uses_all_backups: bool | None = None
    disabled: bool | None = None
    default_server_options: list[str] = msgspec.field(default_factory=list)
    default_option_count_by_server: dict[str, int] = msgspec.field(default_factory=dict)
    """The number of words in `default_server_options` at the line of each server."""
    options_by_server: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    addresses: dict[str, str] = msgspec.field(default_factory=dict)
    default_backend: str | None = None
    use_backend_targets: list[str] = msgspec.field(default_factory=list)

    def can_route_to(self, backend: str) -> bool:
        """Whether this frontend can use a backend; a name with `%[…]` is computed, and may be any."""
        used = any(name == backend or "%[" in name for name in self.use_backend_targets)
        return used or self._get_setting("default_backend") == backend

    def to_backend_config(self, healthchecks: Mapping[str, bool | None], frontends: frozenset[str]) -> BackendConfig:
        """All settings, including inherited ones."""
        words = tuple(word for section in reversed(self._list_bases()) for word in section.default_server_options)
        inherited = len(words) - len(self.default_server_options)
        ends = {name: inherited + count for name, count in self.default_option_count_by_server.items()}
        return BackendConfig(
            is_response_body_checked=self.is_response_body_checked(),
            has_stick_table=self.has_stick_table,
            has_consistent_hash=bool(self._get_setting("has_consistent_hash")),
            uses_all_backups=bool(self._get_setting("uses_all_backups")),
            disabled=bool(self._get_setting("disabled")),
            default_server_options=words,
            default_options_by_server={name: words[:end] for name, end in ends.items() if end < len(words)},
            options_by_server=self.options_by_server,
            addresses=self.addresses,
            is_body_checked_per_section=healthchecks,
            check_type=str(self._get_setting("check_type") or ""),
            check_rules=self._get_rules(),
            frontends=frontends,
        )

    def is_response_body_checked(self) -> bool | None:
        """Whether the health check reads the body; None: it is neither HTTP nor a connection alone."""
        check = self._get_setting("check_type")
        if check != "httpchk":
            return None if check else False
        match_types = (parse_expect_rule(rule[2:])[1] for rule in self._get_rules() if rule[1:2] == ("expect",))
        return not BODY_MATCH_TYPES.isdisjoint(match_types)

    def apply_directive(self, words: list[str]) -> None:
        match words:
            case ["server", name, address, *rest]:
                self._add_server(name, address, tuple(rest))
            case ["server-template", prefix, numbers, address, *rest]:
                for name in _expand_template(prefix, numbers):
                    self._add_server(name, address, tuple(rest))
            case ["default_backend", name]:
                self.default_backend = name
            case ["use_backend", name, *_]:
                self.use_backend_targets.append(name)
            case _:
                self._apply_setting(words)

    def _apply_setting(self, words: list[str]) -> None:
        match words:
            case ["option" | "type", name, *rest]:  # `type` in a `healthcheck` section
                self._set_option(name, rest, on=True)
            case ["no", "option", name, *rest]:
                self._set_option(name, rest, on=False)
            case ["http-check" | "tcp-check", rule, *_] if rule not in HTTP_CHECK_FLAG_KEYWORDS:
                self.check_rules = [*(self.check_rules or ()), tuple(words)]
            case ["stick", "on" | "match", *_]:
                self.has_stick_table = True
            case ["hash-type", kind, *_]:
                self.has_consistent_hash = kind == "consistent"
            case ["disabled" | "enabled" as state]:
                self.disabled = state == "disabled"
            case ["default-server", *rest]:
                self.default_server_options += rest

    def _add_server(self, name: str, address: str, parameters: tuple[str, ...]) -> None:
        self.options_by_server[name], self.addresses[name] = parameters, address
        self.default_option_count_by_server[name] = len(self.default_server_options)

    def _set_option(self, name: str, rest: Sequence[str], *, on: bool) -> None:
        if name == "allbackups":
            self.uses_all_backups = on
        elif on and name.endswith(("check", "chk")):  # of HTTP, TCP, MySQL, LDAP …
            self.check_type = name
            if name == "httpchk":
                self.check_rules = [*(self.check_rules or ()), (name, *rest)]

    def _get_rules(self) -> tuple[CheckRule, ...]:
        """A section with any rule inherits none."""
        return next(
            (tuple(section.check_rules) for section in self._list_bases() if section.check_rules is not None), ()
        )

    def _get_setting(self, name: str) -> bool | str | None:
        """The value of a setting from the section or its defaults; None if it is not set."""
        values = (getattr(section, name) for section in self._list_bases())
        return next((value for value in values if value is not None), None)

    def _list_bases(self) -> list["Proxy"]:
        """The section itself, then its defaults, nearest first."""
        chain = [self]
        while chain[-1].defaults_section:
            chain.append(chain[-1].defaults_section)
        return chain


def parse_expect_rule(words: Sequence[str]) -> tuple[bool, str, tuple[str, ...]]:
    """Of an `http-check expect`: whether its match is negated, the kind of match, and its values."""
    rest, negated = iter(words), False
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
    first, last = parse_digits(before or "1"), parse_digits(after)
    if first is None or last is None:
        return []
    return [f"{prefix}{number}" for number in range(first, min(last, MAX_TEMPLATE_SERVERS) + 1)]
