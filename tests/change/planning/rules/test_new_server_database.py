"""`add-server` accepts only a server whose connection string leads to the replica set."""

import pytest
from msgspec.structs import replace

from console.change.planning.host_checks import list_questions, make_new_server_question
from console.change.planning.rules.new_server_database import check_database_of_new_server
from console.cluster.snapshot.database_access import ConnectionString, DatabaseAccess, DatabasePath
from console.cluster.snapshot.questions import Inspection
from tests.change.planning.limits import make_plan
from tests.change.planning.rules.drafts import apply_rule
from tests.cluster.pictures import calm, with_spare_server

SITE = with_spare_server(calm())
MEMBER = SITE.replica_set.members[0].address
PATHS = tuple(DatabasePath(address=address, ips=("10.9.9.9",)) for address in (MEMBER, "alias:27017"))


def make_access(server: str, *addresses: str) -> DatabaseAccess:
    strings = tuple(ConnectionString(addresses=(address,)) for address in addresses)
    return DatabaseAccess(server=server, strings=strings, paths=PATHS)


@pytest.mark.parametrize(
    ("own", "peer", "results"),
    [
        ([MEMBER], [MEMBER], ["ok"]),
        (["alias:27017"], [MEMBER], ["ok"]),
        (["alias:27999"], [MEMBER], ["failed"]),
        (["staging:27017"], [MEMBER], ["failed"]),
        (["staging:27017"], [], ["failed"]),
        (["proxy:27017"], ["proxy:27017"], ["ok"]),
        (["localhost:27017"], ["localhost:27017"], ["failed"]),
        (["staging:27017", "statistics:27017"], [MEMBER, "statistics:27017"], ["failed"]),
        ([], [MEMBER], ["warning"]),
        ([], [], []),
    ],
)
def test_the_string_of_a_new_server_must_lead_to_the_set(own: list[str], peer: list[str], results: list[str]) -> None:
    plan = replace(make_plan(SITE, "add-server app4"), checks=())
    question = make_new_server_question(plan)
    assert question is not None
    assert question in list_questions(plan)
    answers = (make_access("app4", *own), make_access("app1", *peer))
    inspection = Inspection(request=question.request, answer=answers, age_s=1.0)
    checks = apply_rule(check_database_of_new_server, replace(SITE, inspections=(inspection,)), plan).checks
    assert [check.result for check in checks] == results
    assert all(check.is_harm for check in checks if check.result == "warning")
