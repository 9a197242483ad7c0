"""Whether a service runs the process of a node, from what every user may read on its host."""

import re
from collections.abc import Sequence

from console.api import Completed, Immutable, NodeProcess, Verification, join_names, parse_digits
from plugins._shared.host.facts import Fact, HostName
from plugins._shared.host.hidden_processes import HIDDEN_PROCESSES_FIX, HIDDEN_PROCESSES_REASON, AreProcessesHidden
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, ProcessListError
from plugins._shared.host.scripts import load_script

TIMEOUT_S = 5.0
LIST_CGROUP_SCRIPT = load_script(__file__, "list_cgroup.sh")
LIST_TREE_SCRIPT = """print_tree() {
  echo "$1"
  for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do print_tree "$child"; done
}
print_tree "$1"
"""
LIST_LISTENERS_SCRIPT = "PATH=$PATH:/usr/sbin:/sbin exec ss -Hltnep"
"""Shows the control group of every socket (version 2 only), and the processes of the user's own sockets."""
WRONG_SERVICE_FIX = "correct `service` in its [[nodes]] table"


class ServiceScope(Immutable, kw_only=True):
    """What belongs to one service: a control group, or a process with its descendants."""

    label: str
    cgroup_pattern: str = ""
    """An extended regular expression that is found in the path of its control group."""
    main_pid: int | None = None
    published_ports: frozenset[int] = frozenset()
    """The ports that the host forwards to it."""
    hostname: str = ""
    """The host name that its processes see; empty for that of the host."""


class Listener(Immutable):
    """A listening TCP socket."""

    ip: str
    """Its address as ss prints it: `0.0.0.0` and `*` are all addresses."""
    port: int
    cgroup: str
    pids: frozenset[int]
    user_id: int = 0
    inode: int = 0
    """It differs from that of an earlier socket with the same address."""

    @property
    def unit(self) -> str:
        """The unit that has opened it; empty without control groups version 2."""
        return self.cgroup.rpartition("/")[2]


class Listeners(Fact[list[Listener]]):
    """All listening TCP sockets."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", LIST_LISTENERS_SCRIPT

    def parse(self, result: Completed) -> list[Listener]:
        listeners = []
        for line in result.stdout.splitlines():
            address = re.search(r"(\S*):(\d{1,5})\s", line)
            cgroup = re.search(r"\scgroup:(/\S*)", line)
            pids = frozenset(map(int, re.findall(r",pid=(\d{1,9}),", line)))
            user = re.search(r"\suid:(\d{1,10})", line)
            inode = re.search(r"\sino:(\d{1,20})", line)
            if address:
                listener = Listener(
                    ip=address[1],
                    port=int(address[2]),
                    cgroup=cgroup[1] if cgroup else "",
                    pids=pids,
                    user_id=int(user[1]) if user else 0,
                    inode=int(inode[1]) if inode else 0,
                )
                listeners.append(listener)
        return listeners


async def verify_service_process(commands: CommandRunner, scope: ServiceScope, process: NodeProcess) -> Verification:
    """Check that a service runs the process of a node: by process ID or, where that decides nothing, by port.

    Raises ReadError if the host cannot be read.
    """
    pids = await list_pids(commands, scope)
    by_id = await _compare_process_id(commands, scope, pids, process)
    result = by_id or await _compare_ports(commands, scope, pids, process)
    if result.is_passed is None and process.pid and await commands.read_fact(AreProcessesHidden()):
        detail = f"PID {process.pid} of {process.node} is not seen in {scope.label}, and {HIDDEN_PROCESSES_REASON}"
        return Verification(None, detail, f"{WRONG_SERVICE_FIX}, or {HIDDEN_PROCESSES_FIX}")
    return result


async def list_pids(commands: CommandRunner, scope: ServiceScope) -> set[int]:
    """The processes of a service. Raises ReadError."""
    if scope.cgroup_pattern:
        output = await commands.read(["sh", "-c", LIST_CGROUP_SCRIPT, "sh", scope.cgroup_pattern])
    elif scope.main_pid:
        output = await commands.read(["sh", "-c", LIST_TREE_SCRIPT, "sh", str(scope.main_pid)])
    else:
        return set()
    return {pid for word in output.split() if (pid := parse_digits(word))}


async def _compare_process_id(
    commands: CommandRunner, scope: ServiceScope, pids: set[int], process: NodeProcess
) -> Verification | None:
    """Check that a service has the process with the node's ID; return None if the IDs decide nothing."""
    if process.pid is None or not pids:  # a service without processes may control them by other means
        return None
    title = f"the process of {process.node} (PID {process.pid})"
    try:
        running = await commands.with_deadline(TIMEOUT_S).read_fact(Processes(process.program_pattern))
    except ProcessListError:  # an ID outside of the service proves nothing then: it may be one in a container
        is_inside = process.pid in pids and _runs_on(process, scope.hostname or await commands.read_fact(HostName()))
        return Verification(True, f"{scope.label} runs {title}") if is_inside else None
    matches = [candidate for candidate in running if candidate.namespace_pid == process.pid]
    inside = [candidate for candidate in running if candidate.pid in pids]
    if not any(match in inside for match in matches):
        # The processes of a unit that runs `docker run` are outside of it.
        if inside or (matches and not any(match.in_container for match in matches)):
            other = f", but PID {inside[0].pid}" if inside else ""
            return Verification(False, f"{scope.label} does not run {title}{other}", WRONG_SERVICE_FIX)
        return None
    hostname = scope.hostname or await commands.read_fact(HostName())
    is_same_host = _runs_on(process, hostname)
    names = f"{scope.label} runs on {hostname}, but {title} on {process.hostname}"
    if len(matches) > 1:  # containers have the same process IDs
        return Verification(False, names, WRONG_SERVICE_FIX) if scope.hostname and not is_same_host else None
    if is_same_host:
        return Verification(True, f"{scope.label} runs {title}")
    return None if matches[0].in_container else Verification(None, names)  # the host may have been renamed


