"""Who listens on the port of a node, and at which address."""

from collections.abc import Iterator, Sequence

from console.api import Clue, ClueKind
from plugins._shared.host.port_owners import make_taken_port_clue, may_stop
from plugins.linux.clues.report import Report
from plugins.linux.clues.unit_events import has_failed
from plugins.linux.clues.units import Unit

ROW_PATTERN = r"tcp +LISTEN +\d+ +\d+ +(\S+):(\d+) (?:.*cgroup:\S*/([^\s/]+))?.*"
MEMBER_PORT = 27017
WEB_PORTS = (80, 443)
LOOPBACK_PREFIXES = ("127.", "[::1]", "::1", "[::ffff:127.", "localhost")


def list_listener_clues(report: Report, units: Sequence[Unit]) -> Iterator[Clue]:
    """Yield a clue if another program has the node's port, or if that port is open only on the loopback address.

    Another program is named only if the port is certain, and a unit of the node has failed. Otherwise it may be another
    role of the machine, or a proxy in front of the node. Only a member has no such proxy.

    The plugin `systemd` finds the taken ports of web servers and load balancers, from their configuration.
    """
    node = report.node
    own_port = node.port or (MEMBER_PORT if "member" in node.roles else None)
    ports = (own_port,) if own_port else WEB_PORTS
    rows = [row for row in report.find_rows("listeners-after", ROW_PATTERN) if int(row[1]) in ports]
    if not rows:
        return
    address, port, owner = rows[0]
    name = owner.removesuffix(".service") or "a program"
    own_units = [unit for unit in units if unit.is_main]
    is_foreign = owner and {row[2] for row in rows}.isdisjoint(unit.id for unit in own_units)
    if is_foreign and own_port and any(map(has_failed, own_units)):
        may_be_stopped = node.roles == ("member",) and may_stop(owner, node.name, report.nodes)
        yield make_taken_port_clue(owner, own_port, may_be_stopped=may_be_stopped)
    elif all(row[0].startswith(LOOPBACK_PREFIXES) for row in rows) and not node.address.startswith(LOOPBACK_PREFIXES):
        yield Clue(kind=ClueKind.LISTENER, source="ss", subject=name, text=f"{name} listens only on {address}:{port}")
