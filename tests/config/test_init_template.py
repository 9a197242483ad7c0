"""The cluster file that `init` writes: its comments for a replica set with and without access control."""

import tomllib
from typing import Any

import pytest

from console.config.init_template import InitTemplate
from console.config.init_text import render_template
from console.ports.protocols.written import WrittenBalancer, WrittenCheck, WrittenServer, WrittenSet


def test_an_operator_user_is_only_required_with_access_control() -> None:
    member = WrittenServer(name="db1", address="10.0.2.11", port=27017)
    found = WrittenSet(uri="mongodb://10.0.2.11:27017/?replicaSet=rs0", username="", members=(member,))
    template = InitTemplate(name="prod", environment="", balancers=(), replica_set=("mongodb", found))
    [line] = [line for line in render_template(template).splitlines() if "[replica_set.operator]" in line]
    assert line.endswith("# needed to change a set that requires a login")


@pytest.mark.parametrize(
    ("addresses", "names"),
    [
        ("db1.site.test:1 db2.site.test:1", "db1 db2"),
        ("db.north.test:1 db.south.test:1 vote.north.test:1", "db.north.test db.south.test vote"),
        ("db1:1 db1.site.test:1 lb1.site.test:1", "db1 db1.site.test lb1.site.test"),
        ("127.0.0.1:27017 127.0.0.1:27018 10.0.0.1:1", "127.0.0.1-27017 127.0.0.1-27018 10.0.0.1"),
        ("db.site.test:27017 db.site.test:27018", "db-27017 db-27018"),
    ],
)
def test_names_are_short_where_they_are_unambiguous_and_ssh_keeps_the_host(addresses: str, names: str) -> None:
    pairs = [address.split(":") for address in addresses.split()]
    members = tuple(WrittenServer(name=host, address=host, port=int(port)) for host, port in pairs)
    replica_set = ("mongodb", WrittenSet(uri="mongodb://db1/", username="", members=members))
    balancers = [("lb1", "haproxy", WrittenBalancer(settings={}, servers=()))]
    template = InitTemplate(name="a", environment="", balancers=balancers, replica_set=replica_set)
    nodes = tomllib.loads(render_template(template))["nodes"]
    assert [node["name"] for node in nodes] == names.split()
    assert [node.get("ssh", node["name"]) for node in nodes] == [host for host, _ in pairs]


def health(*checks: WrittenCheck, path: str = "", balancers_path: str = "") -> list[Any]:
    """The `health` tables that are written for one server with each check: the shared one first."""
    servers = tuple(
        WrittenServer(name=f"app{number}", address=f"10.0.0.{number}", port=8080, check=check)
        for number, check in enumerate(checks, 1)
    )
    balancer = WrittenBalancer(settings={}, servers=servers, health_path=balancers_path)
    balancers = [("lb1", "haproxy", balancer)]
    begun = InitTemplate(name="a", environment="", balancers=balancers, replica_set=None, health_path=path)
    table = tomllib.loads(render_template(begun))
    return [table["health"], *(node.get("health") for node in table["nodes"])]


def test_the_check_of_most_servers_is_shared_and_others_have_their_differences() -> None:
    usual = WrittenCheck(path="/health", host="shop.example")
    shared = {"plugin": "http", "path": "/health", "host": "shop.example"}
    assert health(usual, usual, WrittenCheck(path="/ping", host="shop.example", port=81)) == [
        *(shared, None, None, {"path": "/ping", "port": 81})
    ]
    assert health(usual, usual, WrittenCheck(path="/health")) == [
        *(shared, None, None, {"plugin": "http", "path": "/health"})
    ]
    assert health(usual, usual, WrittenCheck()) == [*(shared, None, None, {"plugin": "tcp", "port": 8080})]


def test_every_setting_of_a_check_is_written() -> None:
    check = WrittenCheck(path="/", tls=True, statuses=(200, 204), text='"ok"')
    written = {"plugin": "http", "path": "/", "scheme": "https", "expect_status": [200, 204], "expect": '"ok"'}
    assert health(check) == [written, None]


def test_a_path_that_was_given_is_used_for_every_server() -> None:
    assert health(WrittenCheck(), WrittenCheck(path="/a"), path="/b") == [{"plugin": "http", "path": "/b"}, None, None]


def test_a_plugin_can_give_one_path_for_all_servers_of_a_load_balancer() -> None:
    expected = [{"plugin": "http", "path": "/up"}, None, {"path": "/a"}]
    assert health(WrittenCheck(), WrittenCheck(path="/a"), balancers_path="/up") == expected


def test_servers_without_a_request_are_only_connected_to() -> None:
    assert health(WrittenCheck(), WrittenCheck(port=25)) == [{"plugin": "tcp", "port": 8080}, None, {"port": 25}]
