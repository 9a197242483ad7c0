"""A returned server whose requests hang is in doubt before the load balancer counts any of them as an error."""

import pytest

from console.cluster.availability.returned_server import ReturnedServer, Trial
from tests.cluster.availability.site import QUICK, Site

pytestmark = pytest.mark.thorough

TIMEOUT = (504, 60.0)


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
