"""The known_hosts files and RevokedHostKeys, read as OpenSSH reads them, for one host."""

import hmac
import logging
import re
import subprocess
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Sequence
from io import BytesIO, TextIOWrapper
from pathlib import Path

from msgspec.structs import replace

from console.api import Immutable, copy_safe_environment, read_limited

from .library import asyncssh

LOG = logging.getLogger(__name__)
LINE_MARKERS = ("@cert-authority", "@revoked")
SSH_PORT = 22
COMMAND_TIMEOUT_S = 5.0
MAX_FILE_BYTES = 16 * 2**20
"""The size limit of a known_hosts file, enough for some 100,000 hosts."""
REVOCATION_LIST_MAGIC_BYTES = b"SSHKRL\n\0"
"""The first bytes of a list created by `ssh-keygen -k`."""


class KnownKeys(Immutable, kw_only=True):
    """The known keys of one host."""

    host_name: str
    """The name of the host in these files: its HostKeyAlias, or `[address]:port`."""
    keys: tuple[asyncssh.SSHKey, ...] = ()
    """The keys under exactly this name."""
    keys_of_bare_address: tuple[asyncssh.SSHKey, ...] = ()
    """The keys listed for the address only; OpenSSH accepts them, but does not report a different key as changed."""
    authorities: tuple[asyncssh.SSHKey, ...] = ()
    """The keys that sign host certificates."""
    revoked: tuple[asyncssh.SSHKey, ...] = ()
    revocation_lists: tuple[Path, ...] = ()
    """Binary files of RevokedHostKeys. They can also revoke a certificate by its serial number or its ID."""
    node_name: str = ""
    """The name that `ssh` would use, if the connection goes to the node's address instead."""

    def with_node_keys(self, node_name: str, by_name: KnownKeys) -> KnownKeys:
        """Return these keys of an address together with those that `ssh NODE` accepts."""
        return KnownKeys(
            host_name=by_name.host_name if by_name.keys and not self.keys else self.host_name,
            keys=self.keys + by_name.keys,
            keys_of_bare_address=self.keys_of_bare_address + by_name.keys_of_bare_address,
            authorities=self.authorities + by_name.authorities,
            revoked=self.revoked + by_name.revoked,
            node_name=node_name.lower(),
        )

    @property
    def asyncssh_known_hosts(self) -> tuple[tuple[asyncssh.SSHKey, ...], ...]:
        """The keys in the form that asyncssh takes: host keys, authorities, revoked keys."""
        return (*self.keys, *self.keys_of_bare_address), self.authorities, self.revoked

    def order_algorithms(self, allowed: Iterable[str]) -> list[str]:
        """The host key algorithms in an order that makes the host present a known key, if it has one."""
        certificates = [name for name in allowed if "-cert-v" in name]
        plain = [name for name in allowed if "-cert-v" not in name]
        known = {name.decode() for key in self.asyncssh_known_hosts[0] for name in key.sig_algorithms}
        plain.sort(key=lambda name: name not in known)
        # Without an authority, certificates cannot be verified, but the plain host key can.
        return [*(certificates if self.authorities else ()), *plain]


def read_known_keys(
    files: Iterable[Path], address: str, port: int, alias: str, command: Sequence[str] = ()
) -> KnownKeys:
    """The entries for a host; invalid lines are skipped. Raises OSError, ValueError."""
    bare = (alias or address).lower()
    name = bare if alias or port == SSH_PORT else f"[{bare}]:{port}"
    keys: dict[str, list[asyncssh.SSHKey]] = {"": [], "bare": [], "@cert-authority": [], "@revoked": []}
    contents = {str(file): _read_file(file) for file in files}
    if command:
        contents["KnownHostsCommand"] = _run_command(command, name)
    for source, content in contents.items():
        for marker, names, key in _parse_entries(source, content, (name, bare)):
            kind = marker or ("" if _matches(names, name) else "bare")
            keys[kind].append(key)
    return KnownKeys(
        host_name=name,
        keys=tuple(keys[""]),
        keys_of_bare_address=tuple(keys["bare"]),
        authorities=tuple(keys["@cert-authority"]),
        revoked=tuple(keys["@revoked"]),
    )


def _read_file(file: Path) -> bytes:
    try:
        return read_limited(file, MAX_FILE_BYTES) if file.is_file() else b""
    except ValueError as problem:
        raise ValueError(f"{file}: {problem}") from None


