"""Reads the public parts of certificate files. They are selected on the host, so no private key leaves it.

`openssl` does that where it is installed. Otherwise `grep` prints the certificates, and the key is not read.
"""

import asyncio
import re
import shlex
from base64 import b64decode
from collections.abc import Callable, Iterable, Sequence
from posixpath import join
from typing import Self

from msgspec.structs import replace
lazy from cryptography import x509

from console import api
from plugins._shared.host.configuration_check import DENIAL_PATTERN, MISSING_RULE_FIX, OWN_FAILURE_PATTERN
from plugins._shared.host.facts import LASTING_MAX_AGE_S, Fact
from plugins._shared.host.node_commands import CommandRunner, reject_malformed
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit
from plugins._shared.host.sudo import SudoCommand, make_sudoers_place

Command = tuple[str, ...]
"""The words of a command before the path of its file."""

TIMEOUT_S = 10.0
MAX_SUDO_READS = 30
"""The limit for reads with sudo. More would not end within the time limit of a test."""
MAX_CONCURRENT_READS = 16
"""The limit for reads at once. Each is a process on a host that serves clients, and a folder can have hundreds."""
PRINT_CERTIFICATES = ("openssl", "storeutl", "-passin", "pass:", "-certs")
"""Prints the certificates of a file, or the entries of a folder. With the empty password, it never asks for one."""
PRINT_PUBLIC_KEY = ("openssl", "pkey", "-passin", "pass:", "-pubout", "-in")
CERTIFICATE_BLOCK_PATTERN = (
    "(|[[:blank:][:punct:]])"  # what makes it an indented line or a comment, which the programs skip
    "-----BEGIN.CERTIFICATE-----[[:space:]]+"
    "MII..[DTjz]C"  # two long sequences of DER, with which a certificate begins, and a key does not
    "[[:alnum:][:space:]+/=]+"  # no dash, so a certificate that is cut off does not extend into a key
    "-----END.CERTIFICATE-----"
)
"""One certificate in PEM format, for grep. The pattern has no space, `*` or `?`, for which sudo-rs has no rule."""
GREP_CERTIFICATES = ("grep", "-azoE", "-e", CERTIFICATE_BLOCK_PATTERN, "--")
"""Prints the certificates of a file without openssl. It prints only the matches, and its errors quote nothing."""
GREP_NO_FILE_STATUS = 2
LIST_FOLDER = ("ls", "--")
PRINT_TEXT = ("cat", "--")
PRINT_TEXT_WITHOUT_KEY = ("sed", "-e", "/^-----BEGIN/,$d", "--")
"""Prints a file up to its first PEM block, because a configuration may name a key as a list by mistake."""
PEM_PATTERN = re.compile(r"(?:^|\0)-----BEGIN (?:CERTIFICATE|PUBLIC KEY)-----([^-]+)-----END", re.MULTILINE)
ENTRY_PATTERN = re.compile(r"^\d+: Name: (.+)", re.MULTILINE)
SUDO_SETTING_FIX = "set `sudo = true` in its [[balancers]] table"
NO_OPENSSL_REASON = api.Reason("`openssl` is not installed", fix="install `openssl` on its host")
RULES_NOTE = (
    "The rules for {programs} let a reload test the certificates; they show no private key. If these are in a closed "
    "folder or list, install the rules and repeat this command: it then finds their files."
)


class PublicKey(api.Immutable):
    """The public part of a private key, or why it is unknown."""

    path: str
    der: bytes = b""
    problem: api.Reason = api.Reason("")

    def add_to(self, certificate: api.OfferedCertificate) -> api.OfferedCertificate:
        return replace(certificate, public_key=self.der, key_path=self.path, key_problem=self.problem)


class _HasOpenssl(Fact[bool]):
    max_age_s = LASTING_MAX_AGE_S  # a command that has failed is soon repeated, so an installation is noticed
    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", "command -v openssl"

    def parse(self, result: api.Completed) -> bool:
        return not result.status


