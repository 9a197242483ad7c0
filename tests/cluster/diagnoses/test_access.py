"""A replica set without access control is reported with the fix."""

from dataclasses import replace

import pytest

from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Snapshot
from tests.cluster.pictures import calm

Found = tuple[str, str, str, str]


def with_access_control(known: bool | None) -> Snapshot:
    was = calm()
    return assess_snapshot(replace(was, replica_set=replace(was.replica_set, has_access_control=known)))


ACCESS: list[tuple[Snapshot, Found]] = [
    (
        with_access_control(False),
        (
            "no-access-control",
            "warning",
            "rs0",
            "rs0 has no access control: anyone who can connect to a member can read and change all data. "
            "Create the users that administrators and applications need. Then restart each member with "
            "`security.keyFile` and `security.transitionToAuth`, and again without "
            "`security.transitionToAuth`.",
        ),
    )
]


@pytest.mark.parametrize(("snapshot", "expected"), ACCESS)
def test_a_set_without_access_control_is_reported_with_the_fix(snapshot: Snapshot, expected: Found) -> None:
    assert [(f.code, f.severity.value, f.subject, f.message) for f in snapshot.findings] == [expected]


@pytest.mark.parametrize("known", [True, None])
def test_enabled_or_unknown_access_control_is_no_finding(known: bool | None) -> None:
    assert with_access_control(known).findings == ()
