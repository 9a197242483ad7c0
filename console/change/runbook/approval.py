"""Approval by a second operator, requested and given through the replica set that all consoles read."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime

from console.change.engine.cluster_lock import owner
from console.change.model.plan import PlanError
from console.change.runbook.context import writable
from console.change.runbook.operator import World
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Approval
from console.ports.protocols import LeaseStore, Refused, Unclear

LOOK_EVERY_S = 1.0
PATIENCE_S = 3600.0


class Answered(Immutable, kw_only=True):
    """Result of a request for approval."""

    agreed: bool
    by: str = ""
    refusal: str = ""
    """Why it was not approved."""


async def approved(store: LeaseStore | None, id: str, says: str, reason: str, given_up: Callable[[], bool]) -> Answered:
    """Request approval and wait for the answer of another operator."""
    if store is None:
        return Answered(agreed=False, refusal="another operator must approve, but this cluster cannot store approvals")
    asks, left_s = Approval(id=id, owner=owner(), says=says, reason=reason, since=datetime.now(UTC)), PATIENCE_S
    try:
        await store.ask(asks)
        while left_s > 0 and not given_up():
            found = next((one for one in (await store.look()).approvals if one.id == id), asks)
            if found.agreed is not None:
                return _result(found)
            await asyncio.sleep(LOOK_EVERY_S)
            left_s -= LOOK_EVERY_S
    except (Refused, Unclear) as problem:
        return Answered(agreed=False, refusal=f"could not request the approval of another operator: {problem}")
    finally:
        await _delete(store, id)
    return Answered(agreed=False, refusal="not approved by another operator")


async def answer(world: World, run: str, *, agrees: bool) -> Approval:
    """Approve or refuse the request of a run. Raises PlanError, JournalError, Refused or Unclear."""
    journal, store = writable(world), world.lease_store
    waiting = [one for one in (await world.look()).approvals if one.agreed is None]
    found = next((one for one in waiting if run in (one.id, one.run)), None)
    if store is None or found is None:
        there = ", ".join(one.run for one in waiting) or "none"
        raise PlanError(f"run '{run}' does not wait for approval; waiting runs: {there}")
    if _user(found.owner) == _user(owner()):
        raise PlanError(f"{found.owner} requested this approval: another user must approve, and you are {owner()}")
    detail = {"asked": found.id, "by": found.owner, "says": found.says, "agrees": agrees}
    await journal.append("approval.given", reason=found.reason, detail=detail)
    await store.agree(found.id, owner(), agreed=agrees)
    return found


def _result(found: Approval) -> Answered:
    if not found.agreed:
        return Answered(agreed=False, by=found.by, refusal=f"refused by {found.by}")
    if _user(found.by) == _user(found.owner):
        return Answered(agreed=False, by=found.by, refusal=f"{found.by} requested the approval and cannot approve it")
    return Answered(agreed=True, by=found.by)


async def _delete(store: LeaseStore, id: str) -> None:
    try:
        await store.forget(id)
    except (Refused, Unclear):
        return  # the request expires after a day


def _user(owner_: str) -> str:
    return owner_.partition("@")[0]