class CertificateReader:
    """Reads the certificates of one host for one test.

    Each command runs once, with sudo only if its file is closed. The methods raise Refused.
    """

    def __init__(self, shell: api.Shell, host: str, *, sudo: bool) -> None:
        self.commands = CommandRunner(shell, TIMEOUT_S, sudo=sudo, host=host)
        self._results: dict[tuple[Command, str], api.Completed] = {}
        self._closed_reads: list[tuple[Sequence[Command], str]] = []
        self._free_reads = asyncio.Semaphore(MAX_CONCURRENT_READS)
        self._openssl_lock = asyncio.Lock()
        self._is_openssl_installed: bool | None = None
        self._to_host_path: Callable[[str], str] = str
        self._sudo_setting_fix = SUDO_SETTING_FIX

    @classmethod
    def for_service(cls, commands: CommandRunner, to_host_path: Callable[[str], str] = str) -> Self:
        """Return a reader for the files of a service.

        `to_host_path` translates the paths of a container; it returns an empty text for one that is not mounted.
        """
        reader = cls(commands.shell, commands.host, sudo=commands.uses_sudo)
        reader._to_host_path = to_host_path
        reader._sudo_setting_fix = "set `sudo = true` in `service`"
        return reader

    async def list_files(self, path: str) -> list[str]:
        """The entries of a folder, or the file itself; none if it is missing."""
        result = await self._print_certificates(path)
        if PEM_PATTERN.search(result.stdout):
            return [path]
        if result.status == GREP_NO_FILE_STATUS:
            return [join(path, name) for name in (await self._run([LIST_FOLDER], path)).stdout.splitlines()]
        return ENTRY_PATTERN.findall(result.stdout)

    async def read_chain(self, path: str) -> tuple[bytes, ...]:
        """The certificates of a file in DER format, in their order; none if it has none."""
        result = await self._print_certificates(path)
        with reject_malformed(f"{api.clean(path)} has a damaged certificate"):
            chain = tuple(map(b64decode, PEM_PATTERN.findall(result.stdout)))
            if chain:
                x509.load_der_x509_certificate(chain[0])
        return chain

    async def read_public_key(self, path: str) -> PublicKey:
        """Return the public part of a key file, or why it is unknown.

        It never raises: often only the key is closed, and the certificate is then still judged.
        """
        try:
            if not await self._has_openssl():
                return PublicKey(path, problem=NO_OPENSSL_REASON)
            key = PEM_PATTERN.search((await self._run([PRINT_PUBLIC_KEY], path)).stdout)
        except api.Refused as refusal:
            return PublicKey(path, problem=refusal.reason)
        if key is None:
            return PublicKey(path, problem=api.Reason(f"the key in {api.clean(path)} is missing, or needs a password"))
        return PublicKey(path, b64decode(key[1]))

    async def read_text(self, path: str) -> str:
        """Return the text of a configuration file, or of a list of certificates."""
        return self.commands.get_output(await self._run([PRINT_TEXT_WITHOUT_KEY, PRINT_TEXT], path))

    async def list_permissions(
        self, certificates: Iterable[str], keys: Iterable[str], possible_folders: Iterable[str] = ()
    ) -> list[api.Permission]:
        """The rules for these files, and for the texts that were closed. They are optional, so a problem is a note.

        The paths need not be root's: through a link to another file, the commands still print only public parts.
        """
        paths_by_command: dict[Command, Iterable[str]]
        try:
            has_openssl = await self._has_openssl()
        except api.Refused as refusal:
            return [replace(make_sudoers_place(self.commands.host), note=f"Certificates cannot be tested: {refusal}.")]
        if has_openssl:
            paths_by_command = {PRINT_CERTIFICATES: certificates, PRINT_PUBLIC_KEY: keys}
            note = RULES_NOTE.format(programs="`openssl`")
        else:
            paths_by_command = {GREP_CERTIFICATES: certificates, LIST_FOLDER: possible_folders}
            note = RULES_NOTE.format(programs="`grep` and `ls`")
        rules = [
            SudoCommand((*command, path), note=note, checks_paths=False)
            for command, paths in paths_by_command.items()
            for path in dict.fromkeys(map(self._to_host_path, paths))
            if _is_plain(path)
        ]
        texts = dict.fromkeys(path for commands, path in self._closed_reads if PRINT_TEXT in commands)
        rules += (SudoCommand((*PRINT_TEXT, path)) for path in texts)
        return [
            replace(rule, problem="", note=f"Certificates cannot be tested: {rule.problem}.") if rule.problem else rule
            for rule in await self.commands.list_permissions(rules)
        ]

    async def _has_openssl(self) -> bool:
        async with self._openssl_lock:
            if self._is_openssl_installed is None:
                self._is_openssl_installed = await self.commands.read_fact(_HasOpenssl())
        return self._is_openssl_installed

    async def _print_certificates(self, path: str) -> api.Completed:
        """Print the certificates of a file. The rules for `grep` keep working after `openssl` has been installed."""
        commands = [PRINT_CERTIFICATES, GREP_CERTIFICATES] if await self._has_openssl() else [GREP_CERTIFICATES]
        return await self._run(commands, path)

    async def _run(self, commands: Sequence[Command], path: str) -> api.Completed:
        """Run the first of these equivalent commands on a file; for a closed file, the first that sudo allows."""
        if not _is_plain(path):
            raise api.Refused("the configuration names a certificate or key without its full path")
        if not (host_path := self._to_host_path(path)):
            raise api.Refused(f"{api.clean(path)} is not mounted from the host")
        key = commands[0], host_path
        if key not in self._results:
            argv = (*commands[0], host_path)
            async with self._free_reads:
                with override_output_limit(api.CONFIG_LIMIT_BYTES):
                    result = await self.commands.run(argv)
                    if DENIAL_PATTERN.search(result.stderr):
                        result = await self._run_with_sudo(commands, host_path)
            if result.status == 127 or (result.status and OWN_FAILURE_PATTERN.search(result.stderr)):
                raise api.Refused(f"`{shlex.join(argv)}` cannot be run: {describe_failure(result)}")
            if TRUNCATION_MARK in result.stdout:
                raise api.Refused(f"{api.clean(path)} is too large")
            self._results[key] = result
        return self._results[key]

    async def _run_with_sudo(self, commands: Sequence[Command], path: str) -> api.Completed:
        """Run the first command that sudo allows. It is asked first, because it reports each refusal as an incident."""
        self._closed_reads.append((commands, path))
        if len(self._closed_reads) > MAX_SUDO_READS:
            raise api.Refused(f"more than {MAX_SUDO_READS} files need sudo")
        for command in commands if self.commands.uses_sudo else ():
            if await self.commands.is_allowed_by_sudo((*command, path)):
                return await self.commands.with_watched_file(path).run((*command, path), privileged=True)
        fix = MISSING_RULE_FIX if self.commands.uses_sudo else self._sudo_setting_fix
        raise api.Refused(api.Reason(f"this user cannot read {api.clean(path)}", fix=fix))


def _is_plain(path: str) -> bool:
    """Whether a path is absolute and has no variable. Only the running program knows what other paths mean."""
    return path.startswith("/") and "$" not in path and path.isprintable()
