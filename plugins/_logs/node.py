"""Reads all logs of one node: it lists its files, and then reads the journals and the changed files."""

import asyncio
import math
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import starmap

from msgspec.structs import replace

from console import api
from plugins._shared.containers.service import ContainerService
from plugins._shared.host.programs import MONGOD
from plugins._shared.host.sudo import make_sudoers_place
from plugins._shared.host.units import JOURNAL_GROUP

from .clock import HostClock
from .discovery import NodeScope, NodeSources, discover_sources
from .file_reads import FileRead
from .files import FileSource, LogFile, list_files
from .filters import choose_routine_pattern
from .host import CACHE_TTL_S, LogHost, SudoRules
from .journals import JournalRead
from .permissions import list_file_permissions
from .reading import MONGOD_RECORD_PATTERN, Reading
from .services import FOLLOWED_LINE_COUNT, MEMORY_LOCATION, read_member_memory, read_service

MAX_FILES = 16
FALLBACK_TIMEOUT_S = 3.0
SOURCE_BY_ROLES: dict[tuple[str, ...], str] = {("app",): "application", ("member",): MONGOD.name}


class NodeLogs:
    """The logs of one node. It remembers where they are, but not how far a caller has read them."""

    def __init__(self, host: LogHost | None, scope: NodeScope) -> None:
        self._host = host
        self._scope = scope
        self._sources = NodeSources()
        self._discovered_s = -math.inf
        self._member_path = ""
        self._has_records_in_service = False

    async def read(self, request: api.LogRequest) -> list[api.LogExcerpt]:
        clock = self._host.clock if self._host else HostClock()
        reading = Reading(request, clock, choose_routine_pattern(request, self._scope.roles))
        try:
            excerpts = await self._read_host(self._host, reading) if self._host else []
            excerpts = await self._add_services(excerpts, reading)
        except api.ShellError as problem:
            excerpts = [reading.make_excerpt("", "", str(problem)), *await self._read_without_host(reading)]
        if isinstance(request.replica_set, api.FindsMemberLogs) and self._needs_memory(excerpts, request):
            excerpts += filter(None, [await read_member_memory(request.replica_set, reading)])
        return list(map(_keep_problems, excerpts)) if request.problems_only else excerpts

    async def list_permissions(self, request: api.LogRequest) -> list[api.Permission]:
        """Return the permissions that this node's logs need.

        If the logs cannot be listed, a note says so. That is no failure, because the console works without them.
        """
        if self._host is None:
            return []
        try:
            return await self._list_host_permissions(self._host, request)
        except api.ShellError as problem:
            note = f"Left out: the permissions for logs ({problem}). Run this command again."
            return [replace(make_sudoers_place(self._host.commands.host), note=note)]

    async def _list_host_permissions(self, host: LogHost, request: api.LogRequest) -> list[api.Permission]:
        """Find the logs anew, and return the permissions that they need.

        Only a node with a unit gets commands for a shell: scripts may install the output for others as sudoers.
        """
        self._discovered_s = -math.inf
        sources = await self._discover(host, request)
        if sources.problem:
            raise api.ShellError(sources.problem)
        uses_groups = bool(self._scope.units)
        permissions = await list_file_permissions(host, sources.files, uses_groups=uses_groups)
        if sources.journals and not sources.is_journal_readable and not uses_groups:
            note = f"To read the journal too, add the user to the group {JOURNAL_GROUP}."
            permissions.insert(0, replace(make_sudoers_place(host.commands.host), note=note))
        return permissions

    async def _discover(self, host: LogHost, request: api.LogRequest) -> NodeSources:
        """Return where the logs are, and search again after CACHE_TTL_S.

        What was found once is kept, because a stopped program no longer shows where its log is.
        """
        if time.monotonic() - self._discovered_s > CACHE_TTL_S:
            found = await discover_sources(host, self._scope)
            if isinstance(request.replica_set, api.FindsLogFiles) and not found.is_lab:
                self._member_path = await request.replica_set.find_log_file(request.node) or self._member_path
            member_files = [FileSource(MONGOD.name, self._member_path, is_required=True)] if self._member_path else []
            earlier_files = [file for file in self._sources.files if not file.is_required]
            self._sources = replace(
                found,
                files=list(dict.fromkeys([*member_files, *found.files, *earlier_files])),
                journals=list({source.unit: source for source in (*self._sources.journals, *found.journals)}.values()),
                is_journal_readable=found.is_journal_readable or self._sources.is_journal_readable,
            )
            self._discovered_s = time.monotonic()
        return self._sources

    async def _read_host(self, host: LogHost, reading: Reading) -> list[api.LogExcerpt]:
        sources = await self._discover(host, reading.request)
        if reading.request.is_service_only:
            sources = _keep_service_sources(sources, self._scope)
        files = list(_select_files(await list_files(host, sources.files), reading))
        is_readable = sources.is_journal_readable
        needs_sudo = any(map(_needs_sudo, files)) or (sources.journals and not is_readable)
        rules = await host.read_sudo_rules() if needs_sudo else SudoRules()
        reads: list[FileRead | JournalRead] = [FileRead(file, reading, rules) for file in files]
        reads += [JournalRead(source, reading, rules, is_readable=is_readable) for source in sources.journals]
        jobs = {read: job for read in reads if (job := read.make_job())}
        outputs = dict(zip(jobs, await host.run(list(jobs.values())), strict=True))
        excerpts = await asyncio.to_thread(lambda: [read.parse(outputs.get(read)) for read in reads])
        if sources.problem:
            excerpts.append(reading.make_excerpt("", "configuration", sources.problem, "check the host's file systems"))
        return excerpts

    async def _add_services(self, excerpts: Sequence[api.LogExcerpt], reading: Reading) -> list[api.LogExcerpt]:
        """Return the excerpts, and those of the services whose log has not been read from the host.

        A journal that could not be read is not tried again, because its service has no other way to it.
        """
        by_location = {excerpt.location: excerpt for excerpt in excerpts}
        reads = []
        for name, service in reading.request.services.items():
            argv = service.log_command(FOLLOWED_LINE_COUNT).split()
            location = _find_location(name, argv)
            known = by_location.get(location) or by_location.get(f"{location}.service")
            if (known and (not known.problem or argv[:1] == ["journalctl"])) or (not argv and excerpts):
                continue
            uses_sudo = isinstance(service, ContainerService) and argv[0] == "sudo"
            rules = await self._host.read_sudo_rules() if self._host and uses_sudo else None
            excerpt = known or reading.make_excerpt(name or _name_service(self._scope), location)
            reads.append((service, excerpt, reading, rules))
        by_location.update(
            (excerpt.location, excerpt) for excerpt in await api.run_together(*starmap(read_service, reads))
        )
        return list(by_location.values())

    async def _read_without_host(self, reading: Reading) -> list[api.LogExcerpt]:
        """Return the logs that plugins can read although the host has failed.

        Journals are left out: they have no other way, and their plugin would try sudo.
        """
        services = reading.request.services
        others = {name: service for name, service in services.items() if "journalctl" not in service.log_command(1)}
        with suppress(api.ShellError, TimeoutError):
            async with asyncio.timeout(FALLBACK_TIMEOUT_S):
                request = replace(reading.request, services=others)
                excerpts = await self._add_services([], replace(reading, request=request))
                return [excerpt for excerpt in excerpts if not excerpt.problem]
        return []

    def _needs_memory(self, excerpts: Sequence[api.LogExcerpt], request: api.LogRequest) -> bool:
        """Whether to read mongod's log in memory, because no other log has the records of this member.

        A caller that follows the log keeps its source, to get no entry twice.
        """
        if "member" not in self._scope.roles:
            return False
        if request.positions.get(MEMORY_LOCATION):
            return True
        if any(request.positions.values()) and MEMORY_LOCATION not in request.positions:
            return False
        readable = [excerpt for excerpt in excerpts if not excerpt.problem]
        if self._member_path:
            return all(excerpt.location != self._member_path for excerpt in readable)
        self._has_records_in_service |= any(map(_has_mostly_records, readable))
        return not (readable and self._has_records_in_service)


