"""Looks up the name of a new host, on the hosts of the cluster and then on this machine."""

from console.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.protocols import ShellError, Shells
from console.watch.inspection.dns import LookupUnanswered, resolve_here, resolve_on_host

MAX_ASKED_HOSTS = 2


class UnansweredNameError(ClusterFileError):
    """A lookup got no answer, so it is unknown whether the name of a new host exists."""


class NameLookup:
    """Resolves the names of new hosts.

    It remembers the lookups without an answer, because these must not be reported as an unknown name.
    """

    def __init__(self, file: ClusterFile, shells: Shells | None) -> None:
        names = list(file.shell_hosts_by_node.values())[:MAX_ASKED_HOSTS]
        self._shells = [shells.on(name) for name in names] if shells else []
        self._unanswered: list[str] = []

    async def resolve(self, host: str) -> str:
        """Return one address of a host; empty if none was found."""
        if ip := await self._resolve_in_cluster(host):
            return ip
        try:
            return await resolve_here(host)
        except LookupUnanswered:
            self._unanswered.append(host)
            return ""

    def require_answers(self) -> None:
        """Raise UnansweredNameError if a name that was not found may still exist."""
        if self._unanswered:
            raise UnansweredNameError(
                f"The lookup of {self._unanswered[0]} got no answer. "
                "Try again, check the name and the name servers, or give NAME=ADDRESS"
            )

    async def _resolve_in_cluster(self, host: str) -> str:
        """The first answer of a host. A bastion may not know the names of the nodes, or may know other addresses."""
        is_unanswered = False
        for shell in self._shells:
            try:
                return await resolve_on_host(shell, host)
            except LookupUnanswered:
                is_unanswered = True
            except ShellError:
                continue
        if is_unanswered:
            self._unanswered.append(host)
        return ""
