"""The console with exactly the permissions that `config roles` prints, on a replica set with access control."""

from collections.abc import Iterator
from copy import replace
from typing import Any

import pytest

from tests.live.sites.members import PASSWORD, Place, ReplicaSet, replica_set
from tests.live.sites.pools import balancer, three_servers
from tests.live.sites.processes import free_port, short_folder
from tests.live.sites.site import Site, with_set
from tests.live.sites.sites import HERE, MEMBERS, PASSWORDS
from tests.plugins.support.mongosh import typed

pytestmark = [pytest.mark.live, pytest.mark.timeout(600)]  # several commands in each test

REASON = ("--reason", "a test")
PATIENT = "deadline_s = 10.0\n"
"""A busy machine answers late, which says nothing about permissions."""


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    places = [Place(node=node, address=HERE, port=free_port(), host=HERE) for node in MEMBERS]
    with short_folder() as path, replica_set(path, places, login=True) as found, balancer(path, three_servers()) as lb1:
        yield with_set(path, lb1, found, dict.fromkeys(MEMBERS, HERE), login=PATIENT + PASSWORDS)


def granted(site: Site, use: str) -> Site:
    """The site, whose replica set has exactly the printed users and roles."""
    code, documents, messages = site.watchkeeper("config", "roles", "--use", use)
    assert code == 0, (documents, messages)
    [[told]] = documents  # type: ignore[misc]
    [text] = [one["text"] for one in told["permissions"] if one["where"].startswith("mongosh")]
    primary = site.replica_set.members[site.replica_set.settled()]
    primary.ask("dropAllUsersFromDatabase")
    primary.ask("dropAllRolesFromDatabase")

    def run(database: str, command: dict[str, Any]) -> Any:
        (verb, name), *more = command.items()
        return primary.ask(verb, name, database=database, **dict(more))

    typed(text, PASSWORD, run)
    return site


def run(site: Site, *words: str) -> tuple[int, str]:
    """Run an action; returns its exit code, and its events and messages as text."""
    code, events, messages = site.watchkeeper("run", *words, *REASON)
    return code, f"{events}{messages}"


def priorities(found: ReplicaSet) -> dict[str, float]:
    config = found.members[found.settled()].ask("replSetGetConfig")["config"]
    return {name: line["priority"] for name, line in zip(found.members, config["members"], strict=True)}


def test_the_read_only_user_sees_everything_and_changes_nothing(site: Site) -> None:
    granted(site, "read-only")
    file = site.folder / "read-only.toml"
    text = site.cluster_file.read_text()
    file.write_text("".join(line for line in text.splitlines(keepends=True) if not line.startswith("operator = ")))
    reading = replace(site, cluster_file=file)
    status = reading.status()
    assert {member["name"]: member["state"] for member in status["replica_set"]["members"]} == (
        site.replica_set.states()
    )
    assert not reading.warnings(status), status["findings"]
    assert reading.watchkeeper("topology")[0] == 0
    code, [raw], messages = reading.watchkeeper("raw", "db1")
    assert code == 0, messages
    assert {one["problem"] for one in raw["documents"]} == {""}
    primary = site.replica_set.settled()
    code, says = run(reading, "step-down", "--confirm", primary, "--without-lease")
    assert code == 3, says
    assert "permission to change the replica set: no" in says
    assert site.replica_set.settled() == primary


def test_the_operator_steps_down_drains_and_sets_a_priority(site: Site) -> None:
    granted(site, "operator")
    before = site.replica_set.settled()
    code, says = run(site, "step-down", "--confirm", before)
    assert code == 0, says
    assert site.replica_set.settled() != before
    assert run(site, "drain", "app2", "--persist=no", "--yes")[0] == 0
    code, says = run(site, "set-priority", before, "--priority", "0.5", "--confirm", before, "--again")
    assert code == 0, says
    assert priorities(site.replica_set)[before] == 0.5


def test_the_administrator_changes_priorities_and_members(site: Site) -> None:
    granted(site, "administrator")
    other = next(name for name in MEMBERS if name != site.replica_set.settled())
    code, says = run(site, "set-priority", other, "--priority", "0.5", "--yes")
    assert code == 0, says
    assert priorities(site.replica_set)[other] == 0.5
    code, says = run(site, "remove-member", other, "--confirm", other, "--again")
    assert code == 0, says
    config = site.replica_set.members[site.replica_set.settled()].ask("replSetGetConfig")["config"]
    assert len(config["members"]) == 2
