"""A lookup without an answer is repeated, and is never reported as an unknown name."""

import asyncio
import socket
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.change.planning.data_wait import is_refused_by_missing_answers
from console.change.planning.planner import make_plan
from console.change.values.plan import Plan
from console.cluster.snapshot.questions import NewServerQuestion
from console.config.clusterfile import ClusterFileError
from console.ports.protocols import Completed, ShellError
from console.session import Session
from console.watch.inspection.dns import LookupUnanswered, resolve_here, resolve_hosts
from console.watch.inspection.join_inspection import JoinInspector
from console.watch.inspection.new_node import require_address
from tests.change.memory_session import memory_session

pytestmark = pytest.mark.virtual_time(step_s=0.5)

IP = "10.7.7.7"
SLOW = "slow"
UNKNOWN = socket.gaierror(socket.EAI_NONAME, "Name or service not known")
TEMPORARY = socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
UNREACHABLE = ShellError("connection refused")
Answer = str | Exception


class Answers:
    """Gives each answer once, and then repeats the last one."""

    def __init__(self, answers: Sequence[Answer]) -> None:
        self._left = list(answers)

    async def give_next(self) -> str:
        answer = self._left.pop(0) if len(self._left) > 1 else self._left[0]
        if isinstance(answer, Exception):
            raise answer
        if answer == SLOW:
            await asyncio.Event().wait()
        return answer


def answer_here(monkeypatch: pytest.MonkeyPatch, *answers: Answer) -> None:
    script = Answers(answers)

    async def getaddrinfo(*_: object, **__: object) -> list[Any]:
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (await script.give_next(), 0))]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", getaddrinfo)


def make_shells(*answers: Answer) -> Any:
    script = Answers(answers)

    async def run(*_: object, **__: object) -> Completed:
        ip = await script.give_next()
        return Completed(status=0 if ip else 2, stdout=ip, stderr="")

    return SimpleNamespace(on=lambda _: SimpleNamespace(run=run))


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with memory_session(tmp_path) as (session, _):
        yield session


async def plan_new_server(session: Session, shells: Any) -> Plan:
    """For load balancers that need the IP address of a new server."""
    snapshot = await session.refresh_for_plan("add-server", "app4")
    balancers = (replace(b, pools=tuple(replace(pool, needs_ip=True) for pool in b.pools)) for b in snapshot.balancers)
    nodes = (replace(node, address="app4.test") if node.name == "app4" else node for node in snapshot.nodes)
    seen = replace(snapshot, balancers=tuple(balancers), nodes=tuple(nodes))
    plugins = replace(session.plugins, shells=shells, shell_name_by_node={"lb1": "lb1", "lb2": "lb2"})
    question = NewServerQuestion("app4")
    inspection = question.make_inspection(
        await JoinInspector(plugins, lambda: seen, AsyncMock()).inspect_server(question)
    )
    return make_plan(session.plugins, replace(snapshot, inspections=(inspection,)), "add-server", "app4", {})


@pytest.mark.parametrize(
    ("answers", "expected"), [((SLOW, SLOW, IP), IP), ((TEMPORARY, IP), IP), ((UNKNOWN, IP), ""), ((SLOW, UNKNOWN), "")]
)
async def test_a_lookup_is_repeated_until_it_has_an_answer(
    monkeypatch: pytest.MonkeyPatch, answers: Sequence[Answer], expected: str
) -> None:
    answer_here(monkeypatch, *answers)
    assert await resolve_here("app4") == expected


@pytest.mark.parametrize("answer", [SLOW, TEMPORARY])
async def test_a_lookup_can_end_without_an_answer(monkeypatch: pytest.MonkeyPatch, answer: Answer) -> None:
    answer_here(monkeypatch, answer)
    with pytest.raises(LookupUnanswered):
        await resolve_here("app4")
    assert (await resolve_hosts(["app4"])).addresses == ()


@pytest.mark.parametrize(
    ("on_host", "here", "is_unanswered"),
    [(SLOW, IP, True), (UNREACHABLE, TEMPORARY, True), (UNREACHABLE, UNKNOWN, False), ("", IP, False)],
)
async def test_add_server_tells_a_missing_answer_from_an_unknown_name(
    session: Session, monkeypatch: pytest.MonkeyPatch, on_host: Answer, here: Answer, is_unanswered: bool
) -> None:
    answer_here(monkeypatch, here)
    plan = await plan_new_server(session, make_shells(on_host))
    [check] = plan.blocking_checks
    assert is_refused_by_missing_answers(plan) is is_unanswered
    assert ("unknown: no answer to the lookup" if is_unanswered else "lb1 and lb2 cannot resolve") in check.actual


async def test_a_slow_load_balancer_is_asked_again_and_not_the_console(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer_here(monkeypatch, "10.9.9.9")
    plan = await plan_new_server(session, make_shells(SLOW, IP))
    assert plan.blocking_checks == ()
    assert IP in plan.steps[0].command
    assert "10.9.9.9" not in plan.steps[0].command


@pytest.mark.parametrize(
    ("on_host", "here", "message"),
    [
        ("", UNKNOWN, "The name db9 does not resolve"),
        ("", TEMPORARY, "The lookup of db9 got no answer"),
        (SLOW, UNKNOWN, "The lookup of db9 got no answer"),
    ],
)
async def test_a_new_host_without_an_address_is_refused_with_the_true_reason(
    session: Session, monkeypatch: pytest.MonkeyPatch, on_host: Answer, here: Answer, message: str
) -> None:
    answer_here(monkeypatch, here)
    with pytest.raises(ClusterFileError, match=message):
        await require_address(session.file, make_shells(on_host), "member", "db9")


async def test_any_address_is_enough_for_a_new_host(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    answer_here(monkeypatch, IP)
    assert await require_address(session.file, make_shells(SLOW), "member", "db9") == "db9"


async def test_a_machine_of_the_file_needs_no_answer(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    answer_here(monkeypatch, TEMPORARY)
    [address] = (node.address for node in session.file.layout.nodes if node.name == "app1")
    assert await require_address(session.file, None, "member", "app1") == address
