"""What a run has done to each machine, from its records alone. Its result and its report show the same rows.

A node is out of service from the start of a change, until a record shows it in service again. Records are written
between stages, so that time can be a few seconds too long.
"""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

import msgspec

from console.base.values.duration import format_measured_duration
from console.base.values.immutable import Immutable
from console.base.values.text import clean, join_names
from console.base.values.times import format_time
from console.change.journal import events
from console.change.runbook.cluster_state import HEALTHY_STATES, TIER_KEYS
from console.change.runbook.package_lists import PackageChange, list_package_changes, unpack_packages
from console.change.values.listing import format_limited_names
from console.cluster.snapshot import Node

MAX_CELL_LENGTH = 1000
COLUMNS = ("packages", "files", "reboot", "out of service")
RESTORED_NOTE = " (restored)"


class MachineRow(Immutable, kw_only=True):
    """One machine, as texts that are safe to show."""

    name: str
    cells: dict[str, str]
    """The texts by their COLUMNS, without those about which the run knows nothing."""
    packages: tuple[PackageChange, ...] = ()


class MachineWork(msgspec.Struct, kw_only=True):
    """All records about one machine."""

    omission: events.MachineOmitted | None = None
    listing: events.PackagesListed | None = None
    """The first list of packages that could be read, or else the newest attempt."""
    comparison: events.PackagesCompared | None = None
    """The newest comparison of packages; None while a stage may be changing them."""
    is_patched: bool = False
    """Whether a stage that installs packages has begun there."""
    added_packages: set[str] = msgspec.field(default_factory=set)
    removed_packages: set[str] = msgspec.field(default_factory=set)
    updates: events.UpdatesRead | None = None
    reboot: events.RebootJudged | None = None
    files: list[str] = msgspec.field(default_factory=list)
    """The path of each copy and of each restore; a row has only the newest text for a path."""
    absent_nodes: set[str] = msgspec.field(default_factory=set)
    absent_since: datetime | None = None
    ended_absences_s: list[float] = msgspec.field(default_factory=list)
    are_absences_known: bool = False
    """Whether the records show all absences. Version 0.8.0 has not recorded which changes were restarts."""

    @property
    def known_packages(self) -> frozenset[str] | None:
        """The packages that were installed at the last comparison; None if that is unknown."""
        first = unpack_packages(self.listing.packages) if self.listing and self.listing.packages else None
        return None if first is None else (first - self.removed_packages) | self.added_packages

    @property
    def is_patch_unproved(self) -> bool:
        """Whether the packages were listed before a patch, and not compared after it."""
        is_compared = self.comparison is not None and not self.comparison.message
        return self.is_patched and self.known_packages is not None and not is_compared

    @property
    def is_left_out(self) -> bool:
        """Whether the patch is not for this machine, although it may have updates."""
        return self.omission is not None and not self.omission.is_up_to_date

    def add_comparison(self, event: events.PackagesCompared) -> None:
        """Add the differences of one comparison. A package that has its first version again has not changed."""
        self.comparison = event
        added = self.added_packages | set(event.added)
        removed = self.removed_packages | set(event.removed)
        self.added_packages = added - removed
        self.removed_packages = removed - added

    def make_row(self, name: str) -> MachineRow:
        changes = tuple(list_package_changes(self.removed_packages, self.added_packages))
        texts = (
            "; ".join(self._describe_packages(len(changes))),
            ", ".join({text.removesuffix(RESTORED_NOTE): text for text in self.files}.values()),
            self.reboot.message if self.reboot else None,
            self._describe_absence(),
        )
        cells = {column: clean(text, MAX_CELL_LENGTH) for column, text in zip(COLUMNS, texts, strict=True) if text}
        return MachineRow(name=clean(name), cells=cells, packages=changes)

    def _describe_packages(self, count: int) -> Iterator[str]:
        if self.omission:
            yield "nothing to install" if self.omission.is_up_to_date else f"left out ({self.omission.message})"
        elif self.comparison and not self.comparison.message:
            yield f"{count or 'none'} changed"
        elif self.listing:
            problem = self.comparison.message if self.comparison else "its stage has not ended"
            yield f"{count} changed, then not compared: {problem}" if count else f"not compared: {problem}"
        if self.updates and self.updates.pending:
            yield f"still pending: {format_limited_names(self.updates.pending)}"
        if self.updates and self.updates.held:
            yield f"held back: {format_limited_names(self.updates.held)}"

    def _describe_absence(self) -> str | None:
        if self.absent_since:
            return f"since {format_time(self.absent_since)}"
        if self.ended_absences_s:
            return format_measured_duration(sum(self.ended_absences_s))
        return "never" if self.are_absences_known or (self.omission and not self.is_left_out) else None


