"""A program that has the port of a node, and whether an operator may be told to stop it."""

import re
from collections.abc import Sequence
from fnmatch import fnmatchcase

from console.api import Clue, ClueKind, NodeLine
from plugins._shared.host.programs import list_programs

SHARED_UNIT_PATTERN = re.compile(r"(docker|containerd|podman|sshd?|cron|user@\d+)\.\w+|.*\.scope")
"""The units that hold ports for other programs, such as a container or a login. Their stop would end more."""


def make_taken_port_clue(owner: str, port: int, *, may_be_stopped: bool) -> Clue:
    """Return the clue that a unit has taken a port. `owner` is empty if that unit is unknown."""
    name = owner.removesuffix(".service") or "another program"
    return Clue(
        kind=ClueKind.LISTENER,
        source="ss",
        subject=name,
        text=f"{name} has taken port {port}",
        unit_to_stop=name if may_be_stopped else "",
    )


def may_stop(owner: str, node: str, nodes: Sequence[NodeLine]) -> bool:
    """Whether an operator may be told to stop the unit `owner`, which has the port of `node`.

    That is not so if a node on the same machine may need the unit. Its port is then more likely right than that of
    `node`.
    """
    if not owner or SHARED_UNIT_PATTERN.fullmatch(owner):
        return False
    machines = {each.machine_name for each in nodes if each.name == node}
    patterns = (pattern for each in nodes if each.machine_name in machines for pattern in _list_units(each))
    return not any(fnmatchcase(name, pattern) for pattern in patterns for name in (owner, owner.rpartition(".")[0]))


def _list_units(node: NodeLine) -> Sequence[str]:
    return node.service_units or [unit for program in list_programs(node.roles) for unit in program.unit_patterns]
