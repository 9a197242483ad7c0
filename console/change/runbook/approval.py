"""Approval by a second operator, requested and given through the replica set that all consoles read."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime

from console.change.engine.cluster_lock import format_owner
from console.change.model.plan import PlanError
from console.change.runbook.context import require_journal
from console.change.runbook.operator import RunbookSession
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Approval
from console.ports.protocols import LeaseStore, Refused, Unclear

POLL_INTERVAL_S = 1.0
APPROVAL_TIMEOUT_S = 3600.0


class ApprovalResult(Immutable, kw_only=True):
    """The answer of the second operator, or why there is none."""

    approved: bool
    approver: str = ""
    refusal: str = ""
    """Why it was not approved."""


async def request_approval(
    store: LeaseStore | None, id: str, title: str, reason: str, is_cancelled: Callable[[], bool]
) -> ApprovalResult:
    """Request approval and wait for the answer of another operator."""
    if store is None:
        return ApprovalResult(
            approved=False, refusal="another operator must approve, but this cluster cannot store approvals"
        )
    request, left_s = (
        Approval(id=id, owner=format_owner(), says=title, reason=reason, since=datetime.now(UTC)),
        APPROVAL_TIMEOUT_S,
    )
    try:
        await store.ask(request)
        while left_s > 0 and not is_cancelled():
            current = next((approval for approval in (await store.look()).approvals if approval.id == id), request)
            if current.agreed is not None:
                return _make_result(current)
            await asyncio.sleep(POLL_INTERVAL_S)
            left_s -= POLL_INTERVAL_S
    except (Refused, Unclear) as error:
        return ApprovalResult(approved=False, refusal=f"could not request the approval of another operator: {error}")
    finally:
        await _delete(store, id)
    return ApprovalResult(approved=False, refusal="not approved by another operator")


async def answer_approval(world: RunbookSession, run: str, *, approve: bool) -> Approval:
    """Approve or refuse the request of a run. Raises PlanError, JournalError, Refused or Unclear."""
    journal, store = require_journal(world), world.lease_store
    waiting = [approval for approval in (await world.refresh()).approvals if approval.agreed is None]
    request = next((approval for approval in waiting if run in (approval.id, approval.run)), None)
    if store is None or request is None:
        runs = ", ".join(approval.run for approval in waiting) or "none"
        raise PlanError(f"run '{run}' does not wait for approval; waiting runs: {runs}")
    if _parse_user(request.owner) == _parse_user(format_owner()):
        raise PlanError(
            f"{request.owner} requested this approval: another user must approve, and you are {format_owner()}"
        )
    detail = {"asked": request.id, "by": request.owner, "says": request.says, "agrees": approve}
    await journal.append("approval.given", reason=request.reason, detail=detail)
    await store.agree(request.id, format_owner(), agreed=approve)
    return request


def _make_result(request: Approval) -> ApprovalResult:
    if not request.agreed:
        return ApprovalResult(approved=False, approver=request.by, refusal=f"refused by {request.by}")
    if _parse_user(request.by) == _parse_user(request.owner):
        return ApprovalResult(
            approved=False, approver=request.by, refusal=f"{request.by} requested the approval and cannot approve it"
        )
    return ApprovalResult(approved=True, approver=request.by)


async def _delete(store: LeaseStore, id: str) -> None:
    try:
        await store.forget(id)
    except (Refused, Unclear):
        return  # the request expires after a day


def _parse_user(owner_: str) -> str:
    return owner_.partition("@")[0]
