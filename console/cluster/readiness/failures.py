"""What clients would get if one machine or failure domain lost its power now.

Invariant: a loss is survived only if requests and writes would succeed again without an operator.

1. The model of the site decides that. The result is unknown if its present worlds disagree, or if a tier does not work
   now.
2. Without a virtual address, it is unknown whether the clients of a lost load balancer find another one.
3. The other servers must reach the next Primary (database_takeover.py).
4. The result is unknown for a host that has never answered, if another such host may be the same machine.
5. Where machines have several roles, such a host may have further ones, and so may a node that the cluster file lacks.
   The result is then unknown for it, and while it works, for every machine that it may be on.

Example: pw1 has the address and the Primary. keepalived on pw2 reports a fault, so the site would be down by rule 1.
"""

from collections.abc import Iterable, Iterator, Sequence, Set
from typing import Literal

from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.cluster.readiness.takeovers import UNKNOWN, Takeover, predict_takeovers
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.snapshot.machines import find_shared_machine, list_machines, list_shared_machines


class FailurePrediction(Immutable, kw_only=True):
    """One row of "if it fails now"."""

    name: str
    kind: Literal["machine", "domain"]
    nodes: tuple[str, ...]
    takeovers: tuple[Takeover, ...]

    @property
    def is_survived(self) -> bool | None:
        """Whether requests and writes would succeed again; None if that is unknown."""
        return _find_worst_result(self.takeovers)

    def survives(self, service: str) -> bool | None:
        """Whether `requests`, or `writes`, would succeed again; None if that is unknown."""
        return _find_worst_result(takeover for takeover in self.takeovers if takeover.service in ("", service))

    @property
    def depends_on_clients(self) -> bool:
        """Whether the only doubt is that clients must find another load balancer themselves."""
        return self.is_survived is None and all(takeover.successors for takeover in self.deciding)

    @property
    def deciding(self) -> list[Takeover]:
        """The takeovers with the worst result."""
        return [takeover for takeover in self.takeovers if takeover.succeeds is self.is_survived]


def predict_failures(snapshot: Snapshot, only: str = "") -> list[FailurePrediction]:
    """Predict the loss of each machine in use, and of each failure domain that has several of them.

    With `only`, predict only the loss of that name.
    """
    return [
        predict_failure(snapshot, name, kind, nodes)
        for name, kind, nodes in _list_losses(snapshot)
        if only in ("", name)
    ]


def predict_machine_failure(snapshot: Snapshot, name: str) -> FailurePrediction | None:
    """Predict the loss of the machine of this name, without a look at the others; None if it is not in use."""
    machine = next((machine for machine in list_machines(snapshot.nodes) if machine.name == name), None)
    if machine is None:
        return next(iter(predict_failures(snapshot, name)), None)
    nodes = [node.name for node in machine.nodes if not snapshot.is_unused_spare(node)]
    return predict_failure(snapshot, name, "machine", nodes) if nodes else None


def _find_worst_result(takeovers: Iterable[Takeover]) -> bool | None:
    results = {takeover.succeeds for takeover in takeovers}
    return next((result for result in (False, None) if result in results), True)


def _list_losses(snapshot: Snapshot) -> Iterator[tuple[str, Literal["machine", "domain"], Sequence[str]]]:
    machines = list_machines(list_used_nodes(snapshot))
    for machine in machines:
        yield machine.name, "machine", [node.name for node in machine.nodes]
    for domain in sorted({machine.main_node.domain for machine in machines} - {""}):
        inside = [machine for machine in machines if machine.main_node.domain == domain]
        if len(inside) > 1:
            yield domain, "domain", [node.name for each in inside for node in each.nodes]
    for name in _list_unlisted_nodes(snapshot):
        yield name, "machine", [name]


def list_used_nodes(snapshot: Snapshot) -> tuple[Node, ...]:
    return tuple(node for node in snapshot.nodes if not snapshot.is_unused_spare(node))


def predict_failure(
    snapshot: Snapshot, name: str, kind: Literal["machine", "domain"], nodes: Sequence[str]
) -> FailurePrediction:
    """Predict the loss of these nodes at once."""
    lost = set(nodes)
    takeovers = tuple(predict_takeovers(snapshot, lost))
    if doubt := _describe_unidentified_machine(snapshot, lost):
        takeovers += (Takeover(None, doubt, UNKNOWN),)
    return FailurePrediction(name=name, kind=kind, nodes=tuple(nodes), takeovers=takeovers)


def _describe_unidentified_machine(snapshot: Snapshot, lost: Set[str]) -> str | None:
    """Why a further node may be lost with these; None if none can (rules 4 and 5)."""
    unreached = _find_unreached_nodes(snapshot)
    if unreached & lost and unreached - lost:
        return f"{join_names(unreached - lost)} may be on the same machine"
    if not list_shared_machines(snapshot.nodes):
        return None
    unidentified = {*unreached, *_list_unlisted_nodes(snapshot)}
    if len(lost) == 1 and lost <= unidentified:
        return "its machine is not identified, and may have further roles"
    others = _find_unplaced_working_nodes(snapshot, unidentified - lost)
    return f"{join_names(others)} may be on the same machine" if others else None


@cache_by_identity
def _list_unlisted_nodes(snapshot: Snapshot) -> Sequence[str]:
    """Return the nodes that a load balancer or the replica set has, but the cluster file does not."""
    listed = {node.name for node in snapshot.nodes}
    tiers = snapshot.managed_balancers, snapshot.replica_set.members, [s for s in snapshot.app_servers if s.entries]
    return list(dict.fromkeys(part.name for tier in tiers for part in tier if part.name not in listed))


@cache_by_identity
def _find_unreached_nodes(snapshot: Snapshot) -> Set[str]:
    return {node.name for node in list_used_nodes(snapshot) if node.has_never_answered}


def _find_unplaced_working_nodes(snapshot: Snapshot, unidentified: Set[str]) -> set[str]:
    """Return the unidentified nodes that work, without those that the cluster file places on a shared machine."""
    names = {name for name in unidentified if not find_shared_machine(snapshot.nodes, name)}
    parts = (snapshot.find_balancer(n) or snapshot.find_app_server(n) or snapshot.find_member(n) for n in names)
    return {part.name for part in parts if part and part.health is Health.UP}
