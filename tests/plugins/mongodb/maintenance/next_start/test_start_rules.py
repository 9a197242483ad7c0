"""Rules that need a unit, other members, other users or other addresses than a test has."""

import pytest

from plugins._shared.host.units import parse_properties
from plugins.mongodb.maintenance.next_start.addresses import list_address_defects, parse_addresses
from plugins.mongodb.maintenance.next_start.files import list_named_files
from plugins.mongodb.maintenance.next_start.membership import Membership, Peer, list_rejoin_defects
from plugins.mongodb.maintenance.next_start.settings import (
    AUTH_MODE,
    BIND_IP,
    FORK,
    KEY_FILE,
    PID_FILE,
    PORT,
    SET_NAME,
    TLS_MODE,
    Settings,
    describe_difference,
    flatten_options,
)
from plugins.mongodb.maintenance.next_start.start_rules import list_start_defects
from plugins.mongodb.maintenance.next_start.unit import PROPERTIES, MongodUnit, parse_unit


def make_unit(command: str, *lines: str, **environment: str) -> MongodUnit | None:
    output = "\n".join([f"ExecStart={{ path=x ; argv[]={command} ; ignore_errors=no ; pid=0 }}", *lines])
    return parse_unit("mongod.service", dict.fromkeys(PROPERTIES, "") | parse_properties(output), environment)


@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        ("/usr/bin/mongod $OPTIONS", ("-f", "/etc/mongod.conf")),
        ("/usr/bin/numactl --interleave=all /usr/bin/mongod --config /a b --quiet", ("--config", "/a b", "--quiet")),
        ("/usr/bin/env bash -c ${NUMACTL} /usr/bin/mongod ${OPTIONS} > /out 2> /err", ("-f", "/etc/mongod.conf")),
        ("/usr/bin/podman run mongo mongod --replSet rs0", None),
        ("/etc/init.d/mongod start", None),
        ("/bin/sh -c podman run mongo mongod", None),
        ("/bin/sh -c . /etc/vars; exec /usr/bin/mongod $ARGUMENTS", None),
    ],
)
def test_the_arguments_of_a_unit(command: str, arguments: tuple[str, ...] | None) -> None:
    unit = make_unit(command, OPTIONS="-f /etc/mongod.conf")
    assert (unit and unit.argv[1:]) == arguments


def test_files_that_the_unit_prepares_are_left_out() -> None:
    install = "ExecStartPre={ path=x ; argv[]=/usr/bin/install /etc/key /srv/key ; ignore_errors=no }"
    unit = make_unit("/usr/bin/mongod", install, "RuntimeDirectory=mongodb")
    files = list_named_files(flatten_options({KEY_FILE: "/srv/key", PID_FILE: "/var/run/mongodb/pid"}), unit)
    assert ({file.setting for file in files}, unit.may_change_any_file) == ({"storage.dbPath"}, False)
    assert make_unit("/usr/bin/mongod", install.replace("install", "fetch-key")).may_change_any_file


def test_the_helper_of_percona_prepares_only_its_logs() -> None:
    helper = "ExecStartPre={ path=x ; argv[]=/usr/bin/percona-server-mongodb-helper.sh ; ignore_errors=no }"
    unit = make_unit("/usr/bin/env bash -c ${NUMACTL} /usr/bin/mongod -f /etc/mongod.conf > /out 2> /err", helper)
    settings = flatten_options({KEY_FILE: "/etc/mongod.key", "systemLog.path": "/var/log/mongodb/mongod.log"})
    files = list_named_files(settings, unit)
    assert ({file.setting for file in files}, unit.may_change_any_file) == ({"storage.dbPath", KEY_FILE}, False)


def test_fork_must_match_the_type_of_the_unit() -> None:
    def describe(fork: bool, kind: str, **environment: str) -> str:
        unit = make_unit("/usr/bin/mongod", f"Type={kind}", **environment)
        return "".join(list_start_defects(flatten_options({FORK: fork}), unit, ""))

    assert "does not have Type=forking" in describe(True, "simple")
    assert "has Type=forking" in describe(False, "forking")
    assert describe(True, "forking") == describe(True, "simple", MONGODB_CONFIG_OVERRIDE_NOFORK="1") == ""


@pytest.mark.parametrize(
    ("own", "other", "reason"),
    [
        ({SET_NAME: ""}, {}, "replication.replSetName is not set, but rs0 in the replica set"),
        ({PORT: "27018"}, {}, "net.port is 27018, but 27017 in the replica set"),
        ({PORT: "27018"}, {PORT: "27018"}, ""),
        ({TLS_MODE: "allowTLS"}, {}, ""),
        ({TLS_MODE: "preferTLS"}, {}, "net.tls.mode is preferTLS, but disabled on db1"),
        ({TLS_MODE: "preferTLS"}, {TLS_MODE: "requireTLS"}, ""),
        ({TLS_MODE: "allowTLS"}, {TLS_MODE: "requireTLS"}, "net.tls.mode is allowTLS, but requireTLS on db1"),
        ({KEY_FILE: "/key"}, {}, "security.keyFile is /key, but not set on db1"),
        ({KEY_FILE: "/key", "security.transitionToAuth": "true"}, {}, ""),
        ({AUTH_MODE: "x509"}, {KEY_FILE: "/key"}, "security.clusterAuthMode is x509, but keyFile on db1"),
    ],
)
def test_a_stopped_member_is_compared_with_the_set(own: Settings, other: Settings, reason: str) -> None:
    peer = Peer(name="db1", address="db1:27017", settings=flatten_options(other))
    membership = Membership(set_name="rs0", address="db3:27017", peers=(peer,))
    assert "".join(list_rejoin_defects(flatten_options({SET_NAME: "rs0", **own}), None, membership)) == reason


@pytest.mark.parametrize(
    ("bind_ip", "resolved", "reason"),
    [
        ("127.0.0.1,10.0.0.3", "10.0.0.3", ""),
        ("127.0.1.1,10.0.0.3", "127.0.1.1", ""),
        ("127.0.0.1,10.0.0.3", "127.0.1.1", "db3 is 127.0.1.1 on its own host, where mongod must reach itself"),
        ("10.0.0.3", "198.51.100.3", ""),
        ("127.0.0.1", "127.0.1.1", "the other members connect to db3:27017"),
        ("10.9.0.3", "10.0.0.3", "the other members connect to db3:27017"),
        ("10.0.0.3,10.0.0.4", "10.0.0.3", "the host does not have the address 10.0.0.4"),
    ],
)
def test_addresses(bind_ip: str, resolved: str, reason: str) -> None:
    lines = ["(own) 127.0.0.1/8 10.0.0.3/24 10.9.0.3/24", f"db3 {resolved}", *bind_ip.split(",")]
    addresses = parse_addresses("\n".join(lines))
    defects = list_address_defects({BIND_IP: bind_ip}, None, Membership(address="db3:27017"), addresses)
    assert "".join(defects).partition(", but ")[2] == reason


@pytest.mark.parametrize(
    ("name", "value"),
    [("setParameter.ldapQueryPassword", "123456"), ("auditLog.filter", "{user: 1}"), ("setParameter.future", "text")],
)
def test_a_value_that_may_be_secret_is_not_shown(name: str, value: str) -> None:
    assert describe_difference(name, {name: value}, {name: "old"}) == f"{name} has another value in the running process"
