"""One behaviour of a port, and how it is tested."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from enum import StrEnum
from typing import Any, Generic, Protocol, TypeVar

from msgspec import field

from console.cluster.base.immutable import Immutable
from console.ports.interface import WrongResult
from console.ports.protocols import Refused, TellsRaw
from console.ports.secrets import describe_error

LOOK_EVERY_S = 0.05
PATIENCE_S = 20.0
"""Seconds for slow operations, such as a reload or a health check."""

Subject = TypeVar("Subject", bound="Restores")
Value = TypeVar("Value")
RAW_LIMIT = 16 * 1024 * 1024
"""The maximum length of one document in characters."""


class Broken(Exception):
    """The plugin does not have the behaviour; the message has the expected and the actual result."""


class Inconclusive(Exception):
    """The test cannot show whether the plugin has the behaviour; the message says what it needs."""


class Restores(Protocol):
    """A plugin under test, and what the test may change."""

    @property
    def port(self) -> Any:
        """The plugin instance."""

    async def restore(self) -> None:
        """Restore what a test has changed; idempotent."""


class BehaviourResult(StrEnum):
    """The result of testing a behaviour."""

    HOLDS = "holds"
    BROKEN = "broken"
    NOT_OFFERED = "not offered"
    NOT_TRIED = "not tried"


class Behaviour(Immutable, Generic[Subject]):
    """A sentence that describes the behaviour, and its test."""

    says: str
    check: Callable[[Subject], Awaitable[None]]
    needs: tuple[type, ...] = ()
    """Required capabilities of the port; if one is missing, the result is `not offered`."""
    changes: bool = False
    """The test makes changes."""
    when: Callable[[Subject], Awaitable[bool]] | None = None
    """Whether the subject reports that it supports this; if not, the result is `not offered`."""


class Outcome(Immutable):
    """The result for one behaviour."""

    says: str
    verdict: BehaviourResult
    why: str = ""


class Suite(Immutable, Generic[Subject]):
    """All behaviours of one port."""

    port: str
    behaviours: list[Behaviour[Subject]] = field(default_factory=list)

    def behaviour(
        self,
        *,
        needs: tuple[type, ...] = (),
        changes: bool = False,
        when: Callable[[Subject], Awaitable[bool]] | None = None,
    ) -> Callable[[Callable[[Subject], Awaitable[None]]], Callable[[Subject], Awaitable[None]]]:
        """Register the decorated test as a behaviour; its name, with spaces, is the sentence."""

        def add(check: Callable[[Subject], Awaitable[None]]) -> Callable[[Subject], Awaitable[None]]:
            says = check.__name__.replace("_", " ").strip()
            self.behaviours.append(Behaviour(says, check, needs, changes, when))
            return check

        return add


async def run(behaviour: Behaviour[Subject], subject: Subject, *, change: bool) -> Outcome:
    """Test one behaviour, then restore what it changed; raises nothing except when cancelled."""
    if not all(isinstance(subject.port, capability) for capability in behaviour.needs):
        return Outcome(behaviour.says, BehaviourResult.NOT_OFFERED)
    if behaviour.changes and not change:
        return Outcome(behaviour.says, BehaviourResult.NOT_TRIED, "the test makes changes")
    outcome = await _tried(behaviour, subject)
    if behaviour.changes:
        try:
            await subject.restore()
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            return Outcome(behaviour.says, BehaviourResult.BROKEN, f"could not be restored: {_said(error)}")
    return outcome


async def _tried(behaviour: Behaviour[Subject], subject: Subject) -> Outcome:
    try:
        if behaviour.when and not await behaviour.when(subject):
            return Outcome(behaviour.says, BehaviourResult.NOT_OFFERED)
        await behaviour.check(subject)
    except Inconclusive as reason:
        return Outcome(behaviour.says, BehaviourResult.NOT_TRIED, str(reason))
    except Exception as error:  # noqa: BLE001 - as above
        return Outcome(behaviour.says, BehaviourResult.BROKEN, _said(error))
    return Outcome(behaviour.says, BehaviourResult.HOLDS)


def _said(error: Exception) -> str:
    return str(error) if isinstance(error, Broken | WrongResult) else describe_error(error)


def expect(holds: object, says: str) -> None:
    """Raises Broken with this message if the condition is false."""
    if not holds:
        raise Broken(says)


async def refused(asked: Awaitable[object], says: str) -> str:
    """The message of the expected refusal. Raises Broken if the request succeeds."""
    try:
        await asked
    except Refused as refusal:
        expect(str(refusal).strip(), f"{says}: refused without a reason")
        return str(refusal)
    raise Broken(f"{says}: expected a refusal, but it succeeded")


async def within(
    look: Callable[[], Awaitable[Value]], wanted: Callable[[Value], object], says: str, patience_s: float = PATIENCE_S
) -> Value:
    """Read until the result is as expected, and return it. Raises Broken with the last result."""
    until_s = time.monotonic() + patience_s
    while True:
        seen = await look()
        if wanted(seen):
            return seen
        expect(time.monotonic() < until_s, f"{says}: not within {patience_s:g} s; last result: {seen}")
        await asyncio.sleep(LOOK_EVERY_S)


async def outcomes(suite: Suite[Subject], subject: Subject, *, change: bool) -> AsyncIterator[Outcome]:
    """Test all behaviours in order."""
    for behaviour in suite.behaviours:
        yield await run(behaviour, subject, change=change)


async def expect_raw_output(port: object, node: str) -> None:
    """Raises Broken without any output, and if a document has no title, or neither text nor a reason for that."""
    assert isinstance(port, TellsRaw)
    documents = await port.raw(node)
    for one in documents:
        expect(one.title.strip(), "expected a title")
        expect(one.text or one.problem, f"{one.title}: expected output, or the reason why it is missing")
        expect(len(one.text) <= RAW_LIMIT, f"{one.title}: expected a truncated text, got {len(one.text)} characters")
    expect(any(one.text for one in documents), f"expected output, got {[one.problem for one in documents]}")
