"""Makes the plan of an action: the action drafts the steps, the rules read the draft, and the model grades it."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.operations.pools.persist_option import NO, PERSIST_PARAMETER
from console.change.operations.pools.skipped_balancers import drop_pools_of_skipped_balancers
from console.change.planning.draft import ConsoleRecords, Draft, Rule, add_remarks
from console.change.planning.grading import grade_plan
from console.change.planning.registry import find_action
from console.change.planning.rules import (
    bypasses,
    common,
    dependent_clients,
    downtime,
    ended_sessions,
    history,
    holds,
    hosts,
    installations,
    new_server_database,
    outside_balancers,
    preparation,
    restored_pools,
    running_syncs,
    servers,
    skipped_balancers,
    slow_console,
    start_at_boot,
    tagged_reads,
    team,
    unchanged,
    unread,
)
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlanError, PlannedHold
from console.cluster.repair.own_faults import find_own_fault
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.machines import NOUN_BY_ROLE, list_machines, list_shared_machines
from console.ports.protocols import Refused
from console.watch.instances.plugin_instances import PluginInstances

REACH_RULES: tuple[Rule, ...] = (
    skipped_balancers.check_clients_of_unreachable_balancers,
    skipped_balancers.warn_of_skipped_balancers,
    outside_balancers.require_managed_balancer,
)
"""Which load balancers the steps reach. These rules come first, because commands and records depend on that."""
RULES: tuple[Rule, ...] = (
    outside_balancers.warn_of_unlisted_holder,
    outside_balancers.warn_of_remaining_requests,
    outside_balancers.warn_of_unseen_clients,
    hosts.check_hosts_of_steps,
    start_at_boot.check_start_at_boot,
    running_syncs.check_running_syncs,
    servers.check_balancer_capabilities,
    common.check_cluster_is_calm,
    holds.warn_of_hold,
    restored_pools.note_missed_holds,
    servers.warn_of_neighbours,
    dependent_clients.warn_of_long_writes,
    ended_sessions.warn_of_ended_sessions,
    bypasses.warn_of_bypasses,
    servers.note_kept_connections,
    servers.note_command_after_edit,
    dependent_clients.warn_of_dependent_clients,
    tagged_reads.warn_of_lost_tags,
    servers.warn_of_failed_server,
    downtime.check_downtime,
    unread.check_unread_data,
    installations.check_installation,
    preparation.check_preparation,
    new_server_database.check_database_of_new_server,
    unchanged.check_purpose_holds,
    history.note_disk_growth,
    team.check_team,
    history.note_past_step_downs,
    slow_console.explain_slow_console,
)
"""All that affects a plan beside its action. Each rule returns checks, notes or risks, in the order of this list."""


def make_plan(
    plugins: PluginInstances,
    snapshot: Snapshot,
    name: str,
    target: str,
    parameters: Mapping[str, ParameterValue],
    records: ConsoleRecords | None = None,
) -> Plan:
    """What an action would do in an observed or predicted snapshot. Raises PlanError."""
    action = find_action(name)

    def apply_rules(plan: Plan, rules: tuple[Rule, ...]) -> Plan:
        for rule in rules:
            draft = Draft(plan=plan, snapshot=snapshot, action=action, plugins=plugins, records=records)
            if remarks := list(rule(draft)):
                plan = add_remarks(plan, remarks)
        return plan

    plan = apply_rules(_draft_steps(action, snapshot, target, parameters), REACH_RULES)
    plan = apply_rules(_add_records(add_commands(plan, plugins), snapshot, records), RULES)
    return grade_plan(snapshot, plan, action.tier)


def _draft_steps(action: Action, snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    if not target and action.needs_target:
        targets = ", ".join(action.list_targets(snapshot)) or "none"
        raise PlanError(f"{action.name} needs a target; there are: {targets}")
    reachable = drop_pools_of_skipped_balancers(snapshot) if action.changes_pools else snapshot
    try:
        return action.make_plan(reachable, target, parameters)
    except PlanError as error:
        if error.unknown_name == target and (suggestion := suggest_node_of_same_machine(snapshot, action, target)):
            raise PlanError(suggestion, unknown_name=target) from None
        raise


def _add_records(plan: Plan, snapshot: Snapshot, records: ConsoleRecords | None) -> Plan:
    """The draft with what its run records beside the steps: the hold, the end of a downtime, and a new node."""
    plan = replace(plan, hold=_complete_hold(plan, snapshot))
    return replace(
        plan,
        overridden_hold_owner=holds.find_overruled_colleague(snapshot, plan) or plan.overridden_hold_owner,
        may_end_downtime=downtime.may_end_downtime(snapshot, plan),
        new_node=records.new_nodes.get(plan.target) if records and plan.effect is Effect.ADD else None,
    )


def _complete_hold(plan: Plan, snapshot: Snapshot) -> PlannedHold | None:
    if holds.ends_stop_by_addition(snapshot, plan):
        return PlannedHold(admin_state=Admin.READY)
    if plan.hold is None:
        return None
    fault = find_own_fault(snapshot, plan.target) if plan.effect.takes_out_of_service else plan.hold.fault
    is_downtime = downtime.belongs_to_downtime(snapshot, plan) and not snapshot.unmanaged_balancer
    dns_backends = holds.list_dns_backends(snapshot, plan.target)
    return replace(plan.hold, fault=fault or "", is_downtime=is_downtime, dns_backends=dns_backends)


def add_commands(plan: Plan, plugins: PluginInstances) -> Plan:
    """The plan with the exact command of each step; it is refused if a plugin has none."""
    try:
        steps = tuple(replace(step, command=step.op.format_command(plugins)) for step in plan.steps)
    except Refused as refusal:
        fix = "correct the cluster file, or make this change by hand"
        unsupported = Check(name="commands for all steps", ok=False, actual=str(refusal), expected="supported", fix=fix)
        return replace(plan, checks=(*plan.checks, unsupported))
    changed_lines = tuple(line for step in steps for line in step.op.list_changed_lines(plugins))
    return replace(plan, steps=steps, changed_lines=changed_lines)


def find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    """The action that restores the state before the plan; None if there is none, or if that state was mixed."""
    reverse = find_action(plan.action).find_reversal
    reversal = reverse(plan, drop_pools_of_skipped_balancers(before)) if reverse else None
    option = PERSIST_PARAMETER.name
    is_temporary = plan.parameters.get(option) == NO
    if reversal and is_temporary and any(each.name == option for each in find_action(reversal.action).parameters):
        return replace(reversal, parameters=(*reversal.parameters, (option, NO)))
    return reversal


def suggest_node_of_same_machine(snapshot: Snapshot, action: Action, target: str) -> str | None:
    """Explain a target that names the right machine, but not the node with the role that the action needs.

    The result is None if the target is on no known machine, or if each machine has one role.
    """
    if not list_shared_machines(snapshot.nodes):
        return None
    machine = next((m for m in list_machines(snapshot.nodes) if target == m.name or target in m.node_names), None)
    if machine is None:
        return None
    role = action.target_role
    noun = NOUN_BY_ROLE.get(role, "node")
    names = [node.name for node in machine.nodes if not role or role in node.roles]
    if target in names:
        return None
    if names:
        choices = join_names((f"'{name}'" for name in names), "or")
        return f"'{target}' is no {noun}; did you mean {choices} on the machine {machine.name}?"
    problem = f"the machine {machine.name} has no {noun} in the cluster file"
    if action.new_node_role:
        suffix = "db" if role == "member" else role
        return f"{problem}; to add one, give {machine.name}-{suffix}={machine.main_node.address}"
    return f"{problem}; there are: {', '.join(action.list_targets(snapshot)) or 'none'}"
