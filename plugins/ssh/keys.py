"""The keys for a login, in the order of OpenSSH, and why a key file is not used."""

import asyncio
import os
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from copy import copy
from pathlib import Path

from console.api import Immutable, Reason, read_limited

from .known_hosts import is_revoked
from .library import asyncssh

MAX_KEY_FILE_BYTES = 64 * 1024
"""The size limit of a key file. The largest keys need a quarter of it."""
GROUP_OTHER_MODE_MASK = 0o077
CERTIFICATE_SUFFIX = "-cert.pub"
RSA_CERTIFICATE_ALGORITHM = b"ssh-rsa-cert-v01@openssh.com"


class KeyFile(Immutable, kw_only=True):
    """One existing key file."""

    path: Path
    key_pairs: tuple[asyncssh.SSHKeyPair, ...] = ()
    """The private key, with its certificate first; empty if it cannot be used."""
    public_key: bytes = b""
    """The public key, to find the same key in an agent."""
    problem: str = ""
    """Why it cannot be used, with the fix."""


class OfferedKeys(Immutable, kw_only=True):
    """The keys for one login."""

    key_pairs: Sequence[asyncssh.SSHKeyPair] = ()
    """The keys in the order in which they are offered."""
    files: Sequence[KeyFile] = ()

    def __str__(self) -> str:
        loaded = {pair.key_public_data for pair in self.key_pairs if pair.get_key_type() == "agent"}
        files = [shorten_path(file.path) for file in self.files if file.key_pairs and file.public_key not in loaded]
        agent_keys = f"{len(loaded)} {'key' if len(loaded) == 1 else 'keys'} from the SSH agent"
        return ", ".join([*(files or ["no key file"]), agent_keys if loaded else "no key in the SSH agent"])

    @property
    def skipped_key_reason(self) -> str | None:
        """Why a key file is not used, with the fix; None if an agent has the key, or all are used."""
        offered = {pair.key_public_data for pair in self.key_pairs}
        return next((file.problem for file in self.files if file.problem and file.public_key not in offered), None)


class KeySources(Immutable, kw_only=True):
    """The sources of keys for one host."""

    paths: Sequence[Path]
    """Key files; missing ones are skipped, as in OpenSSH."""
    certificates: Sequence[Path] = ()
    agent_socket: str = ""
    """The socket of the SSH agent; empty: none."""
    identities_only: bool = False
    """IdentitiesOnly: use only those keys of the agent that are also in the files."""
    pkcs11_provider: str = ""
    """A library for smart cards."""

    @property
    def _certificate_paths(self) -> list[Path]:
        """The files that may have certificates.

        Without CertificateFile, OpenSSH uses KEY-cert.pub; IdentityFile may also name a certificate itself.
        """
        beside_keys = [path.with_name(f"{path.name}{CERTIFICATE_SUFFIX}") for path in self.paths]
        named = [path for path in self.paths if path.name.endswith(CERTIFICATE_SUFFIX)]
        return [*(self.certificates or beside_keys), *named]

    @asynccontextmanager
    async def load(self) -> AsyncIterator[OfferedKeys]:
        """Read the keys, and keep the agent connected for signatures; an agent without an answer has no keys."""
        certificates = await asyncio.to_thread(_load_certificates, self._certificate_paths)
        files = await asyncio.to_thread(_load_key_files, self.paths, certificates)
        cards = await asyncio.to_thread(asyncssh.load_pkcs11_keys, self.pkcs11_provider) if self.pkcs11_provider else ()
        agent: asyncssh.SSHAgentClient | None = None
        loaded: Sequence[asyncssh.SSHKeyPair] = ()
        if self.agent_socket:
            with suppress(OSError, ValueError, asyncssh.Error):
                agent = await asyncssh.connect_agent(self.agent_socket)
                loaded = await agent.get_keys()
        try:
            yield OfferedKeys(key_pairs=self._order_keys([*cards, *loaded], files, certificates), files=files)
        finally:
            if agent:
                agent.close()

    def _order_keys(
        self,
        loaded: Sequence[asyncssh.SSHKeyPair],
        files: Sequence[KeyFile],
        certificates: Sequence[asyncssh.SSHCertificate],
    ) -> list[asyncssh.SSHKeyPair]:
        by_public = {pair.key_public_data: pair for pair in loaded}
        # An agent may hold a certificate without its plain key.
        public_keys = [*(certificate.public_data for certificate in certificates), *(file.public_key for file in files)]
        named = [by_public.pop(public) for public in public_keys if public in by_public]
        agent_keys = [*named, *(() if self.identities_only else by_public.values())]
        held = {pair.public_data for pair in agent_keys}
        certified = []
        for certificate in certificates:
            for pair in agent_keys:
                if pair.key_public_data == certificate.key.public_data and certificate.public_data not in held:
                    certified.append(copy(pair))  # the key alone is offered as well
                    certified[-1].set_certificate(certificate)
        used = {pair.key_public_data for pair in named}
        file_keys = [pair for file in files if file.public_key not in used for pair in file.key_pairs]
        return [*certified, *agent_keys, *file_keys]


