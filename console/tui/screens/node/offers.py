"""What the menu offers for some rows, in which order, and why an action is unavailable."""

from collections.abc import Mapping, Sequence
from types import MappingProxyType

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.change.actions.members.promote import PROMOTE_ACTION_NAME, PROMOTE_DESCRIPTION
from console.change.planning.data_wait import FreshDataWaiter
from console.change.planning.registry import ACTIONS, find_action
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.dry_run import dry_run
from console.change.values.action import Action, ParameterValue
from console.session import Session

MIN_DESCRIPTION_QUERY_LENGTH = 4
"""The length from which a text is also sought in descriptions. A shorter one begins a word in nearly all of them."""


def list_available_actions(session: Session, targets: tuple[str, ...]) -> list[Action]:
    """The actions that all targets support, always in the same order; those that remove or force something last."""
    snapshot = session.snapshot
    offers = []
    member = snapshot.find_member(targets[0]) if len(targets) == 1 else None
    for action in ACTIONS:
        if set(targets) <= set(action.list_targets(snapshot)):
            offers.append(action)
        elif action.name == "step-down" and member and member.configured and not member.arbiter:
            offers.append(replace(action, name=PROMOTE_ACTION_NAME, description=PROMOTE_DESCRIPTION))
    return sorted(offers, key=lambda action: action.is_destructive)


def get_action_label(action: Action) -> str:
    return "make Primary" if action.name == PROMOTE_ACTION_NAME else action.name


def filter_actions(offers: Sequence[Action], typed: str) -> list[Action]:
    """The actions with this text in their name or description: an exact name first, then those that begin with it."""

    def normalize(text: str) -> str:
        return text.lower().replace(" ", "-")

    def rank(action: Action) -> tuple[bool, ...]:
        names = (action.name, normalize(get_action_label(action)))
        text = normalize(typed)
        return (
            text in names,
            any(name.startswith(text) for name in names),
            any(text in name for name in names),
            len(text) >= MIN_DESCRIPTION_QUERY_LENGTH and f"-{text}" in f"-{normalize(action.description)}",
        )

    return sorted((action for action in offers if any(rank(action))), key=rank, reverse=True)


def find_unavailable_reason(
    session: Session,
    action: str,
    targets: tuple[str, ...],
    values: Mapping[str, ParameterValue] = MappingProxyType({}),
    data_wait: FreshDataWaiter | None = None,
) -> str | None:
    """Return the first reason why an action is unavailable for these targets.

    The text is empty if the action is available. None means that the data has not arrived yet.
    """
    if session.read_only:
        return session.journal_problem
    if action == "end-operation" and not values:  # the next screen lists the operations
        return "" if len(targets) == 1 else "select one member"
    try:
        current = [find_action(action).with_current_values(session.snapshot, target, values) for target in targets]
        if len(targets) == 1 or any(current):
            plans = [session.make_plan(action, target, values) for target, values in zip(targets, current, strict=True)]
            plan = next((plan for plan in plans if plan.blocking_checks), plans[0])
            if data_wait and data_wait.is_waiting(plan, session.snapshot):
                return None
            if plan.blocking_checks:
                return plan.blocking_checks[0].describe()
            # An action with settings asks for a new value on the next screen.
            return "" if any(current) or plan.steps else "no change needed"
        runbook = make_batch_runbook(session.snapshot, action, targets)
        stages = dry_run(runbook, runbook.resolve_values({}), session.snapshot, session.plan_on_snapshot)
    except OperatorError as error:
        return str(error)
    if all(stage.status == "so already" for stage in stages):
        return "no change needed"
    return next((f"{stage.title}: {stage.message}" for stage in stages if stage.status == "refused"), "")
