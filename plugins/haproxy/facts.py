"""The settings of a backend in haproxy.cfg that the Runtime API does not report."""

from collections.abc import Mapping

from msgspec import field

from console.api import Immutable, parse_digits

from .options import parse_options

CheckRule = tuple[str, ...]


class BackendConfig(Immutable):
    """The settings in the section of a backend, including those of its defaults."""

    is_response_body_checked: bool | None = None
    has_stick_table: bool = False
    has_consistent_hash: bool = False
    uses_all_backups: bool = False
    """All backup servers take over when no regular server is usable, not only the first one."""
    disabled: bool = False
    default_server_options: tuple[str, ...] = ()
    """The parameters of `default-server`, which apply to every server line after it."""
    default_options_by_server: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The parameters of `default-server` for servers that have a line before the last `default-server`."""
    options_by_server: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The parameters after the address, by server."""
    addresses: Mapping[str, str] = field(default_factory=dict)
    """The addresses as written, by server."""
    is_body_checked_per_section: Mapping[str, bool | None] = field(default_factory=dict)
    """Whether each `healthcheck` section of the file reads the body."""
    check_type: str = ""
    """The kind of health check, such as `httpchk` or `mysql-check`; empty: it only connects."""
    check_rules: tuple[CheckRule, ...] = ()
    """The lines of an HTTP or TCP health check, each without `option`."""
    frontends: frozenset[str] = frozenset()
    """The frontends that can send requests to it."""

    def get_effective_server_options(self, server: str) -> tuple[str, ...]:
        """All parameters that apply to a server; own ones are last."""
        return (
            *self.default_options_by_server.get(server, self.default_server_options),
            *self.options_by_server.get(server, ()),
        )

    def is_body_checked_for_server(self, server: str) -> bool | None:
        """Whether the health check of a server checks more than the status code; None: unknown."""
        section = parse_options(self.get_effective_server_options(server)).get("healthcheck")
        return self.is_body_checked_per_section.get(section) if section else self.is_response_body_checked

    def get_configured_weight(self, server: str) -> int | None:
        """The weight of a server after a start; None if it has no line in the section."""
        if server not in self.options_by_server:
            return None
        return parse_digits(parse_options(self.get_effective_server_options(server)).get("weight", "1"))