def _load_certificates(paths: Sequence[Path]) -> list[asyncssh.SSHCertificate]:
    """The certificates in these files; invalid files are skipped, as in OpenSSH."""
    found: list[asyncssh.SSHCertificate] = []
    for path in paths:
        with suppress(OSError, ValueError):
            read_limited(path, MAX_KEY_FILE_BYTES)
            found += asyncssh.load_certificates(path)
    return found


def _load_key_files(paths: Sequence[Path], certificates: Sequence[asyncssh.SSHCertificate]) -> list[KeyFile]:
    return [file for path in paths if (file := _load_key_file(path, certificates))]


def _load_key_file(path: Path, certificates: Sequence[asyncssh.SSHCertificate]) -> KeyFile | None:
    label = shorten_path(path)
    try:
        status = path.stat()
        private = b"PRIVATE KEY" in read_limited(path, MAX_KEY_FILE_BYTES)
    except PermissionError:
        return KeyFile(path=path, problem=f"this user cannot read {label}")
    except OSError:
        public = _read_public_key(path)  # with only KEY.pub, the key may be in an agent
        return KeyFile(path=path, public_key=public) if public else None
    except ValueError as error:
        return KeyFile(path=path, problem=f"{label} is not used: {error}")
    public = _read_public_key(path)
    if not private:
        return KeyFile(path=path, public_key=public)  # the public half of a key that an agent has
    if status.st_uid == os.geteuid() and status.st_mode & GROUP_OTHER_MODE_MASK:
        fix = Reason(f"{label} is not used because other users can read it", fix=f"run: chmod 600 {label}")
        return KeyFile(path=path, public_key=public, problem=fix)
    try:
        pairs = tuple(asyncssh.load_keypairs([path], certlist=certificates))
    except (ValueError, OSError) as error:
        # asyncssh has no separate error for this.
        encrypted = str(error).startswith("Passphrase")
        fix = Reason(f"{label} is encrypted and not loaded in the SSH agent", fix=f"run: ssh-add {label}")
        return KeyFile(path=path, public_key=public, problem=fix if encrypted else f"{label} is not used: {error}")
    return KeyFile(path=path, key_pairs=pairs, public_key=pairs[0].key_public_data if pairs else public)


def _read_public_key(path: Path) -> bytes:
    """The public key, from the key file (also if encrypted) or its `.pub` file."""
    for file in (path, path.with_name(f"{path.name}.pub")):
        with suppress(ValueError, OSError):
            return asyncssh.read_public_key(file).public_data
    return b""


def shorten_path(path: Path) -> str:
    """The path as typed in a shell."""
    home = Path.home()
    return f"~/{path.relative_to(home)}" if path.is_relative_to(home) else str(path)


class Client(asyncssh.SSHClient):
    """Offers each key once, and rejects host keys that are revoked or not in known_hosts."""

    def __init__(self) -> None:
        self.offered_keys = OfferedKeys()
        self.revocation_lists: Sequence[Path] = ()
        self.rejected_key: asyncssh.SSHKey | None = None
        """The unknown key that the host presented."""
        self.connection: asyncssh.SSHClientConnection | None = None
        self._batches: Iterator[list[asyncssh.SSHKeyPair]] = iter(())

    def offer_keys(self, keys: OfferedKeys) -> None:
        self.offered_keys = keys
        # asyncssh offers an RSA certificate first under its old name, which sshd 8.8 and newer refuses, and tries the
        # new name only while a further key is left.
        repeated = [pair for pair in keys.key_pairs[-1:] if pair.algorithm == RSA_CERTIFICATE_ALGORITHM]
        self._batches = iter([list(keys.key_pairs), repeated])

    def connection_made(self, conn: asyncssh.SSHClientConnection) -> None:
        """Keep the connection, which has the host key, and check that key against the binary revocation lists.

        asyncssh cannot read these lists, and has no callback that gets the certificate of a host.
        """
        self.connection = conn
        validate = conn.validate_server_host_key

        def validate_unless_revoked(key_data: bytes, sig: bytes) -> asyncssh.SSHKey:
            if any(is_revoked(key_data, path) for path in self.revocation_lists):
                raise asyncssh.HostKeyNotVerifiable("Host key is revoked")
            return validate(key_data, sig)

        conn.validate_server_host_key = validate_unless_revoked  # type: ignore[method-assign]

    def validate_host_public_key(self, host: str, addr: str, port: int, key: asyncssh.SSHKey) -> bool:
        """Reject a host key, and keep it for the error. asyncssh calls this only for one that is not in known_hosts."""
        self.rejected_key = key
        return False

    def public_key_auth_requested(self) -> list[asyncssh.SSHKeyPair] | None:
        """Return the next keys to offer; None ends the login. asyncssh calls this whenever all have been refused."""
        return next(self._batches, None) or None