async def _compare_ports(
    commands: CommandRunner, scope: ServiceScope, pids: set[int], process: NodeProcess
) -> Verification:
    """Check that a service listens on a port of the node.

    A port outside of the service proves nothing: a web server may pass its requests on to the service.
    """
    if not process.ports:
        detail = f"neither the process nor the port of {process.node} is known"
        return Verification(None, detail, f"check on its host that {scope.label} runs {process.node}")
    listeners = [] if scope.published_ports else await commands.read_fact(Listeners())
    inside = [listener for listener in listeners if _is_inside(listener, scope, pids)]
    outside = [listener for listener in listeners if listener not in inside and listener.port in process.ports]
    ports = scope.published_ports | {listener.port for listener in inside}
    if own := (ports & process.ports) - {listener.port for listener in outside}:
        return Verification(True, f"{scope.label} listens on port {min(own)}")
    if shared := ports & process.ports:
        fix = f"check on its host that {scope.label} runs {process.node}; otherwise another program would be stopped"
        return Verification(None, f"other processes also use port {min(shared)}", fix)
    if foreign := ports & process.neighbour_by_port.keys():
        port = min(foreign)
        detail = f"{scope.label} listens on port {port}, which is that of {process.neighbour_by_port[port]}"
        return Verification(False, detail, WRONG_SERVICE_FIX)
    return Verification(None, _explain_unknown_owner(scope, process, outside), is_port_elsewhere=bool(outside))


def _explain_unknown_owner(scope: ServiceScope, process: NodeProcess, outside: Sequence[Listener]) -> str:
    if owners := {listener.cgroup.rpartition("/")[2] for listener in outside} - {""}:
        return f"port {outside[0].port} is used by {join_names(owners)}, which is not stopped with {scope.label}"
    return f"no process of {scope.label} is seen on port {min(process.ports)}"


def _is_inside(listener: Listener, scope: ServiceScope, pids: set[int]) -> bool:
    return bool(listener.pids & pids or (scope.cgroup_pattern and re.search(scope.cgroup_pattern, listener.cgroup)))


def _runs_on(process: NodeProcess, hostname: str) -> bool:
    return not process.hostname or _shorten(hostname) == _shorten(process.hostname)


def _shorten(hostname: str) -> str:
    return hostname.partition(".")[0].lower()