def _run_command(command: Sequence[str], name: str) -> bytes:
    """The lines that KnownHostsCommand gives OpenSSH before the host has presented a key; none if it fails."""
    tokens = {"%H": name, "%I": "ORDER"}
    argv = [re.sub("%[HIfKt]", lambda token: tokens.get(token[0], "NONE"), word) for word in command]
    try:
        return _run(argv, b"", check=True).stdout
    except (OSError, subprocess.SubprocessError) as problem:
        LOG.debug("KnownHostsCommand failed: %s", problem)
        return b""


def _parse_entries(source: str, content: bytes, hosts: tuple[str, ...]) -> Iterator[tuple[str, str, asyncssh.SSHKey]]:
    """Marker, names and key of each line about one of these hosts."""
    for number, line in enumerate(BytesIO(content), 1):
        fields = line.decode("utf-8", "replace").split(maxsplit=4)
        if not fields or fields[0].startswith("#"):
            continue
        marker = fields.pop(0) if fields[0].startswith("@") else ""
        try:
            if len(fields) < 3 or marker not in ("", *LINE_MARKERS):
                raise ValueError("expected: [@marker] names type key")
            if any(_matches(fields[0], name) for name in hosts):
                yield marker, fields[0], asyncssh.import_public_key(f"{fields[1]} {fields[2]}")
        except ValueError as problem:
            LOG.debug("%s line %d is skipped: %s", source, number, problem)


def _matches(names: str, name: str) -> bool:
    """Whether a host has one of the names: hashed, or patterns with `*`, `?` and `!`. Raises ValueError."""
    if names.startswith("|1|"):
        _, _, salt, digest = names.split("|")
        return hmac.compare_digest(hmac.digest(b64decode(salt), name.encode(), "sha1"), b64decode(digest))
    matching = [pattern for pattern in names.lower().split(",") if _matches_pattern(pattern.removeprefix("!"), name)]
    return bool(matching) and not any(pattern.startswith("!") for pattern in matching)


def _matches_pattern(pattern: str, name: str) -> bool:
    if not {"*", "?"} & set(pattern):  # true for nearly all lines, and some files have thousands
        return pattern == name
    return re.fullmatch(re.escape(pattern).replace(r"\*", ".*").replace(r"\?", "."), name) is not None


def add_revoked_keys(known: KnownKeys, paths: Iterable[Path]) -> KnownKeys:
    """The known keys with the files of RevokedHostKeys.

    Raises ValueError for an unreadable list, in which case OpenSSH trusts no host.
    """
    keys = list(known.revoked)
    binary_lists = list[Path]()
    for path in paths:
        try:
            content = read_limited(path, MAX_FILE_BYTES)
            if content.startswith(REVOCATION_LIST_MAGIC_BYTES):
                _check_revocation_list(path)
                binary_lists.append(path)
            else:
                lines = (line.strip() for line in TextIOWrapper(BytesIO(content), "utf-8", "replace"))
                keys += [asyncssh.import_public_key(line) for line in lines if line and not line.startswith("#")]
        except (OSError, ValueError, subprocess.SubprocessError) as problem:
            raise ValueError(f"cannot read RevokedHostKeys {path}, so no host key is trusted: {problem}") from None
    return replace(known, revoked=tuple(keys), revocation_lists=tuple(binary_lists))


def _check_revocation_list(path: Path) -> None:
    result = _run(["ssh-keygen", "-Q", "-f", str(path)], b"", check=False)
    if result.returncode:
        raise ValueError(result.stderr.decode("utf-8", "replace").strip())


def is_revoked(key_data: bytes, revocation_list: Path) -> bool:
    """Whether a binary list revokes a key or a certificate as a host has sent it; True if that cannot be decided."""
    kind_length = int.from_bytes(key_data[:4])  # RFC 4253, 6.6: the data begins with the length of its kind
    line = b"%s %s\n" % (key_data[4 : 4 + kind_length], b64encode(key_data))
    try:
        result = _run(["ssh-keygen", "-Q", "-f", str(revocation_list), "/dev/stdin"], line, check=True)
    except OSError, subprocess.SubprocessError:
        return True
    return not result.stdout.endswith(b": ok\n")


def _run(argv: Sequence[str], stdin: bytes, *, check: bool) -> subprocess.CompletedProcess[bytes]:
    env = copy_safe_environment()
    return subprocess.run(argv, input=stdin, capture_output=True, check=check, timeout=COMMAND_TIMEOUT_S, env=env)
