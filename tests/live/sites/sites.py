"""The sites: each function starts real processes and describes them as the operators of such a site would."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from copy import replace
from pathlib import Path

from tests.live.sites.members import Place, replica_set
from tests.live.sites.network import network
from tests.live.sites.pools import balancer, three_servers
from tests.live.sites.processes import free_port
from tests.live.sites.site import Site, with_set

MEMBERS = ("db1", "db2", "db3")
HERE = "127.0.0.1"
MACHINES = {"db1": "127.0.0.2", "db2": "127.0.0.3", "db3": "127.0.0.4"}
PASSWORDS = """\
username = "monitor"
password = {{ file = "{folder}/monitor.password" }}
operator = {{ username = "operator", password = {{ file = "{folder}/operator.password" }} }}
"""
OPEN = frozenset({"no-access-control"})
NO_SPARE = frozenset({"no-spare-vote"})


@contextmanager
def set_has_names(folder: Path) -> Iterator[Site]:
    """The set uses localhost:PORT, the cluster file 127.0.0.1; no access control."""
    places = [Place(node=node, address=HERE, port=free_port(), host="localhost") for node in MEMBERS]
    with replica_set(folder, places) as found, balancer(folder, three_servers()) as lb1:
        yield with_set(folder, lb1, found, dict.fromkeys(MEMBERS, HERE), findings=OPEN)


@contextmanager
def file_has_names(folder: Path) -> Iterator[Site]:
    """The set uses 127.0.0.1, the cluster file localhost:PORT; no access control."""
    places = [Place(node=node, address=HERE, port=free_port(), host=HERE) for node in MEMBERS]
    with replica_set(folder, places) as found, balancer(folder, three_servers()) as lb1:
        yield with_set(folder, lb1, found, dict.fromkeys(MEMBERS, "localhost"), findings=OPEN)


@contextmanager
def set_has_addresses(folder: Path) -> Iterator[Site]:
    """The set has IP addresses; the cluster file has full names, some in capitals or with a trailing dot."""
    file = {"db1": "db1.corp.example", "db2": "DB2.Corp.Example", "db3": "db3.corp.example."}
    with _named(folder, configured=MACHINES, file=file) as site:
        yield site


@contextmanager
def spelled_differently(folder: Path) -> Iterator[Site]:
    """The set has full names, some in capitals or with a trailing dot; the cluster file writes them differently."""
    configured = {"db1": "DB1.CORP.EXAMPLE", "db2": "db2.corp.example.", "db3": "db3.corp.example"}
    file = {"db1": "db1.corp.example", "db2": "DB2.corp.example", "db3": MACHINES["db3"]}
    with _named(folder, configured=configured, file=file) as site:
        yield site


@contextmanager
def _named(folder: Path, *, configured: Mapping[str, str], file: Mapping[str, str]) -> Iterator[Site]:
    names = {f"{node}.corp.example{dot}": address for node, address in MACHINES.items() for dot in ("", ".")}
    with network(folder) as inside:
        around = inside.resolving("site", names)
        places = [
            Place(node=node, address=address, port=27017, host=configured[node], around=around)
            for node, address in MACHINES.items()
        ]
        with replica_set(folder, places, login=True) as found, balancer(folder, three_servers(), around) as lb1:
            yield with_set(folder, lb1, found, file, login=PASSWORDS, around=around)


@contextmanager
def with_an_arbiter(folder: Path) -> Iterator[Site]:
    """Two members with data and an arbiter, which stores no users; with access control."""
    places = [Place(node=node, address=HERE, port=free_port(), host=HERE) for node in MEMBERS]
    places[2] = replace(places[2], line={"arbiterOnly": True, "priority": 0})
    with replica_set(folder, places, login=True) as found, balancer(folder, three_servers()) as lb1:
        addresses = dict.fromkeys(MEMBERS, HERE)
        yield with_set(folder, lb1, found, addresses, login=PASSWORDS, findings=NO_SPARE)
