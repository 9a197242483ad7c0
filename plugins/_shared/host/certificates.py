"""Reads the public parts of certificate files. `openssl` parses them on the host, so no private key leaves it."""

import re
import shlex
from base64 import b64decode
from collections.abc import Callable, Iterable, Sequence
from typing import Self

from msgspec.structs import replace

from console import api
from plugins._shared.host.configuration_check import DENIAL_PATTERN, MISSING_RULE_FIX, OWN_FAILURE_PATTERN
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit
from plugins._shared.host.sudo import SudoCommand

TIMEOUT_S = 10.0
MAX_SUDO_READS = 30
"""More would not end within the time limit of a test."""
PRINT_CERTIFICATES = ("openssl", "storeutl", "-passin", "pass:", "-certs")
"""For a folder, it prints the paths of its entries. With the empty password, it never asks for one."""
PRINT_PUBLIC_KEY = ("openssl", "pkey", "-passin", "pass:", "-pubout", "-in")
PRINT_TEXT = ("cat", "--")
PEM_PATTERN = re.compile(r"-----BEGIN (?:CERTIFICATE|PUBLIC KEY)-----([^-]+)-----END")
ENTRY_PATTERN = re.compile(r"^\d+: Name: (.+)", re.MULTILINE)
SUDO_SETTING_FIX = "set `sudo = true` in its [[balancers]] table"
RULES_NOTE = (
    "The rules for `openssl` let a reload test the certificates; they show no private key. If these are in a closed "
    "folder or list, install the rules and repeat this command: it then finds their files."
)


class CertificateReader:
    """For one test: each command runs once, with sudo only if its file is closed. Its methods raise Refused."""

    def __init__(self, shell: api.Shell, host: str, *, sudo: bool) -> None:
        self.commands = CommandRunner(shell, TIMEOUT_S, sudo=sudo, host=host)
        self._results: dict[tuple[str, ...], api.Completed] = {}
        self._closed_reads: list[tuple[str, ...]] = []
        self._to_host_path: Callable[[str], str] = str
        self._sudo_setting_fix = SUDO_SETTING_FIX

    @classmethod
    def for_service(cls, commands: CommandRunner, to_host_path: Callable[[str], str] = str) -> Self:
        """`to_host_path` translates the paths of a container; it returns nothing for one that is not mounted."""
        reader = cls(commands.shell, commands.host, sudo=commands.uses_sudo)
        reader._to_host_path = to_host_path
        reader._sudo_setting_fix = "set `sudo = true` in `service`"
        return reader

    async def list_files(self, path: str) -> list[str]:
        """The entries of a folder, or the file itself; none if it is missing."""
        result = await self._run(PRINT_CERTIFICATES, path)
        return [path] if PEM_PATTERN.search(result.stdout) else ENTRY_PATTERN.findall(result.stdout)

    async def read_chain(self, path: str) -> tuple[bytes, ...]:
        """The certificates of a file in DER format, in their order; none if it has none."""
        return tuple(map(b64decode, PEM_PATTERN.findall((await self._run(PRINT_CERTIFICATES, path)).stdout)))

    async def read_public_key(self, path: str) -> bytes:
        """That of the private key in a file, in DER format; empty if there is none, or if it cannot be read.

        Often only the key is closed. The certificate is then still judged, and the program's own test compares the key.
        """
        try:
            key = PEM_PATTERN.search((await self._run(PRINT_PUBLIC_KEY, path)).stdout)
        except api.Refused:
            return b""
        return b64decode(key[1]) if key else b""

    async def read_text(self, path: str) -> str:
        """A configuration file, or a list of certificates."""
        return self.commands.get_output(await self._run(PRINT_TEXT, path))

    async def list_permissions(self, certificates: Iterable[str], keys: Iterable[str]) -> list[api.Permission]:
        """The rules for these files, and for the texts that were closed. They are optional, so a problem is a note.

        The paths need not be root's: through a link to another file, `openssl` still prints only public parts.
        """
        argvs: list[tuple[str, ...]] = [(*PRINT_CERTIFICATES, path) for path in map(self._to_host_path, certificates)]
        argvs += [(*PRINT_PUBLIC_KEY, path) for path in map(self._to_host_path, keys)]
        commands = [
            *(SudoCommand(a, note=RULES_NOTE, checks_paths=False) for a in dict.fromkeys(argvs) if _is_plain(a[-1])),
            *(SudoCommand(argv) for argv in dict.fromkeys(self._closed_reads) if argv[:-1] == PRINT_TEXT),
        ]
        return [
            replace(rule, problem="", note=f"Certificates cannot be tested: {rule.problem}.") if rule.problem else rule
            for rule in await self.commands.list_permissions(commands)
        ]

    async def _run(self, command: Sequence[str], path: str) -> api.Completed:
        if not _is_plain(path):
            raise api.Refused("the configuration names a certificate or key without its full path")
        if not (host_path := self._to_host_path(path)):
            raise api.Refused(f"{api.clean(path)} is not mounted from the host")
        argv = (*command, host_path)
        if argv not in self._results:
            with override_output_limit(api.CONFIG_LIMIT_BYTES):
                result = await self.commands.run(argv)
                if DENIAL_PATTERN.search(result.stderr):
                    result = await self._run_with_sudo(argv)
            if result.status == 127 or (result.status and OWN_FAILURE_PATTERN.search(result.stderr)):
                raise api.Refused(f"`{shlex.join(argv)}` cannot be run: {describe_failure(result)}")
            if TRUNCATION_MARK in result.stdout:
                raise api.Refused(f"{api.clean(path)} is too large")
            self._results[argv] = result
        return self._results[argv]

    async def _run_with_sudo(self, argv: tuple[str, ...]) -> api.Completed:
        """sudo is asked first, because it reports each refused command as an incident."""
        self._closed_reads.append(argv)
        if len(self._closed_reads) > MAX_SUDO_READS:
            raise api.Refused(f"more than {MAX_SUDO_READS} files need sudo")
        if self.commands.uses_sudo and await self.commands.is_allowed_by_sudo(argv):
            return await self.commands.with_watched_file(argv[-1]).run(argv, privileged=True)
        fix = MISSING_RULE_FIX if self.commands.uses_sudo else self._sudo_setting_fix
        raise api.Refused(api.Reason(f"this user cannot read {api.clean(argv[-1])}", fix=fix))


def _is_plain(path: str) -> bool:
    """What a relative path or a variable means is known only to the running program."""
    return path.startswith("/") and "$" not in path and path.isprintable()