class MachineLog:
    """The work on all machines of one run, in the order in which it began."""

    def __init__(self) -> None:
        self.work_by_machine: dict[str, MachineWork] = {}
        self._machine_by_node: dict[str, str] = {}
        self._state: Mapping[str, Any] = {}
        self._changed_at_by_node: dict[str, datetime] = {}
        """The nodes that were in service when their change began, until the next record shows its effect."""

    def get_work(self, machine: str) -> MachineWork:
        """Return the work on a machine; it is empty for a machine without records."""
        return self.work_by_machine.get(machine) or MachineWork()

    def name_machine(self, node: Node) -> str:
        """Return the run's name for a node's machine, because the name of one that only SSH identifies can change."""
        return self._machine_by_node.get(node.name, node.machine_name)

    def apply(self, event: events.RunbookJournalEvent, at: datetime) -> None:
        if isinstance(event, events.TargetsChosen):
            self._machine_by_node |= {node: name for name, nodes in (event.nodes or {}).items() for node in nodes}
        elif isinstance(event, events.ChangeStarted):
            self._begin_change(event, at)
        elif isinstance(event, events.MachineEvent):
            _apply_to_machine(self.work_by_machine.setdefault(event.machine, MachineWork()), event)
        if event.cluster_state:
            self._state = event.cluster_state
            self._update_absences(at)

    def list_rows(self) -> list[MachineRow]:
        """Return one row for each machine; those that were left out come last."""
        ordered = sorted(self.work_by_machine.items(), key=lambda pair: pair[1].is_left_out)
        return [row for name, work in ordered if (row := work.make_row(name)).cells]

    def list_doubts(self) -> Iterator[str]:
        """Why a machine is not known to be patched, as sentences."""
        for name, work in self.work_by_machine.items():
            if work.updates and work.updates.pending:
                yield f"Still pending on {name}: {format_limited_names(work.updates.pending)}"
            if work.updates and work.updates.message:
                yield f"It is unknown whether {name} has all updates: {work.updates.message}"
            if work.is_patch_unproved:
                problem = work.comparison.message if work.comparison else "they were not read again"
                yield f"It is unknown which packages of {name} have changed: {problem}"
            if work.reboot and work.reboot.has_failed:
                yield f"The reboot of {name} is not known to have started its newest kernel"
            if work.reboot and work.reboot.is_missed:
                yield f"{name} {'may still need' if work.reboot.is_unchecked else 'still needs'} a reboot"

    def list_notes(self) -> Iterator[str]:
        """The machines that are not completely patched because the operator or the site has chosen that."""
        names_by_reason: dict[str | None, list[str]] = {}
        for name, work in self.work_by_machine.items():
            if work.omission and work.is_left_out:
                names_by_reason.setdefault(work.omission.message, []).append(name)
            if work.reboot and work.reboot.is_due and not work.reboot.is_missed:
                yield f"{name} still needs a reboot"
        for reason, names in names_by_reason.items():
            yield f"Left out: {join_names(names)} ({reason})"

    def list_unchecked(self) -> Iterator[str]:
        """Yield what the hosts have never shown about a patch. Their rows have the reasons."""
        works = self.work_by_machine.items()
        if names := [name for name, work in works if work.is_patched and work.known_packages is None]:
            yield f"the packages of {format_limited_names(names)}"
        reboots = {name: work.reboot for name, work in works if work.reboot}
        if names := [name for name, reboot in reboots.items() if reboot.is_unchecked and not reboot.is_missed]:
            yield f"whether a reboot is due on {format_limited_names(names)}"

    def is_up_to_date(self, machine: str) -> bool:
        """Whether a download has found that it needs no visit."""
        omission = self.get_work(machine).omission
        return bool(omission and omission.is_up_to_date)

    def _begin_change(self, event: events.ChangeStarted, at: datetime) -> None:
        node = event.target
        states = self._list_states(node)
        if not states:
            return  # its target is the cluster, or no node yet
        machine = self._machine_by_node.setdefault(node, event.machine or node)
        work = self.work_by_machine.setdefault(machine, MachineWork())
        work.are_absences_known = event.is_temporary is not None
        has_returned = bool(work.ended_absences_s)  # it may fail its clients by now
        if has_returned or self._is_in_service(node):
            self._changed_at_by_node.setdefault(node, at)
            if event.is_temporary:
                self._begin_absence(node)

    def _begin_absence(self, node: str) -> None:
        work = self.work_by_machine[self._machine_by_node[node]]
        work.absent_nodes.add(node)
        work.absent_since = work.absent_since or self._changed_at_by_node[node]

    def _update_absences(self, at: datetime) -> None:
        for node in self._changed_at_by_node:
            if not self._is_in_service(node):
                self._begin_absence(node)
        self._changed_at_by_node.clear()
        for work in self.work_by_machine.values():
            work.absent_nodes = {node for node in work.absent_nodes if not self._is_in_service(node)}
            if work.absent_since and not work.absent_nodes:
                work.ended_absences_s.append(max(0.0, (at - work.absent_since).total_seconds()))
                work.absent_since = None

    def _list_states(self, node: str) -> list[object]:
        tiers = (self._state.get(key) for key in TIER_KEYS)
        return [tier[node] for tier in tiers if isinstance(tier, Mapping) and node in tier]

    def _is_in_service(self, node: str) -> bool:
        states = self._list_states(node)
        return bool(states) and all(state in HEALTHY_STATES for state in states)


def group_package_changes(rows: Iterable[MachineRow]) -> dict[PackageChange, list[str]]:
    """Each change once, by name, with its machines."""
    names: dict[PackageChange, list[str]] = {}
    for row in rows:
        for change in row.packages:
            names.setdefault(change, []).append(row.name)
    return dict(sorted(names.items(), key=lambda pair: pair[0].name))


def _apply_to_machine(work: MachineWork, event: events.MachineEvent) -> None:
    match event:
        case events.MachineOmitted():
            work.omission = event
        case events.PackagesListed():
            work.omission = None
            work.is_patched |= bool(event.is_patch)
            work.listing = event if work.known_packages is None else work.listing
            work.comparison = None
        case events.PackagesCompared():
            work.add_comparison(event)
        case events.UpdatesRead():
            work.updates = event
        case events.RebootJudged():
            work.reboot = event
        case events.MachineChanged():
            work.files += event.files
