"""Private keys in configurations, and shells that show whether one has left its host."""

from base64 import b64decode
from collections.abc import Sequence
from contextlib import suppress

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from console.api import Completed, Shell
from console.ports.key_masking import KEY_MASK, add_key_masking
from plugins._shared.host.local import LocalShell


def make_key() -> str:
    plain = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return ec.generate_private_key(ec.SECP256R1()).private_bytes(*plain).decode()


def remove_key_masking(argv: Sequence[str]) -> list[str]:
    """The command itself, for a stand-in that runs no shell."""
    prefix = add_key_masking([])
    return list(argv[len(prefix) :] if list(argv[: len(prefix)]) == prefix else argv)


class Wiretap:
    """A shell that keeps everything that travels to its host and back."""

    def __init__(self, shell: Shell | None = None) -> None:
        self._shell = shell or LocalShell()
        self._texts: list[str] = []

    @property
    def text(self) -> str:
        return "".join(self._texts)

    def on(self, host: str) -> Wiretap:
        return self

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        result = await self._shell.run(argv, timeout_s=timeout_s, stdin=stdin)
        self._texts += [*argv, stdin.decode(), result.stdout, result.stderr]
        with suppress(ValueError):
            self._texts.append(b64decode(result.stdout).decode())
        return result

    def assert_masked(self, key: str) -> None:
        """A command has printed the key, and none of its lines has arrived."""
        assert KEY_MASK in self.text
        assert [line for line in key.splitlines()[1:-1] if line in self.text] == []
