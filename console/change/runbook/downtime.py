"""The consent to a planned downtime, and what is true while it lasts.

1. The consent is the cluster's name, typed at a question with `downtime`. It is stored as the end of that stage, so it
   holds only for this run.
2. In the console in which it was typed, it confirms the first `maint` of each server, unless that plan has a warning.
3. It confirms no return, and nothing after a resume: hours may have passed.
4. It ends with the downtime. A run that is resumed, or checked again, asks anew if clients can reach a server.
"""

from collections.abc import Iterator
from itertools import dropwhile

from console.base.values.text import join_names
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.server_conditions import list_pooled_servers, list_reachable_servers
from console.change.runbook.stage_keys import find_stage_position
from console.change.values.plan import Plan
from console.cluster.routing.downtime import is_in_downtime, may_be_in_unread_downtime
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.installation import ComparedItemKind


def has_consent(progress: RunbookProgress) -> bool:
    return bool(find_consent_key(progress))


def find_consent_key(progress: RunbookProgress) -> str | None:
    """The key of the newest question that has got the consent; None if there is none."""
    stages = enumerate(progress.runbook.table.stages, 1)
    keys = [str(number) for number, stage in stages if stage.asks_for_downtime]
    return next((key for key in reversed(keys) if progress.stage_outcomes.get(key) == "done"), None)


def has_reached_return(progress: RunbookProgress) -> bool:
    """Whether the work of the downtime is done: the last of its stages that was reached returns a server."""
    positions = (find_stage_position(progress.runbook, key) for key in progress.reached_stages)
    actions = [position.stage.action for position in positions if position and position.stage.downtime]
    return actions[-1:] == ["ready"]


def list_stages_of_ended_downtime(progress: RunbookProgress, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the stages to repeat after a downtime has ended early, from its question on (rule 4).

    Clients may have written since the last backup.
    """
    key = find_consent_key(progress)
    if not key or has_reached_return(progress) or is_in_downtime(snapshot) or may_be_in_unread_downtime(snapshot):
        return ()
    return tuple(dropwhile(lambda ended: ended != key, progress.stage_outcomes))


def is_confirmed_by_consent(plan: Plan, progress: RunbookProgress) -> bool:
    """Whether the consent to the downtime confirms this plan (rule 2)."""
    is_first = plan.effect is Effect.MAINT and plan.target not in progress.changed_at_by_target
    return is_first and all(check.ok for check in plan.checks)


def list_downtime_facts(snapshot: Snapshot) -> Iterator[str]:
    """What the operator needs to know at each question."""
    yield _describe_service(snapshot)
    if names := [balancer.name for balancer in snapshot.balancers if balancer.health is not Health.UP]:
        yield f"a start of {join_names(names, 'or')} outside the console can let clients in"
    if names := [each.node for each in snapshot.installations if each.runs_background_tasks]:
        yield f"background tasks are set up on {join_names(names)}"
    known = {each.node for each in snapshot.installations if each.runs_background_tasks is not None}
    if names := [server.name for server in list_pooled_servers(snapshot) if server.name not in known]:
        yield f"it is unknown whether background tasks run on {join_names(names)}"
    servers_by_version: dict[str, list[str]] = {}
    for installation in snapshot.installations:
        for item in installation.items:
            if item.kind is ComparedItemKind.VERSION and item.value:
                servers_by_version.setdefault(item.value, []).append(installation.node)
    for version, names in servers_by_version.items():
        yield f"version {version} was last seen on {join_names(names)}"


def describe_stopped_downtime(snapshot: Snapshot, progress: RunbookProgress) -> str | None:
    """What stays when the run stops now, and the way back; None if it has taken no server out."""
    if not (progress.runbook.has_downtime and progress.action_run_ids):
        return None
    state = f"Now {_describe_service(snapshot)}"
    if len(list_reachable_servers(snapshot)) < len(list_pooled_servers(snapshot)):
        state += ", and none returns by itself"
    if progress.is_rolling_back or list_reachable_servers(snapshot):
        return state
    return f"{state}. To go back, step by step: `watchkeeper runbook resume {progress.id} --roll-back`"


def _describe_service(snapshot: Snapshot) -> str:
    reachable = list_reachable_servers(snapshot)
    if not reachable:
        return "all servers are in maintenance"
    out = [server.name for server in list_pooled_servers(snapshot) if server.name not in reachable]
    return f"clients can reach {join_names(reachable)}" + (f", but not {join_names(out)}" if out else "")
