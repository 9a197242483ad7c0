"""One behaviour of a port, and how it is tested."""

from collections.abc import AsyncIterator, Awaitable, Callable
from enum import StrEnum
from typing import Any

from msgspec import field

from console.base.secrets import describe_error
from console.base.system.waiting import wait_until
from console.base.values.immutable import Immutable
from console.ports.interface import ResultTypeError
from console.ports.protocols import Refused, TellsRaw

POLL_INTERVAL_S = 0.05
DEFAULT_TIMEOUT_S = 20.0
"""How long a slow operation may take, such as a reload or a health check."""

type BehaviourTest[FixtureT] = Callable[[FixtureT], Awaitable[None]]
type Precondition[FixtureT] = Callable[[FixtureT], Awaitable[bool]]
MAX_RAW_OUTPUT_LENGTH = 16 * 1024 * 1024
"""The maximum length of one document in characters."""


class ContractViolation(Exception):
    """The plugin does not have the behaviour; the message has the expected and the actual result."""


class InconclusiveTest(Exception):
    """The test cannot show whether the plugin has the behaviour; the message says what it needs."""


class PluginFixture(Immutable, kw_only=True):
    """A plugin under test, and what the test may change."""

    tested_plugin: Any

    async def restore(self) -> None:
        """Restore what a test has changed; idempotent. By default there is nothing to restore."""


class BehaviourResult(StrEnum):
    """The result of testing a behaviour."""

    PASSED = "holds"
    FAILED = "broken"
    UNSUPPORTED = "not offered"
    SKIPPED = "not tried"


class Behaviour[FixtureT: PluginFixture](Immutable):
    """A sentence that describes the behaviour, and its test."""

    name: str
    check: BehaviourTest[FixtureT]
    capabilities: tuple[type, ...] = ()
    """Required capabilities of the port; if one is missing, the result is `not offered`."""
    makes_changes: bool = False
    precondition: Precondition[FixtureT] | None = None
    """Whether the subject reports that it supports this; if not, the result is `not offered`."""


class BehaviourOutcome(Immutable):
    """The result for one behaviour."""

    name: str
    result: BehaviourResult
    reason: str = ""


class Suite[FixtureT: PluginFixture](Immutable):
    """All behaviours of one port."""

    port: str
    behaviours: list[Behaviour[FixtureT]] = field(default_factory=list)

    @property
    def makes_changes(self) -> bool:
        return any(behaviour.makes_changes for behaviour in self.behaviours)

    def register_behaviour(
        self, *, needs: tuple[type, ...] = (), changes: bool = False, when: Precondition[FixtureT] | None = None
    ) -> Callable[[BehaviourTest[FixtureT]], BehaviourTest[FixtureT]]:
        """Register the decorated test as a behaviour; its name, with spaces, is the sentence."""

        def add(check: BehaviourTest[FixtureT]) -> BehaviourTest[FixtureT]:
            name = check.__name__.replace("_", " ").strip()
            self.behaviours.append(Behaviour(name, check, needs, changes, when))
            return check

        return add


async def run_behaviour[FixtureT: PluginFixture](
    behaviour: Behaviour[FixtureT], subject: FixtureT, *, may_change: bool
) -> BehaviourOutcome:
    """Test one behaviour, then restore what it changed; raises nothing except when cancelled."""
    if not all(isinstance(subject.tested_plugin, capability) for capability in behaviour.capabilities):
        return BehaviourOutcome(behaviour.name, BehaviourResult.UNSUPPORTED)
    if behaviour.makes_changes and not may_change:
        return BehaviourOutcome(behaviour.name, BehaviourResult.SKIPPED, "the test makes changes")
    outcome = await _run_check(behaviour, subject)
    if behaviour.makes_changes:
        try:
            await subject.restore()
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            reason = f"could not be restored: {_describe_failure(error)}"
            return BehaviourOutcome(behaviour.name, BehaviourResult.FAILED, reason)
    return outcome


async def _run_check[FixtureT: PluginFixture](behaviour: Behaviour[FixtureT], subject: FixtureT) -> BehaviourOutcome:
    try:
        if behaviour.precondition and not await behaviour.precondition(subject):
            return BehaviourOutcome(behaviour.name, BehaviourResult.UNSUPPORTED)
        await behaviour.check(subject)
    except InconclusiveTest as reason:
        return BehaviourOutcome(behaviour.name, BehaviourResult.SKIPPED, str(reason))
    except Exception as error:  # noqa: BLE001 - as above
        return BehaviourOutcome(behaviour.name, BehaviourResult.FAILED, _describe_failure(error))
    return BehaviourOutcome(behaviour.name, BehaviourResult.PASSED)


def _describe_failure(error: Exception) -> str:
    return str(error) if isinstance(error, ContractViolation | ResultTypeError) else describe_error(error)


def expect(condition: object, message: str) -> None:
    """Raise ContractViolation with this message if the condition is false."""
    if not condition:
        raise ContractViolation(message)


def expect_equal(actual: object, expected: object) -> None:
    expect(actual == expected, f"expected {expected}, got {actual}")


async def expect_error(request: Awaitable[object], kind: type[Exception], message: str) -> str:
    """Await a request that must fail, and return the text of its error. Raises ContractViolation if it succeeds."""
    try:
        await request
    except kind as error:
        return str(error)
    raise ContractViolation(message)


async def expect_refusal(request: Awaitable[object], message: str) -> str:
    """Await a request that must be refused, and return the reason."""
    reason = await expect_error(request, Refused, f"{message}: expected a refusal, but it succeeded")
    expect(reason.strip(), f"{message}: refused without a reason")
    return reason


async def poll_until[ResultT](
    read: Callable[[], Awaitable[ResultT]],
    condition: Callable[[ResultT], object],
    message: str,
    timeout_s: float = DEFAULT_TIMEOUT_S,
) -> ResultT:
    """Read until the result is as expected, and return it. Raises ContractViolation with the last result."""
    value = await wait_until(read, timeout_s, holds=condition, interval_s=POLL_INTERVAL_S)
    expect(condition(value), f"{message}: not within {timeout_s:g} s; last result: {value}")
    return value


async def run_suite[FixtureT: PluginFixture](
    suite: Suite[FixtureT], subject: FixtureT, *, may_change: bool
) -> AsyncIterator[BehaviourOutcome]:
    for behaviour in suite.behaviours:
        yield await run_behaviour(behaviour, subject, may_change=may_change)


async def expect_raw_output(port: object, node: str) -> None:
    """Expect some output, and in each document a title and either text or the reason why it is missing."""
    assert isinstance(port, TellsRaw)
    documents = await port.raw(node)
    for doc in documents:
        expect(doc.title.strip(), "expected a title")
        expect(doc.text or doc.problem, f"{doc.title}: expected output, or the reason why it is missing")
        length = len(doc.text)
        expect(length <= MAX_RAW_OUTPUT_LENGTH, f"{doc.title}: expected a truncated text, got {length} characters")
    expect(any(doc.text for doc in documents), f"expected output, got {[doc.problem for doc in documents]}")
