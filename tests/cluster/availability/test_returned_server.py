"""A returned server whose requests hang is in doubt before the load balancer counts any of them as an error."""

import pytest

from console.cluster.availability.returned_server import ReturnedServer, Trial
from tests.cluster.availability.site import QUICK, Site, summarize

pytestmark = pytest.mark.thorough

TIMEOUT = (504, 60.0)


def send_with_hanging_share(site: Site, share: float) -> None:
    """Each server gets a request, and that of app2 hangs by chance."""
    for name in site.answers:
        is_hanging = name == "app2" and site.random.random() < share
        site.send(TIMEOUT if is_hanging else QUICK, server=name)


@pytest.mark.parametrize("interval_s", [0.75, 0.15])
@pytest.mark.parametrize("seed", range(4))
def test_a_server_on_which_half_of_the_requests_hang_never_passes_and_fails_before_any_timeout(
    seed: int, interval_s: float
) -> None:
    site = Site(seed=seed)
    site.users_per_s = 0
    server = ReturnedServer(name="app2", before=site.run(5)[-1])
    site.repeat(interval_s, lambda: send_with_hanging_share(site, 0.5))
    snapshots = site.run(30)
    assert Trial.PASSED not in map(server.judge, snapshots)
    assert {server.judge(snapshot) for snapshot in snapshots[14:]} == {Trial.FAILED}
    assert {summarize(snapshot)[1] for snapshot in snapshots[14:]} == {"partly waiting"}
    assert snapshots[-1].availability.requests.traffic.waiting >= 10


def test_a_few_successes_are_no_pass() -> None:
    site = Site()
    site.users_per_s = 0
    server = ReturnedServer(name="app2", before=site.run(5)[-1])
    site.repeat(1.0, lambda: send_with_hanging_share(site, 0.0))
    assert server.judge(site.run(5)[-1]) is Trial.UNDECIDED
    assert server.judge(site.run(10)[-1]) is Trial.PASSED


@pytest.mark.parametrize(("hanging", "is_in_doubt"), [(("app2",), True), (("app1", "app2", "app3"), False)])
def test_unanswered_requests_speak_against_it_unless_its_peers_have_them_too(
    hanging: tuple[str, ...], is_in_doubt: bool
) -> None:
    site = Site()
    site.users_per_s = 0
    server = ReturnedServer(name="app2", before=site.run(5)[-1])
    for name in site.answers:
        site.repeat(2.0, lambda name=name: site.send(QUICK, server=name))
        site.repeat(2.0, lambda name=name: site.send(TIMEOUT if name in hanging else QUICK, server=name))
    snapshot = site.run(20)[-1]
    assert server.count_requests(snapshot).failed == 0
    assert server.judge(snapshot) is not Trial.PASSED
    assert server.has_bad_signs(snapshot) is is_in_doubt
    after_timeouts = site.run(45)[-1]
    assert server.count_requests(after_timeouts).failed > 0
    assert server.shares_errors(after_timeouts) is not is_in_doubt


def test_a_server_that_hangs_has_failed_also_after_its_health_check_has_taken_it_out() -> None:
    site = Site()
    site.drained = {"app2"}
    server = ReturnedServer(name="app2", before=site.run(30)[-1])
    site.drained = set()
    site.answers["app2"] = (504, 30.0)
    site.run(2)
    site.down = {"app2"}
    assert server.describe_failure(site.run(1)[-1]) == "app2 keeps requests waiting, and fails its health check"
