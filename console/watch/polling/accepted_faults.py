"""Remembers which fault each accepted risk has covered, so that it does not cover the next one after a repair.

This is for tables without `fault`. A table with another reason or date is a new decision, and starts without a fault.
"""

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Literal

import msgspec
from msgspec.structs import replace

from console.base.system.files import read_limited, write_atomically
from console.cluster.findings.console_state import detect_nodes_not_read_yet
from console.cluster.findings.finding import is_present_fault
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.readiness import AcceptedRisk

FOLDER = "accepted-faults"
MAX_FILE_BYTES = 2**20


class _FaultFile(msgspec.Struct):
    version: Literal[1]
    risks: list[AcceptedRisk]


class AcceptedFaults:
    """The faults that the accepted risks of one cluster cover, stored in the state directory.

    If the file cannot be written, only this console remembers them.
    """

    def __init__(self, state_dir: Path, cluster: str) -> None:
        self._path = state_dir / FOLDER / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"
        self._named_by_table = self._read()

    def complete(self, tables: Iterable[AcceptedRisk]) -> tuple[AcceptedRisk, ...]:
        """Return these tables, each with the fault that is remembered for it, if there is one."""
        return tuple(self._named_by_table.get(table, table) for table in tables)

    def remember(self, tables: Iterable[AcceptedRisk], snapshot: Snapshot) -> None:
        """Store the fault that each of these tables covers now, unless one is already stored for it.

        Nothing is stored while a node is unread, faulty or being changed, because the faults may then be unusual.
        """
        named = _index_by_table(risk for risk in snapshot.accepted_risks if risk.fault)
        new = {table: named[table] for table in tables if table in named and table not in self._named_by_table}
        if not new or not _is_calm(snapshot):
            return
        self._named_by_table |= new | self._read()  # another console may have seen the fault earlier
        risks = [risk for risk in self._named_by_table.values() if not risk.has_ended(snapshot.at)]
        with suppress(OSError):
            for folder in (self._path.parent.parent, self._path.parent):
                folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_atomically(self._path, msgspec.json.encode(_FaultFile(1, risks)), sync=False)

    def _read(self) -> dict[AcceptedRisk, AcceptedRisk]:
        try:
            risks = msgspec.json.decode(read_limited(self._path, MAX_FILE_BYTES), type=_FaultFile).risks
        except OSError, ValueError, RecursionError:
            return {}
        return _index_by_table(risks)


def _index_by_table(risks: Iterable[AcceptedRisk]) -> dict[AcceptedRisk, AcceptedRisk]:
    return {replace(risk, fault=""): risk for risk in risks}


def _is_calm(snapshot: Snapshot) -> bool:
    failovers = (balancer.failover for balancer in snapshot.balancers if balancer.failover)
    is_read = all(host.is_known for host in failovers) and not any(detect_nodes_not_read_yet(snapshot))
    return is_read and not snapshot.lease and not any(map(is_present_fault, snapshot.findings))
