"""Reads the key of an unknown host, and adds exactly that key to known_hosts."""

import os
from pathlib import Path
from typing import Literal

from console.api import HostKey, Refused, ShellError
from plugins.ssh.errors import format_forget_host_key_command

from .connection import HostConnection, connect_verified
from .keys import Client
from .library import asyncssh
from .target import ConnectionSettings, Target, resolve_target

NO_LOGIN_OPTIONS = {
    "public_key_auth": False,
    "password_auth": False,
    "kbdint_auth": False,
    "host_based_auth": False,
    "gss_auth": False,
    "gss_kex": False,
}
"""The options that prevent a login. None is needed, because the host presents its key before it."""


async def fetch_host_key(host: HostConnection) -> HostKey:
    """The key of a host, verified as for any other connection. Raises ShellError."""
    client = Client()
    async with host.prepare_connect_options(client) as (target, options):
        try:
            connection = await connect_verified(target, options | NO_LOGIN_OPTIONS)
            connection.abort()
        except asyncssh.PermissionDenied:
            pass  # its key had been accepted
        except asyncssh.HostKeyNotVerifiable:
            if client.rejected_key is None:  # a certificate, or a revoked key
                raise
    accepted = client.connection.get_server_host_key() if client.connection else None
    key = accepted if client.rejected_key is None else client.rejected_key
    if key is None:
        raise ShellError(f"{host.name} authenticates without a host key, so there is no key to trust")
    return _make_host_key(host.spec, target, key, known=client.rejected_key is None)


def _make_host_key(spec: str, target: Target, key: asyncssh.SSHKey, *, known: bool) -> HostKey:
    changed = not known and bool(target.known_keys.keys)
    distrust: Literal["changed", "unknown"] = "changed" if changed else "unknown"
    fix = f"find out why; only if the change is expected, run: {format_forget_host_key_command(target.known_keys)}"
    return HostKey(
        host=spec,
        kind=key.get_algorithm(),
        fingerprint=key.get_fingerprint(),
        public=key.export_public_key().decode().strip(),
        trust="known" if known else distrust,
        says=f"{target.name} had a different key before: {fix}" if changed else "",
    )


async def trust_host_key(key: HostKey, settings: ConnectionSettings) -> str:
    """Append the key to known_hosts. Raises Refused if a different key is known or the file cannot be written."""
    target = await resolve_target(key.host, settings)
    public = asyncssh.import_public_key(key.public)
    path = _find_known_hosts(target)
    if public in target.known_keys.revoked:
        raise Refused(f"known_hosts revokes this key of {target.name}; nothing was changed")
    if public in target.known_keys.keys:
        return str(path)
    if target.known_keys.keys:
        raise Refused(_make_host_key(key.host, target, public, known=False).says)
    kind, data = key.public.split()[:2]
    try:
        _append(path, f"{target.known_keys.host_name} {kind} {data}\n")
    except OSError as error:
        raise Refused(f"cannot write {path}: {error.strerror}; nothing was changed") from None
    return str(path)


def _find_known_hosts(target: Target) -> Path:
    """The first known_hosts file of the user, as in OpenSSH. Raises Refused if it stores nothing."""
    path = target.known_hosts_files[0]
    if path.exists() and not path.is_file():
        fix = "set UserKnownHostsFile to a file, or `known_hosts` in the [shell] table"
        raise Refused(f"known_hosts of {target.name} is {path}, which stores nothing: {fix}")
    return path.resolve()  # keep a symbolic link


def _append(path: Path, line: str) -> None:
    """Append, as OpenSSH does, so that no line of another program is lost. Raises OSError, and then adds nothing."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600), "r+b", buffering=0) as file:
        before = file.readall()
        rest = line.encode() if before.endswith(b"\n") or not before else f"\n{line}".encode()
        try:
            while rest:
                rest = rest[file.write(rest) :]
            os.fsync(file.fileno())
        except OSError:
            file.truncate(len(before))
            raise
