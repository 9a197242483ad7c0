"""Reads the key of an unknown host, and adds exactly that key to known_hosts."""

import asyncio
import os
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from console.api import HostKey, Refused, ShellError

from .keys import Client
from .library import asyncssh
from .problems import connect_problem, forget, jump_problem
from .target import ConnectionSettings, Target, target

Connected = Callable[[str], Awaitable[asyncssh.SSHClientConnection]]
"""The connection to a jump host."""
NO_LOGIN = {
    "public_key_auth": False,
    "password_auth": False,
    "kbdint_auth": False,
    "host_based_auth": False,
    "gss_auth": False,
    "gss_kex": False,
}
"""The host presents its key before the login, so no login is attempted."""


async def shown(spec: str, settings: ConnectionSettings, jump: Connected) -> HostKey:
    """The key of a host, verified as for any other connection. Raises ShellError."""
    name = spec.rpartition(",")[2]
    found: Target | None = None
    client = Client()
    try:
        found = await target(spec, settings)
        tunnel = await jump(found.jump) if found.jump else None
        try:
            async with asyncio.timeout(found.timeout_s):
                connection = await asyncssh.connect(
                    **{**found.options, **NO_LOGIN}, tunnel=tunnel, client_factory=lambda: client
                )
            connection.abort()
        except asyncssh.PermissionDenied:
            pass  # its key had been accepted
        except asyncssh.HostKeyNotVerifiable:
            if client.refused is None:  # a certificate, or a revoked key
                raise
    except ShellError as problem:
        raise ShellError(jump_problem(problem, name, found)) from None
    except (asyncssh.Error, OSError, ValueError) as error:
        raise ShellError(connect_problem(error, name, found, client, settings)) from None
    accepted = client.connection.get_server_host_key() if client.connection else None
    key = accepted if client.refused is None else client.refused
    if key is None:
        raise ShellError(f"{name} authenticates without a host key, so there is no key to trust")
    return _host_key(spec, found, key, known=client.refused is None)


def _host_key(spec: str, found: Target, key: asyncssh.SSHKey, *, known: bool) -> HostKey:
    changed = not known and bool(found.known.keys)
    fix = f"find out why; only if the change is expected, run: {forget(found.known)}"
    return HostKey(
        host=spec,
        kind=key.get_algorithm(),
        fingerprint=key.get_fingerprint(),
        public=key.export_public_key().decode().strip(),
        trust="known" if known else "changed" if changed else "unknown",
        says=f"{found.name} had a different key before: {fix}" if changed else "",
    )


async def trust(key: HostKey, settings: ConnectionSettings) -> str:
    """Append the key to known_hosts. Raises Refused if a different key is known or the file cannot be written."""
    found = await target(key.host, settings)
    public = asyncssh.import_public_key(key.public)
    path = _file(found)
    if public in found.known.revoked:
        raise Refused(f"known_hosts revokes this key of {found.name}; nothing was changed")
    if public in found.known.keys:
        return str(path)
    if found.known.keys:
        raise Refused(_host_key(key.host, found, public, known=False).says)
    kind, data = key.public.split()[:2]
    try:
        _append(path, f"{found.known.name} {kind} {data}\n")
    except OSError as error:
        raise Refused(f"cannot write {path}: {error.strerror}; nothing was changed") from None
    return str(path)


def _file(found: Target) -> Path:
    """The first known_hosts file of the user, as in OpenSSH. Raises Refused if it stores nothing."""
    path = found.known_hosts_files[0]
    if path.exists() and not path.is_file():
        raise Refused(
            f"known_hosts of {found.name} is {path}, which stores nothing: "
            "set UserKnownHostsFile to a file, or `known_hosts` in the [shell] table"
        )
    return path.resolve()  # keep a symbolic link


def _append(path: Path, line: str) -> None:
    """Write the file atomically. Raises OSError, and then the file is unchanged."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    before = path.read_bytes() if path.exists() else b""
    if before and not before.endswith(b"\n"):
        before += b"\n"
    descriptor, part = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(before + line.encode())
            if path.exists():
                there = path.stat()
                os.fchmod(file.fileno(), there.st_mode & 0o7777)
                if (there.st_uid, there.st_gid) != (os.geteuid(), os.getegid()):
                    os.fchown(file.fileno(), there.st_uid, there.st_gid)
            file.flush()
            os.fsync(file.fileno())
        Path(part).replace(path)
    except BaseException:
        with suppress(FileNotFoundError):
            Path(part).unlink()
        raise
