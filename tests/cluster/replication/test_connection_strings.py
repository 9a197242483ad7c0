"""Which of a server's connection strings lead to this replica set."""

import pytest

from console.api import ConnectionString, DatabaseAccess, DatabasePath
from console.cluster.replication.database_access import list_own_strings
from tests.cluster.pictures import calm

REPLICA_SET = calm().replica_set
MEMBER = REPLICA_SET.members[0].address
IPS_BY_ADDRESS = {
    MEMBER: ("192.0.2.1",),
    "alias:27017": ("192.0.2.1",),
    "alias:27018": ("192.0.2.1",),
    "several:27017": ("192.0.2.1", "192.0.2.9"),
    "unresolved:27017": (),
}


@pytest.mark.parametrize(
    ("addresses", "is_own"),
    [
        (f"{MEMBER},removed:27017", True),
        ("alias:27017", True),
        ("alias:27018", False),
        ("several:27017", False),
        ("unresolved:27017", False),
    ],
)
def test_a_string_must_name_the_host_and_port_of_one_member(addresses: str, is_own: bool) -> None:
    string = ConnectionString(addresses=tuple(addresses.split(",")))
    paths = tuple(DatabasePath(address=address, ips=ips) for address, ips in IPS_BY_ADDRESS.items())
    access = DatabaseAccess(server="app1", paths=paths, strings=(ConnectionString(addresses=(MEMBER,)), string))
    assert (string in list_own_strings(access, REPLICA_SET)) is is_own
