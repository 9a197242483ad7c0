"""Whether another program has a port that a stopped unit needs. The test of a configuration passes then.

The ports are those in the unit's own configuration, because a load balancer, and a server with several ports, have no
`port` in the cluster file.
"""

from contextlib import suppress

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import HAPROXY
from plugins._shared.host.service_processes import Listeners

from .lasting_sockets import drop_test_sockets
from .listeners import Listener, read_listeners
from .units import read_properties

STATES_WITHOUT_PROCESS = ("dead", "failed", "auto-restart")
STARTING_STATES = ("start-pre", "start")
"""Both are values of SubState. A starting unit counts, because nginx tries for some seconds to get its port."""


class TakenPort(api.Immutable):
    """A port that is open now."""

    number: int
    owner: str
    """The unit that has it; empty without control groups version 2."""


async def find_taken_port(commands: CommandRunner, unit: str) -> TakenPort | None:
    """Return a port that a stopped unit needs, and that another program has.

    The result is None if there is none, if the unit runs, or if its ports are unknown.
    """
    with suppress(ReadError):  # the state of the unit, and the test of its configuration, report the reason
        properties = await read_properties(commands, unit, ("Id", "SubState"))
        is_starting = properties["SubState"] in STARTING_STATES
        if not is_starting and properties["SubState"] not in STATES_WITHOUT_PROCESS:
            return None
        needed, sockets = await api.run_together(read_listeners(commands, unit), commands.read_fact(Listeners()))
        taken = []
        for socket in sockets:
            is_needed = any(map(Listener(socket.ip, str(socket.port)).overlaps, needed))
            may_be_own = is_starting and not socket.unit
            if is_needed and not may_be_own and not _can_share_port(properties["Id"], socket.unit):
                taken.append(socket)
        if lasting := await drop_test_sockets(commands, taken):
            return TakenPort(lasting[0].port, lasting[0].unit)
    return None


def _can_share_port(unit: str, owner: str) -> bool:
    """Whether a unit can start although `owner` has its port.

    A unit gets the port from its `.socket`. Instances of HAProxy share one, with SO_REUSEPORT.
    """
    is_own = owner.rpartition(".")[0] == unit.rpartition(".")[0]
    return is_own or all(name.startswith(HAPROXY.unit_patterns) for name in (unit, owner))