def _name_service(scope: NodeScope) -> str:
    """Return a name for a node's only service. It has none in the cluster file, but a single role says what it runs."""
    return SOURCE_BY_ROLES.get(tuple(scope.roles), "service")


def _keep_service_sources(sources: NodeSources, scope: NodeScope) -> NodeSources:
    units = {*scope.units, *(f"{unit}.service" for unit in scope.units)}
    files = [file for file in sources.files if file.program == MONGOD.name]
    return replace(sources, files=files, journals=[source for source in sources.journals if source.unit in units])


def _select_files(files: Sequence[LogFile], reading: Reading) -> Iterator[LogFile]:
    """The files that were written last. Those of a pattern from before the period are left out."""
    newest_first = sorted(files, key=lambda file: -file.status.modified_s if file.status else -math.inf)
    for file in files:
        is_old = file.status is not None and file.status.modified_s < reading.since_s
        if file in newest_first[:MAX_FILES]:
            if not (is_old and file.source.is_pattern):
                yield file
        elif not is_old and not reading.request.line_count:
            yield replace(file, problem=f"only the {MAX_FILES} newest files are read", fix="read it on the host")


def _needs_sudo(file: LogFile) -> bool:
    return not file.problem and not (file.is_readable and (file.previous is None or file.previous.is_readable))


def _find_location(name: str, argv: Sequence[str]) -> str:
    """The unit or the file in the command of a service, or else the name of the service."""
    units = [argument.removeprefix("--unit=") for argument in argv if argument.startswith("--unit=")]
    paths = [argument for argument in argv[1:] if argument.startswith("/")]
    containers = argv[-1:] if "--timestamps" in argv else []
    return next(iter([*units, *paths[-1:], *containers]), name or "service")


def _has_mostly_records(excerpt: api.LogExcerpt) -> bool:
    """Whether an excerpt consists mostly of mongod's records.

    A few are not enough: a mongod with a log file prints some before it opens that file.
    """
    records = [entry for entry in excerpt.entries if entry.code or MONGOD_RECORD_PATTERN.search(entry.text)]
    return 2 * len(records) > len(excerpt.entries)


def _keep_problems(excerpt: api.LogExcerpt) -> api.LogExcerpt:
    return replace(excerpt, entries=tuple(entry for entry in excerpt.entries if entry.is_problem))
