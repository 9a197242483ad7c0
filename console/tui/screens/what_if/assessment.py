"""Everything that the view shows about one snapshot."""

from collections.abc import Sequence
from typing import NamedTuple

from console.cluster.readiness.report import Drill, Pause, Readiness, assess_readiness
from console.cluster.snapshot import Snapshot
from console.cluster.verdict.topology import FailureDomain, list_failure_domains
from console.presentation.joined_readiness import JoinedRow, join_equal_rows
from console.presentation.places import Place, list_places


class Assessment(NamedTuple):
    """The places, failure domains and readiness of one snapshot. All come from it, so they cannot disagree."""

    snapshot: Snapshot
    places: Sequence[Place]
    domains: Sequence[FailureDomain]
    readiness: Readiness
    losses: Sequence[JoinedRow]


def make_assessment(snapshot: Snapshot, measured: Sequence[Pause], drills: Sequence[Drill]) -> Assessment:
    """Assess a snapshot. This touches no screen, so it can run in a thread."""
    readiness = assess_readiness(snapshot, measured, drills)
    return Assessment(
        snapshot, list_places(snapshot), list_failure_domains(snapshot), readiness, join_equal_rows(readiness)
    )
