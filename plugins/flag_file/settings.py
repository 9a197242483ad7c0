"""The `[[balancers]]` table of the plugin."""

from plugins._logs.clients.settings import require_valid_log_settings
from plugins._shared.host.node_paths import PLAIN_CHARACTERS, PLAIN_PATH_PATTERN, require_plain_file
from plugins.http import CheckSettings

DEFAULT_FLAG = "/etc/watchkeeper-drain"
"""The default flag is in /etc, because it survives a reboot there, and SELinux lets a web server see it."""
DEFAULT_STATUS_PATH = "/watchkeeper-status"
MAX_WAIT_S = 3600.0


class FlagSettings(CheckSettings, kw_only=True, forbid_unknown_fields=True):
    """The settings of flag_file. `path`, `port`, `scheme` and `host` describe the URL that the load balancer checks."""

    path: str = "/health"
    deadline_s: float = 5.0
    flag: str = DEFAULT_FLAG
    """The file on each server; `{node}` stands for the name of its node."""
    sudo: bool = False
    access_log: str = ""
    """The web server's log of requests, also with `{node}`; empty: clients are not measured."""
    ignore: tuple[str, ...] = ()
    """Lines of that log with one of these texts are no clients, such as those of a monitoring system."""
    spreads_clients: bool = True
    """False if a server may rightly get no clients, as a standby does; it then counts as capacity all the same."""
    status_path: str = DEFAULT_STATUS_PATH
    """The status page of nginx or Apache; empty: requests in flight are not measured."""
    quiet_s: float = 5.0
    """How long a server must get no request."""
    wait_s: float = 30.0
    """How long a run waits for what it cannot measure."""

    def __post_init__(self) -> None:
        super().__post_init__()
        require_plain_file("flag", self.flag)
        require_valid_log_settings(self.access_log, self.ignore)
        if self.path == "/":
            raise ValueError("path: clients request / too, and the flag would fail them; use a URL such as /health")
        if not PLAIN_PATH_PATTERN.fullmatch(self.path.removesuffix("/")):
            raise ValueError(f"path: expected a path such as /health, without a query, and with {PLAIN_CHARACTERS}")
        if self.status_path and not PLAIN_PATH_PATTERN.fullmatch(self.status_path):
            raise ValueError(f"status_path: expected a path such as {DEFAULT_STATUS_PATH}, with {PLAIN_CHARACTERS}")
        if not (0 < self.quiet_s <= MAX_WAIT_S and 0 < self.wait_s <= MAX_WAIT_S):
            raise ValueError(f"quiet_s and wait_s must be more than 0, and at most {MAX_WAIT_S:g}")
