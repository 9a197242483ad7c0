"""The sudo passwords that the operator has typed. They exist only in the memory of this process."""

from dataclasses import dataclass, field
from pathlib import Path

from console.base.secrets import Secret


@dataclass
class SudoPasswords:
    """The passwords for the hosts of one cluster."""

    latest: Secret | None = None
    """The password to try on a host that has not accepted any yet."""
    accepted: dict[str, Secret] = field(default_factory=dict)
    """The password that each host has accepted."""
    rejecting_host: str = ""
    """The last host that has rejected a password."""
    is_needed: bool = False
    """Whether sudo asks for a password on at least one host."""
    may_ask: bool = True
    withheld_hosts: set[str] = field(default_factory=set)
    """The hosts that get no password, because they are not known to be in the cluster."""

    def get(self, host: str) -> Secret | None:
        return None if host in self.withheld_hosts else self.accepted.get(host, self.latest)

    def reject(self, host: str, password: Secret) -> None:
        """Record that a host has rejected a password, and give it to no further host.

        Hosts can share an account that locks after failures. If this host has accepted the password before, it was
        changed, so the hosts that have accepted it lose it too.
        """
        self.rejecting_host = host
        text = password.reveal()  # the operator may have typed it more than once
        if self.latest and self.latest.reveal() == text:
            self.latest = None
        if host in self.accepted and self.accepted[host].reveal() == text:
            self.accepted = {name: other for name, other in self.accepted.items() if other.reveal() != text}


_PASSWORDS_BY_FILE: dict[Path, SudoPasswords] = {}


def get_sudo_passwords(cluster_path: Path) -> SudoPasswords | None:
    """Return the passwords that were typed for this cluster file, if any.

    Each cluster file has its own, so that no password reaches the hosts of another cluster.
    """
    return _PASSWORDS_BY_FILE.get(cluster_path.absolute())


def keep_sudo_passwords(cluster_path: Path, passwords: SudoPasswords) -> None:
    """Keep the passwords for all plugins that this process makes from this cluster file from now on."""
    _PASSWORDS_BY_FILE[cluster_path.absolute()] = passwords
