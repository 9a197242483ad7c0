"""Tests whether a mongod would start and rejoin its set with the unit, settings and files that are now on its host."""

import asyncio
import posixpath
import secrets
from collections.abc import Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.configuration_check import INVALID_CONFIGURATION_FIX
from plugins._shared.host.processes import resolve_paths
from plugins._shared.mongod_options import parse_arguments

from .host import MISSING_PERMISSION_HINT, MemberHost
from .next_start.addresses import find_address_defects
from .next_start.file_rules import explain_uncompared_key, get_key_digests, list_file_defects, list_trust_defects
from .next_start.files import LAYOUT_FILE, FileKind, FileReader, NamedFile, list_named_files
from .next_start.membership import PEER_TIMEOUT_S, Membership, Peer, list_rejoin_defects
from .next_start.output import describe_error, is_rejected, read_version, run_output_config
from .next_start.settings import (
    CA_FILE,
    CACHE_SIZE,
    DATA_PATH,
    KEY_FILE,
    OPLOG_RETENTION,
    TLS_MODE,
    Settings,
    describe_difference,
    get_running_settings,
    list_differences,
    parse_printed_settings,
)
from .next_start.start_rules import list_start_defects
from .next_start.unit import MongodUnit, read_unit
from .process import MongodProcess

DEFECT_FIX = "correct this on its host first: mongod would not start, or not rejoin its replica set"
DATA_MOVE_FIX = "restore the setting; to move the data, move the files and change it while the member is stopped"
DIFFERENCE_FIX = "check that this is intended: it takes effect at the next start"
UNKNOWN_MEMBERSHIP = Membership()


async def verify_configuration(
    host: MemberHost,
    process: MongodProcess | None,
    unit: MongodUnit | None = None,
    membership: Membership = UNKNOWN_MEMBERSHIP,
) -> api.Verification:
    """Test whether the next start of mongod would succeed. Raises Refused if that cannot be tested.

    Without a unit, the next start is taken to be like that of the process.
    """
    if (source := unit or process) is None:
        problem = "mongod does not answer, and has no unit with its arguments"
        raise api.Refused(api.Reason(problem, api.ReasonCode.NO_ANSWER))
    if process:
        if not unit and not process.get_option("config"):
            return api.Verification(True, "mongod was started without a configuration file")
        if process.pid == 1:
            if await _has_started_with_present_file(host, process):
                return api.Verification(True, f"mongod has started with the present {host.config_path}")
            raise api.Refused("mongod runs in a container, where only the syntax of its file can be tested")
        await host.require_process_on_host(process)
    path = parse_arguments(source.argv).get("--config", "")
    subject = api.clean(path) or "its arguments"
    reader = FileReader(host, unit, process.pid if process else 0, secrets.token_hex())
    try:
        result = await run_output_config(reader, source.argv)
    except api.Refused:
        files = [NamedFile("config", FileKind.INPUT, path)] if path.startswith("/") else []
        if unit and not unit.may_change_any_file and (defects := list_file_defects(await reader.read(files), {})):
            return api.Verification(False, defects[0], DEFECT_FIX, program="mongod")
        raise
    if is_rejected(result):
        detail = f"mongod rejects {subject}: {describe_error(result)}"
        return api.Verification(False, detail, INVALID_CONFIGURATION_FIX, program="mongod")
    written = parse_printed_settings(result.stdout)
    return await _NextStart(reader, subject, written, process, membership).verify(source.argv[0])


async def _has_started_with_present_file(host: MemberHost, process: MongodProcess) -> bool:
    """Whether the mongod in a container has started after the last change of its configuration file.

    The container's own plugin tests the keys and folders. A unit around it does not, so the answer is then False.
    """
    if host.units or not host.config_path.startswith("/") or "uptime" not in process.status:
        return False
    start = f"{int(process.status['uptime'])} seconds ago"
    found = await host.run(["find", "-L", host.config_path, "-newerct", start])
    return not (found.status or found.stdout)


