"""Until the Primary notices that it has lost its majority, the lease can be read but not taken."""

import pytest

from console.cluster.snapshot import Health
from tests.cluster.pictures import calm, with_member
from tests.tui.fakes import StillSession


@pytest.mark.parametrize(("down", "without_lease"), [(["db2"], False), (["db2", "db3"], True)])
def test_a_start_is_confirmed_without_the_lease_that_no_majority_can_store(
    down: list[str], without_lease: bool
) -> None:
    snapshot = calm()
    for name in down:
        snapshot = with_member(snapshot, name, health=Health.DOWN)
    session = StillSession(snapshot)
    assert session.find_required_confirmation(session.make_plan("start", "db2")).without_lease is without_lease
