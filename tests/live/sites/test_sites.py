"""The console at different sites: each machine appears once, and a change affects only its target."""

from collections.abc import Iterator

import pytest

from tests.live.sites import isolated, secured, sites
from tests.live.sites.processes import short_folder
from tests.live.sites.site import Site

pytestmark = pytest.mark.live

SITES = (
    sites.set_has_names,
    pytest.param(sites.file_has_names, marks=pytest.mark.slow),
    pytest.param(sites.set_has_addresses, marks=pytest.mark.slow),
    sites.spelled_differently,
    sites.with_an_arbiter,
    secured.split_horizons,
    pytest.param(secured.certificates_for_users, marks=pytest.mark.slow),
    isolated.not_in_the_uri,
    pytest.param(isolated.moved, marks=pytest.mark.slow),
)
"""Of two similar sites, one is left to `make test-long SUITE=slow`."""


@pytest.fixture(scope="module", params=SITES, ids=lambda make: make.__name__)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with short_folder() as path, request.param(path) as made:
        yield made


def test_each_machine_appears_once_and_there_is_no_false_finding(site: Site) -> None:
    document = site.status()
    members = [(member["name"], member["state"]) for member in document["replica_set"]["members"]]
    assert members == list(site.replica_set.states().items())
    assert document["replica_set"]["primary"] == site.replica_set.settled()
    assert [server["name"] for server in document["app_servers"]] == ["app1", "app2", "app3"]
    assert site.warnings(document) == site.findings, document["findings"]


def test_a_restart_of_the_primary_begins_with_a_step_down(site: Site) -> None:
    code, plan, messages = site.watchkeeper("plan", "restart", site.replica_set.settled())
    assert plan, messages
    assert "replSetStepDown" in plan[0]["steps"][0]["command"]
    quorum = [check["limit"] for check in plan[0]["preflight"] if check["says"] == "votes up"]
    assert quorum == ["at least 2"], plan[0]["preflight"]
    assert code == 0, plan[0]["preflight"]


def test_a_step_down_moves_the_primary(site: Site) -> None:
    before = site.replica_set.settled()
    code, events, messages = site.watchkeeper("run", "step-down", "--reason", "a test", "--confirm", before)
    assert code == 0, (messages, events)
    assert site.replica_set.settled() != before


def test_a_drain_changes_only_its_target(site: Site) -> None:
    code, events, messages = site.watchkeeper("run", "drain", "app2", "--reason", "a test", "--persist=no", "--yes")
    assert code == 0, (messages, events)
    assert site.balancer.states() == {"app/app1": "UP", "app/app2": "DRAIN", "app/app3": "UP"}
