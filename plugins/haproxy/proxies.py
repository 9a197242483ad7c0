"""One section of haproxy.cfg while it is read, with the settings that it inherits."""

from collections.abc import Mapping, Sequence

import msgspec

from console.api import parse_digits

from .facts import BackendFacts, Rule

TEMPLATE_LIMIT = 10_000
BODY_MATCHES = frozenset({"string", "rstring", "string-lf"})
NOT_RULES = frozenset({"disable-on-404", "send-state"})
"""Keywords of `http-check` that do not override the rules of the defaults."""
EXPECT_OPTIONS = frozenset(
    {"min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error", "status-code"}
)
"""Options of `http-check expect`, each with a value."""


class Proxy(msgspec.Struct):
    """A `defaults`, `frontend`, `backend`, `listen` or `healthcheck` section."""

    base: "Proxy | None" = None
    """The `defaults` section that it inherits from."""
    check: str | None = None
    rules: list[Rule] | None = None
    sticks: bool = False
    consistent: bool | None = None
    all_backups: bool | None = None
    disabled: bool | None = None
    default_server: list[str] = msgspec.field(default_factory=list)
    changes: dict[str, int] = msgspec.field(default_factory=dict)
    """The number of words in `default_server` at the line of each server."""
    servers: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    addresses: dict[str, str] = msgspec.field(default_factory=dict)
    default_backend: str | None = None
    used_backends: list[str] = msgspec.field(default_factory=list)

    def leads_to(self, backend: str) -> bool:
        """Whether this frontend can use a backend; a name with `%[…]` is computed, and may be any."""
        used = any(name == backend or "%[" in name for name in self.used_backends)
        return used or self._inherited("default_backend") == backend

    def facts(self, healthchecks: Mapping[str, bool | None], frontends: frozenset[str]) -> BackendFacts:
        """All settings, including inherited ones."""
        given = tuple(word for section in reversed(self._bases()) for word in section.default_server)
        own = len(self.default_server)
        return BackendFacts(
            check_reads_body=self.reads_body(),
            sticks=self.sticks,
            consistent=bool(self._inherited("consistent")),
            all_backups=bool(self._inherited("all_backups")),
            disabled=bool(self._inherited("disabled")),
            default_server=given,
            earlier={name: given[: len(given) - own + count] for name, count in self.changes.items() if count < own},
            servers=self.servers,
            addresses=self.addresses,
            healthchecks=healthchecks,
            check=str(self._inherited("check") or ""),
            rules=self._rules(),
            frontends=frontends,
        )

    def reads_body(self) -> bool | None:
        """Whether the health check reads the body; None: it is neither HTTP nor a connection alone."""
        check = self._inherited("check")
        if check != "httpchk":
            return None if check else False
        return any(rule[1:2] == ("expect",) and match_of(rule[2:])[1] in BODY_MATCHES for rule in self._rules())

    def directive(self, words: list[str]) -> None:
        """Apply one line of the section."""
        match words:
            case ["server", name, address, *rest]:
                self._server(name, address, tuple(rest))
            case ["server-template", prefix, numbers, address, *rest]:
                for name in _template(prefix, numbers):
                    self._server(name, address, tuple(rest))
            case ["default_backend", name]:
                self.default_backend = name
            case ["use_backend", name, *_]:
                self.used_backends.append(name)
            case _:
                self._setting(words)

    def _setting(self, words: list[str]) -> None:
        match words:
            case ["option" | "type", name, *rest]:  # `type` in a `healthcheck` section
                self._option(name, rest, on=True)
            case ["no", "option", name, *rest]:
                self._option(name, rest, on=False)
            case ["http-check" | "tcp-check", rule, *_] if rule not in NOT_RULES:
                self.rules = [*(self.rules or ()), tuple(words)]
            case ["stick", "on" | "match", *_]:
                self.sticks = True
            case ["hash-type", kind, *_]:
                self.consistent = kind == "consistent"
            case ["disabled" | "enabled" as state]:
                self.disabled = state == "disabled"
            case ["default-server", *rest]:
                self.default_server += rest

    def _server(self, name: str, address: str, parameters: tuple[str, ...]) -> None:
        self.servers[name], self.addresses[name] = parameters, address
        self.changes[name] = len(self.default_server)

    def _option(self, name: str, rest: Sequence[str], *, on: bool) -> None:
        if name == "allbackups":
            self.all_backups = on
        elif on and name.endswith(("check", "chk")):  # of HTTP, TCP, MySQL, LDAP …
            self.check = name
            if name == "httpchk":
                self.rules = [*(self.rules or ()), (name, *rest)]

    def _rules(self) -> tuple[Rule, ...]:
        """A section with any rule inherits none."""
        return next((tuple(section.rules) for section in self._bases() if section.rules is not None), ())

    def _inherited(self, name: str) -> bool | str | None:
        """The value of a setting from the section or its defaults; None if it is not set."""
        values = (getattr(section, name) for section in self._bases())
        return next((value for value in values if value is not None), None)

    def _bases(self) -> list["Proxy"]:
        """The section itself, then its defaults, nearest first."""
        found = [self]
        while found[-1].base:
            found.append(found[-1].base)
        return found


def match_of(words: Sequence[str]) -> tuple[bool, str, tuple[str, ...]]:
    """Of an `http-check expect`: whether its match is negated, the kind of match, and its values."""
    rest, negated = iter(words), False
    for word in rest:
        if word in EXPECT_OPTIONS:
            next(rest, None)
        elif word == "!":
            negated = True
        else:
            return negated, word, tuple(rest)
    return negated, "", ()


def _template(prefix: str, numbers: str) -> list[str]:
    """The server names that a `server-template` creates from `3` or `1-3`."""
    before, _, after = numbers.rpartition("-")
    first, last = parse_digits(before or "1"), parse_digits(after)
    if first is None or last is None:
        return []
    return [f"{prefix}{number}" for number in range(first, min(last, TEMPLATE_LIMIT) + 1)]
