"""Decides when a plan on screen, or a trial plan of the card, can keep the answer of an inspection.

1. Only an answer without any problem is kept. An operator may correct a problem in a place that no stamp shows.
2. It is kept while its hosts and the states of the cluster are unchanged, and for at most MAX_KEPT_S.
3. Runs and proofs always read again.

Example: the plan of `restart db2` stays open, and mongod.conf is tested once a minute, and soon after each edit.
"""

import time

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.snapshot.inspection import StopFacts, Verification
from console.cluster.snapshot.questions import (
    AccessQuestion,
    HostTestResults,
    Inspection,
    MachineQuestion,
    Question,
    StartQuestion,
    StopQuestion,
)
from console.cluster.verdict.next_step import list_faults
from console.watch.inspection.database_access import choose_servers
from console.watch.inspection.stamps import read_stamps
from console.watch.instances.plugin_instances import PluginInstances

MAX_KEPT_S = 60.0


class KeptInspection(Immutable):
    """An answer, with the stamp and the time from the beginning of its read."""

    inspection: Inspection
    stamp: object
    began_s: float

    @property
    def is_reusable(self) -> bool:
        return bool(self.stamp) and time.monotonic() - self.began_s < MAX_KEPT_S and _has_passed(self.inspection)


async def read_question_stamps(plugins: PluginInstances, snapshot: Snapshot, question: Question) -> tuple[str, ...]:
    """Return a stamp of each host on which the answer depends, or none if the answer cannot be kept."""
    if isinstance(question, StopQuestion | StartQuestion | MachineQuestion):
        return await read_stamps(plugins, [question.node])
    # During a fault, the way to the database may be its cause, and no stamp shows the network.
    if isinstance(question, AccessQuestion) and not list_faults(snapshot):
        return await read_stamps(plugins, [s.name for s in choose_servers(snapshot, plugins.shell_name_by_node)])
    return ()


def _has_passed(inspection: Inspection) -> bool:
    if inspection.problem:
        return False
    results: list[Verification | None] = []
    match inspection.answer:
        case StopFacts() as stop:
            results += [stop.process, stop.configuration, stop.application, stop.sized_application]
            results.append(stop.site_certificate)
        case HostTestResults() as tests:
            results += [tests.verification, tests.site_certificate]
        case tuple() as accesses:
            return not any(map(_has_access_problem, accesses))
    return all(result.is_passed for result in results if result)


def _has_access_problem(access: DatabaseAccess) -> bool:
    return bool(access.paths_problem or access.strings_problem) or any(path.is_broken for path in access.paths)
