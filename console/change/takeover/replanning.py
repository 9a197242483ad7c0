"""Makes the plan of another operator's run again, and checks it against what this console sees."""

import re
from collections.abc import Iterator
from enum import Enum
from typing import get_args

from msgspec.structs import astuple, replace

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.operations.pools.operations import to_backend_server
from console.change.operations.pools.skipped_balancers import list_backend_servers
from console.change.planning.planner import make_plan
from console.change.planning.registry import find_action
from console.change.sharing.content import PlanInput, hash_steps
from console.change.values.operation import Operation
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.services import list_service_nodes
from console.ports.protocols import Verb
from console.watch.instances.plugin_instances import PluginInstances

COMMAND_TOKEN_PATTERN = re.compile(r"[\w./-]+|[^\w :,\[\]]")
COMMAND_SEPARATORS = {";", "\n", "\r"}


def rebuild_plan(plugins: PluginInstances, cluster: str, action: str, target: str, given: PlanInput) -> Plan:
    """The plan for the state before the run, with the commands of this cluster file. Raises PlanError."""
    before = replace(given.snapshot, cluster=cluster)
    require_balancers_configured(plugins, before)
    plan = make_plan(plugins, before, action, target, find_action(action).complete_options(given.parameters))
    if plan.blocking_checks:
        raise PlanError(describe_blocking_checks(plan.blocking_checks))
    if hash_steps(plan) != given.steps_hash:
        raise PlanError("this console plans other steps than the one that started it")
    return plan


def require_balancers_configured(plugins: PluginInstances, before: Snapshot) -> None:
    """Raise PlanError if the run has used a load balancer that this console would leave out."""
    configured = (balancer for balancer in before.balancers if balancer.is_managed or balancer.plugin)
    if unknown := [balancer.name for balancer in configured if balancer.name not in plugins.balancers]:
        raise PlanError(f"your cluster file lacks {join_names(unknown)}")


def check_node_identities(plan: Plan, before: Snapshot, now: Snapshot) -> None:
    """Raise PlanError unless the plan changes only what this console knows under the same names."""
    operations = tuple((step.op, step.undo, step.end_sessions_operation) for step in plan.steps)
    entries = set(list_backend_servers(operations))
    missing = [balancer.name for balancer in now.balancers if not before.find_balancer(balancer.name)]
    if entries and missing:
        raise PlanError(f"it was planned without {join_names(missing)}")
    own = list_service_nodes(now.nodes, plan.target)
    for server in now.app_servers:
        if server.name not in own and not entries.isdisjoint(map(to_backend_server, server.entries)):
            raise PlanError(f"its steps would change {server.name} instead of {plan.target}")
    addresses = dict(_list_addresses(now, plan.target))
    for name, address in _list_addresses(before, plan.target):
        if addresses.get(name, address) != address:
            raise PlanError(f"{name} is {addresses[name]} for this console, and not {address}")
    known = (_collect_words(_list_tiers(now)) | set(get_args(Verb))) - COMMAND_SEPARATORS
    if unknown := (_collect_words(operations) & _collect_words(_list_tiers(before))) - known:
        words = join_names(sorted(map(repr, unknown)))
        raise PlanError(f"its steps would use {words}, which this console does not see in the cluster")


def _list_addresses(snapshot: Snapshot, target: str) -> Iterator[tuple[str, str]]:
    yield from ((spare.name, spare.address) for spare in snapshot.spare_members if spare.name == target)
    yield from ((member.name, member.address) for member in snapshot.replica_set.members)


def _list_tiers(snapshot: Snapshot) -> tuple[object, ...]:
    """What was read from the nodes, without texts of operators."""
    spares = snapshot.spare_servers, snapshot.spare_members
    return snapshot.app_servers, snapshot.balancers, snapshot.replica_set, snapshot.nodes, snapshot.inspections, *spares


def _collect_words(value: object) -> set[str]:
    """The words in all texts of a value, without ports and other short numbers."""
    if isinstance(value, str) and not isinstance(value, Enum):
        return {word for word in COMMAND_TOKEN_PATTERN.findall(value.lower()) if not re.fullmatch(r"\d{1,5}", word)}
    if isinstance(value, Operation):
        value = value.list_cluster_references()
    elif isinstance(value, Immutable):
        value = astuple(value)
    elif isinstance(value, dict):
        value = tuple(value.items())
    return set[str]().union(*map(_collect_words, value)) if isinstance(value, tuple | list | frozenset) else set()
