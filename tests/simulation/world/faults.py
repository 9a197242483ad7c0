"""What can go wrong: how each fault begins, and how it ends."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tests.simulation.world.machines import Node
from tests.simulation.world.site import Role
from tests.simulation.world.world import World

ALL_ROLES: tuple[Role, ...] = ("balancer", "app", "member")
STATUS_BY_REQUEST_FAULT = {"errors": 500, "refusals": 403, "redirects": 302}
"""With these faults, a server passes its health check, and gives this answer to every request."""


@dataclass(frozen=True)
class FaultKind:
    text: str
    """With `{}` for the node."""
    roles: tuple[Role, ...]
    begin: Callable[[World, Node], object]
    is_present: Callable[[World, Node], bool]
    end: Callable[[World, Node], object] = lambda world, node: None
    """It does nothing if only an action can end the fault."""


def _define_flag(
    text: str, roles: tuple[Role, ...], find_owner: Callable[[World, Node], object], flag: str
) -> FaultKind:
    return FaultKind(
        text,
        roles,
        begin=lambda world, node: setattr(find_owner(world, node), flag, True),
        is_present=lambda world, node: getattr(find_owner(world, node), flag),
        end=lambda world, node: setattr(find_owner(world, node), flag, False),
    )


def _define_request_fault(text: str, kind: str) -> FaultKind:
    status = STATUS_BY_REQUEST_FAULT[kind]

    def begin(world: World, node: Node) -> None:
        node.fails_requests = True
        node.failure_status = status

    return FaultKind(
        text,
        ("app",),
        begin,
        is_present=lambda world, node: node.fails_requests and node.failure_status == status,
        end=lambda world, node: setattr(node, "fails_requests", False),
    )


def _get_machine(world: World, node: Node) -> object:
    return node.machine


def _get_process(world: World, node: Node) -> object:
    return node.process


def _switch_off(world: World, node: Node) -> None:
    world.switch_off(node.machine)


def _is_off(world: World, node: Node) -> bool:
    return not node.machine.is_on


def _start_slowly(world: World, node: Node) -> None:
    node.process.needs_recovery = True
    if node.process.is_running:
        node.process.stop()
        node.process.start()


def _damage_data(world: World, node: Node) -> None:
    node.process.has_damaged_data = True
    node.process.stop()


def _write_file(world: World, node: Node, *, is_harmful: bool) -> None:
    node.process.has_harmful_file = is_harmful
    node.process.file_changed_s = world.now_s


def _send_faulty_requests(world: World, node: Node) -> None:
    for _ in range(4 if world.accepts_clients(world.front) else 0):
        world.send_request(world.front, "app", usual_status=500)


FAULT_KINDS = {
    "power cut": FaultKind(
        "the machine of {} loses power",
        ALL_ROLES,
        _switch_off,
        _is_off,
        lambda world, node: world.switch_on(node.machine),
    ),
    "dead machine": FaultKind("the machine of {} fails for good", ALL_ROLES, _switch_off, _is_off),
    "crash": FaultKind(
        "{} crashes",
        ALL_ROLES,
        lambda world, node: node.process.stop(),
        lambda world, node: not node.process.is_running,
    ),
    "hang": FaultKind(
        "{} hangs",
        ALL_ROLES,
        begin=lambda world, node: setattr(node.process, "is_hanging", node.is_up),
        is_present=lambda world, node: node.process.is_hanging,
        end=lambda world, node: setattr(node.process, "is_hanging", False),
    ),
    "slow start": FaultKind(
        "{} needs a long recovery", ("member",), _start_slowly, lambda world, node: node.process.needs_recovery
    ),
    "damaged data": FaultKind(
        "the data of {} is damaged", ("member",), _damage_data, lambda world, node: node.process.has_damaged_data
    ),
    "faulty client": FaultKind(
        "one client gets four errors", ("app",), _send_faulty_requests, lambda world, node: False
    ),
    "console link": _define_flag(
        "only the console cannot reach the machine of {}", ALL_ROLES, _get_machine, "is_cut_off"
    ),
    "lost answers": _define_flag(
        "commands for the machine of {} lose their answer", ALL_ROLES, _get_machine, "loses_answers"
    ),
    "sudo": _define_flag("sudo refuses on the machine of {}", ALL_ROLES, _get_machine, "refuses_sudo"),
    "broken file": _define_flag("{} gets a file that it cannot load", ALL_ROLES, _get_process, "has_broken_file"),
    "harmful file": FaultKind(
        "{} gets a file that breaks TLS",
        ("balancer",),
        begin=partial(_write_file, is_harmful=True),
        is_present=lambda world, node: node.process.has_harmful_file,
        end=partial(_write_file, is_harmful=False),
    ),
    "errors": _define_request_fault("{} fails its requests", "errors"),
    "refusals": _define_request_fault("{} refuses its requests", "refusals"),
    "redirects": _define_request_fault("{} redirects its requests", "redirects"),
    "cache": _define_flag("all servers fail their requests", ("app",), lambda world, node: world, "is_cache_down"),
    "backup lock": _define_flag(
        "a backup locks {}", ("member",), lambda world, node: world.replica_set.members[node.name], "is_locked"
    ),
}
MACHINE_FAULTS = ("power cut", "dead machine", "console link", "lost answers", "sudo")


@dataclass(frozen=True)
class Fault:
    kind: str
    node: str
    duration_s: int = 3600
    after_steps: int = 0
    """It waits for this many steps of plans, and questions of runbooks."""

    def describe(self) -> str:
        return FAULT_KINDS[self.kind].text.format(self.node)

    def list_affected_nodes(self, world: World) -> list[Node]:
        if self.kind in MACHINE_FAULTS:
            return [node for node in world.nodes.values() if node.machine is world.find_machine(self.node)]
        if self.kind in ("cache", "faulty client"):
            return world.list_nodes("app")
        return world.list_nodes_of_service(self.node)

    def begin(self, world: World) -> None:
        FAULT_KINDS[self.kind].begin(world, world.nodes[self.node])

    def is_present(self, world: World) -> bool:
        return FAULT_KINDS[self.kind].is_present(world, world.nodes[self.node])

    def end(self, world: World) -> None:
        FAULT_KINDS[self.kind].end(world, world.nodes[self.node])