class _NextStart:
    """The test of settings that mongod has parsed: would it start and rejoin with them? Its methods raise Refused."""

    def __init__(
        self, reader: FileReader, subject: str, written: Settings, process: MongodProcess | None, membership: Membership
    ) -> None:
        self._reader = reader
        self._subject = subject
        self._written = written
        self._running = get_running_settings(process, written) if process else None
        self._status = process.status if process else {}
        self._membership = membership
        self._differences = list_differences(written, self._running) if self._running else []

    async def verify(self, program: str) -> api.Verification:
        unit = self._reader.unit
        lacks_authority = self._written[TLS_MODE] != "disabled" and CA_FILE not in self._written
        version = await read_version(self._reader, program) if lacks_authority else ""
        defects = list(list_start_defects(self._written, unit, version))
        if self._running:  # a rule may not hold for every version of MongoDB
            disproved = set(list_start_defects(self._running, None, self._status.get("version", "")))
            defects = [defect for defect in defects if defect not in disproved]
        defects += list_rejoin_defects(self._written, self._running, self._membership)
        if defects:
            return self._refuse(defects)
        if move := await self._describe_data_move():
            return self._refuse([move], DATA_MOVE_FIX)
        defects, files = await api.run_together(
            find_address_defects(self._reader.host, self._written, self._running, self._membership),
            self._reader.read(list_named_files(self._written, unit)),
        )
        if defects:
            return self._refuse(defects)
        if defects := list_file_defects(files, self._written) or await self._find_credential_defects(files):
            if unit and unit.may_change_any_file:
                return api.Verification(None, self._describe([*defects, f"{unit.name} may provide other files"]))
            return self._refuse(defects)
        if hidden := [f"this user cannot see {f.label}" for f in files if f.is_hidden and f.kind.is_required]:
            return api.Verification(None, self._describe(hidden), MISSING_PERMISSION_HINT)
        reasons = {file.label: explain_uncompared_key(file) for file in files if self._is_new_credential(file)}
        if uncompared := [f"the key in {label}, because {reason}" for label, reason in reasons.items() if reason]:
            return api.Verification(None, self._describe([*uncompared, f"mongod accepts {self._subject}"]))
        return self._accept(files)

    def _refuse(self, defects: Sequence[str], fix: str = DEFECT_FIX) -> api.Verification:
        return api.Verification(False, f"{self._subject}: {self._describe(defects)}", fix, program="mongod")

    def _accept(self, files: Sequence[NamedFile]) -> api.Verification:
        """Return a passed test. It has a fix if something has changed that the console has not stored itself."""
        remarks = [f"mongod accepts {self._subject}"]
        unread = [api.clean(file.path) for file in files if self._is_new_credential(file) and file.content is None]
        if unread:
            change = ", which changed since the start" if self._running else ""
            remarks.append(f"only owner, mode and size were tested of {api.join_names(unread)}{change}")
        has_changed = set(self._differences) - {CACHE_SIZE, OPLOG_RETENTION} or (unread and self._running)
        return api.Verification(True, self._describe(remarks), DIFFERENCE_FIX if has_changed else "")

    def _describe(self, statements: Sequence[str]) -> str:
        """Join these statements, and add each difference that they do not name."""
        words = {word.strip("(),") for statement in statements for word in statement.split()}
        others = [name for name in self._differences if name not in words]
        return "; ".join([*statements, *(describe_difference(n, self._written, self._running or {}) for n in others)])

    def _is_new_credential(self, file: NamedFile) -> bool:
        """Whether a file has a key or certificate of which no running process proves that it works."""
        is_loaded = file.setting not in self._differences and file.age_s >= self._status.get("uptime", float("inf"))
        return file.kind.has_credentials and not is_loaded

    async def _describe_data_move(self) -> str | None:
        """Describe how the next start would use another data directory; return None if it would not.

        While the member is down, another directory is right if the data was moved there.
        """
        host = self._reader.host
        written = posixpath.normpath(self._written[DATA_PATH])
        used = posixpath.normpath(self._running[DATA_PATH] if self._running else host.data_path or written)
        if written == used:
            return None
        if self._running:
            real = await resolve_paths(host, (used, written))
            is_same = real.get(used, used) == real.get(written, written)
            return None if is_same else describe_difference(DATA_PATH, self._written, self._running)
        directory = self._reader.unit.directory if self._reader.unit else "/"
        paths = [posixpath.join(directory, path, LAYOUT_FILE) for path in (used, written)]
        old, new = await self._reader.read([NamedFile(DATA_PATH, FileKind.LAYOUT, path) for path in paths])
        is_left_behind = old.status and new.is_missing
        return f"{DATA_PATH} is {api.clean(written)}, but the data is in {used}" if is_left_behind else None

    async def _find_credential_defects(self, files: Sequence[NamedFile]) -> list[str]:
        new = [file for file in files if self._is_new_credential(file)]
        defects: list[str] = []
        if TLS_MODE in self._differences or any(file.kind is not FileKind.KEY for file in new):
            defects += list_trust_defects(files, self._written, self._membership.address)
        for file in new:
            if own := get_key_digests(file):
                peers = self._membership.peers
                digests = await api.run_together(*(read_loaded_keys(peer, self._reader.salt) for peer in peers))
                known = [peer.name for peer, keys in zip(peers, digests, strict=True) if keys]
                if known and all(map(own.isdisjoint, digests)):
                    defects.append(f"{file.label} does not have the key of {api.join_names(known)}")
        return defects


async def read_loaded_keys(peer: Peer, salt: str) -> set[str]:
    """Return the digests of a peer's keys; none if its key file cannot be read, or has changed since its start."""
    path = peer.settings.get(KEY_FILE, "")
    if peer.host is None or not peer.host.units or not peer.uptime_s or not path.startswith("/"):
        return set()
    with suppress(api.Refused, TimeoutError):
        async with asyncio.timeout(PEER_TIMEOUT_S):
            reader = FileReader(peer.host, await read_unit(peer.host, peer.host.units), salt=salt)
            [file] = await reader.read([NamedFile(KEY_FILE, FileKind.KEY, path)])
            return get_key_digests(file) if file.age_s >= peer.uptime_s else set()
    return set()
