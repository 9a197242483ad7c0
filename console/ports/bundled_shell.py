"""What only the bundled plugin for SSH offers to the core. These names are no part of the plugin API."""

from collections.abc import Collection
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.base.values.reason import Reason, ReasonCode
from console.ports.protocols import TunnelError


@runtime_checkable
class KeepsAnswers(Protocol):
    """Shells that read again only what may have changed."""

    async def read_stamp(self, host: str) -> str:
        """Return a text that changes with the host's configuration and services; empty if unknown.

        Raises ShellError.
        """

    def forget_answers(self) -> None:
        """Forget what can change without a change of a file, such as the rules of sudo."""

    def require_answers_since(self, since_s: float) -> None:
        """Read a file again if its answer is from before this monotonic time, also if it seems unchanged."""


class ForwardingForbidden(TunnelError):
    """SSH works, but its settings on the host forbid the connection. The message has the code FORWARDING_FORBIDDEN."""

    def __str__(self) -> str:
        return Reason(super().__str__(), ReasonCode.FORWARDING_FORBIDDEN)


class RefusedForwarding(Immutable):
    """The sshd of `gateway` has refused to connect this user to an address."""

    gateway: str
    user: str
    host: str
    port: int


@runtime_checkable
class ReportsRefusals(Protocol):
    """A tunnel that remembers what sshd has forbidden."""

    async def list_refusals(self) -> Collection[RefusedForwarding]:
        """Return all refusals so far. Raises ShellError."""
