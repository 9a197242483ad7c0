"""When fewer members than a majority store the lease."""

import pytest

from console.api import Health, Member, MemberConfig, MemberState, MemberView, PeerView
from plugins.mongodb.lease_copies import count_remaining_copies

WORKS = (Health.UP, MemberState.SECONDARY)
DOWN = (Health.DOWN, MemberState.DOWN)
UNREAD = (Health.UNKNOWN, MemberState.UNKNOWN)
State = tuple[Health, MemberState]


@pytest.mark.parametrize(
    ("seen", "reported", "lag_s", "third", "expected"),
    [
        (WORKS, WORKS, 0, "arbiter", None),
        (WORKS, UNREAD, 0, "arbiter", None),
        (WORKS, DOWN, 0, "arbiter", 1),
        (DOWN, UNREAD, 0, "arbiter", 1),
        (WORKS, WORKS, 600, "arbiter", 1),
        (DOWN, WORKS, 0, "arbiter", None),
        (DOWN, DOWN, 0, "lost arbiter", None),
        (DOWN, DOWN, 0, "secondary", None),
    ],
)
def test_only_beside_an_arbiter_and_without_a_working_second_member(
    seen: State, reported: State, lag_s: float, third: str, expected: int | None
) -> None:
    config = (
        MemberConfig(address="a"),
        MemberConfig(address="b"),
        MemberConfig(address="c", arbiter="arbiter" in third),
    )
    peers = (
        PeerView(address="a", health=Health.UP, state=MemberState.PRIMARY),
        PeerView(address="b", health=seen[0], state=seen[1], lag_s=lag_s),
        PeerView(address="c", health=Health.DOWN if "lost" in third else Health.UP, state=MemberState.SECONDARY),
    )
    primary = MemberView(address="a", itself=Member(name="", address="a"), config=config, peers=peers)
    second = MemberView(address="b", itself=Member(name="", address="b", health=reported[0], state=reported[1]))
    assert count_remaining_copies(primary, (primary, second)) == expected
