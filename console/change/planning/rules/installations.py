"""Whether a server can take the place of the others, and whether the others can take its place."""

import re
from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.reason import Reason
from console.change.actions.nodes.installation_checks import (
    NO_VERSION_FIX,
    SAME_ON_ALL_SERVERS_TEXT,
    check_items,
)
from console.change.operations.nodes.preparation import list_placed_paths
from console.change.planning.draft import Draft, Lead, Remark
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.installations import (
    has_own_key_in_outage,
    join_server_names,
    list_servers_reporting_item,
)
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.installation import ComparedItemKind, Installation

NO_SSH_ACCESS_REASON = Reason("the cluster file gives no SSH access to it")
UNCOMPARED_KEY_FIX = (
    "`watchkeeper config test` shows why; correct [application], or set `key_files = []` there if there is no key"
)


def check_installation(draft: Draft) -> Iterator[Remark]:
    """The remarks on the installation of a server that is stopped, or that gets clients."""
    snapshot = draft.snapshot
    plan = draft.plan
    node = snapshot.find_node(plan.target)
    if node is None or "app" not in node.roles:
        return
    unread = NOT_READ_YET_REASON if plan.target in draft.plugins.installation_readers else NO_SSH_ACCESS_REASON
    own = snapshot.find_installation(plan.target) or Installation(node=plan.target, reason=unread)
    has_peers = any(server.name != plan.target for server in snapshot.app_servers)
    if own.runs_background_tasks and any(step.op.stopped_service == plan.target for step in plan.steps):
        yield _check_other_task_servers(snapshot, plan)
    elif has_peers and _gives_traffic(snapshot, plan):
        yield from _compare_with_peers(draft, own)


def _compare_with_peers(draft: Draft, own: Installation) -> Iterator[Remark]:
    snapshot = draft.snapshot
    plugins = draft.plugins
    if plugins.installation_readers:
        replaced = list_placed_paths(draft.plan.steps)  # the run compares them afterwards
        yield from check_items(snapshot, replace(own, items=tuple(i for i in own.items if i.path not in replaced)))
        for item in own.items:
            if item.kind is ComparedItemKind.KEY_FILE and item.path in replaced and item.value:
                loss = "data that was written with its present key becomes unreadable there"
                yield Risk(RiskKind.WEAKNESS, f"the encryption key {item.path} of {own.node} is replaced: {loss}")
    if not draft.plan.steps:
        return
    if outdated := _describe_outdated_version(snapshot, own):
        yield Risk(RiskKind.CLIENT_HARM, outdated)
    problem = _find_key_problem(snapshot, own, has_key_files=plugins.has_key_files)
    if problem and has_own_key_in_outage(snapshot, own.node):
        unchanged = "unchanged since it was in service"
        yield Check(name=f"encryption key of {own.node}", ok=True, actual=unchanged, expected=unchanged)
    elif problem:
        yield from _assume_wrong_key(draft.plan, problem)
    elif not plugins.installation_readers:  # an unknown application may have no key and no version file
        return
    elif not own.reason and all(i.is_default_path_missing for i in own.items if i.kind is ComparedItemKind.VERSION):
        yield Lead(f"The version of {own.node} was not compared with the other servers: {NO_VERSION_FIX}.")


def _assume_wrong_key(plan: Plan, problem: str) -> Iterator[Remark]:
    """The remarks on a key that was not compared. A new server is refused, and one that returns may lose data.

    A server that only starts after a crash has been in service with that key, so its start is only warned of.
    """
    is_new = plan.effect is Effect.ADD
    check = Check(
        name=f"encryption key of {plan.target}",
        ok=False,
        actual=f"not compared: {problem}",
        expected=SAME_ON_ALL_SERVERS_TEXT,
        fix=UNCOMPARED_KEY_FIX,
        is_warning_only=not is_new,
    )
    yield check.mark_if_unanswered(problem) if is_new else check
    if not is_new and any(step.op.new_admin_state for step in plan.steps):
        loss = f"with another encryption key, {plan.target} would write data that the other servers cannot read"
        yield Risk(RiskKind.DATA_LOSS, loss)


def _describe_outdated_version(snapshot: Snapshot, own: Installation) -> str | None:
    """Return the risk that its version is older than that of every server in service; None if it is not.

    That is so on a spare that an update has left out.
    """
    serving = {server.name for server in snapshot.app_servers if Admin.READY in server.admin_states} - {own.node}
    versions = list(filter(None, (_find_version(each) for each in snapshot.installations if each.node in serving)))
    version = _find_version(own)
    if _list_numbers(version) and versions and all(_list_numbers(version) < _list_numbers(other) for other in versions):
        return f"{own.node} has the older version {version}, which may not fit the database"
    return None


def _list_numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"[0-9]{1,9}", version)]


def _find_version(installation: Installation) -> str:
    """Return the version of an installation; empty if it was not read."""
    return next((item.value for item in installation.items if item.kind is ComparedItemKind.VERSION), "")


def _find_key_problem(snapshot: Snapshot, own: Installation, *, has_key_files: bool) -> str | None:
    """Why a key of this server was not compared with that of another one; None if each was, or if there is none."""
    kinds = {item.kind for installation in snapshot.installations for item in installation.items}
    if own.reason:
        return own.reason if has_key_files or ComparedItemKind.KEY_FILE in kinds else None
    for item in (item for item in own.items if item.kind is ComparedItemKind.KEY_FILE):
        servers = list_servers_reporting_item(snapshot, item)
        if item.is_default_path_missing and not servers:
            return f"no server has {item.path}"
        if item.read_error or servers == [own.node]:
            return item.read_error or "it was not read on any other server"
    return None


def _gives_traffic(snapshot: Snapshot, plan: Plan) -> bool:
    if plan.effect is not Effect.START:
        return plan.effect.adds_traffic
    server = snapshot.find_app_server(plan.target)
    return bool(server and plan.steps and (plan.hold or Admin.READY in server.admin_states))


def _check_other_task_servers(snapshot: Snapshot, plan: Plan) -> Check:
    target = plan.target
    up = {server.name for server in (*snapshot.app_servers, *snapshot.spare_servers) if server.health is Health.UP}
    others = [i.node for i in snapshot.installations if i.runs_background_tasks and i.node != target and i.node in up]
    return Check(
        name="other servers that run the background tasks",
        ok=bool(others),
        actual=join_server_names(others) if others else f"none known; the tasks may not run until {target} is back",
        expected="at least 1",
        is_warning_only=True,
        is_harm=not plan.effect.is_temporary,
    )
