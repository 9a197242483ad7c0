"""A certificate that clients would reject refuses each plan that loads it, but no repair."""

import ssl
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import OfferedCertificate, Refused, describe_timeout
from console.base.system.tls import make_client_context
from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.actions.nodes import reload
from console.session import Session
from plugins._shared.http.chain_check import find_chain_defect
from tests.change.action_cases import start_confirmed
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.actions.balancers.test_standby import EXPIRED, damage, open_site
from tests.live.sites.certificates import Authority
from tests.memory import PROVIDES
from tests.plugins.support.site_certificates import offer, split_pem

pytestmark = pytest.mark.virtual_time(step_s=0.5)

NAME = "vault.corp.test"


class Certificates:
    """Gives TLS to the load balancers and the probe in memory."""

    def __init__(self, folder: Path) -> None:
        self._authority = Authority(folder)
        self.name_by_listener = {("", 443): "wiki.corp.test"}
        self.answer_by_address = {"": True, "lb1": True, "lb2": True}
        self.read_problem = ""

    async def read_certificates(self, names: Sequence[str]) -> list[OfferedCertificate]:
        if self.read_problem:
            raise Refused(self.read_problem)
        return [offer(NAME, self._issue(name), listener) for listener, name in self.name_by_listener.items()]

    def get_certificate_name(self) -> str:
        return NAME

    def find_chain_defect(self, chain: Sequence[bytes]) -> str:
        return find_chain_defect(make_client_context(self._authority.ca_file), NAME, chain)

    async def try_handshake(self, address: str, port: int) -> bool | None:
        return self.answer_by_address.get(address)

    def _issue(self, name: str) -> bytes:
        return ssl.PEM_cert_to_DER_cert(split_pem(self._authority.server("site", name).read_text())[1])


@pytest.fixture
def certificates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Certificates:
    """In subclasses, because `isinstance` remembers which protocols a class has."""
    found = Certificates(tmp_path)
    methods = {name: getattr(found, name) for name in vars(Certificates) if not name.startswith("_")}
    for port in ("balancer", "probe"):
        monkeypatch.setitem(PROVIDES, port, type("WithCertificates", (PROVIDES[port],), methods))
    return found


async def read_result(session: Session, action: str) -> str:
    [check] = (
        check for check in (await make_plan(session, action, "lb1")).checks if check.name == "certificate of lb1"
    )
    return "passed" if check.ok else check.result


async def test_a_file_that_is_replaced_after_the_plan_refuses_the_run(
    tmp_path: Path, certificates: Certificates
) -> None:
    async with open_site(tmp_path) as (session, world):
        certificates.name_by_listener["", 443] = NAME
        plan = await make_plan(session, "reload", "lb1")
        assert all(check.ok for check in plan.checks)
        certificates.name_by_listener["", 443] = "wiki.corp.test"
        run = start_confirmed(session, plan)
        assert (await run.wait(), world.command_log) == (Outcome.REFUSED, [])
        assert f"not valid for '{NAME}'" in run.events[-1].message


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("action", "answers", "result"),
    [
        ("restart", {"lb1": True}, "failed"),
        ("stop", {"lb1": True}, "warning"),
        ("reload", {"lb1": True, "": False}, "failed"),
        ("reload", {"lb1": False, "": True}, "warning"),
        ("reload", {"lb2": False, "": True}, "failed"),
        ("reload", {"": False}, "warning"),
        ("reload", {}, "failed"),
        ("start", {"": True}, "failed"),
        ("start", {"lb2": True}, "failed"),
        ("start", {"lb2": False, "": True}, "warning"),
        ("start", {}, "warning"),
    ],
)
async def test_a_defect_is_judged_against_what_clients_get_now(
    tmp_path: Path, certificates: Certificates, action: str, answers: dict[str, bool], result: str
) -> None:
    async with open_site(tmp_path) as (session, _):
        if action == "start":
            await run_action(session, "stop", "lb1")
        certificates.answer_by_address = answers
        assert await read_result(session, action) == result


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("port", "answer", "result"),
    [(8404, True, "passed"), (443, False, "passed"), (443, None, "warning"), (443, True, "failed")],
)
async def test_the_listener_of_another_site_refuses_nothing(
    tmp_path: Path, certificates: Certificates, port: int, answer: bool | None, result: str
) -> None:
    certificates.name_by_listener = {("", 443): NAME, ("192.0.2.7", port): "wiki.corp.test"}
    certificates.answer_by_address["192.0.2.7"] = answer
    async with open_site(tmp_path) as (session, _):
        assert await read_result(session, "reload") == result


@pytest.mark.thorough
async def test_a_defect_stays_while_its_host_does_not_answer(tmp_path: Path, certificates: Certificates) -> None:
    async with open_site(tmp_path) as (session, _):
        for problem, result in (("", "failed"), (describe_timeout(10), "failed"), ("no sudo rule", "warning")):
            certificates.read_problem = problem
            assert await read_result(session, "restart") == result


@pytest.mark.thorough
async def test_a_slow_host_refuses_a_reload_unless_clients_fail(tmp_path: Path, certificates: Certificates) -> None:
    certificates.read_problem = describe_timeout(10)
    async with open_site(tmp_path) as (session, world):
        assert await read_result(session, "reload") == "failed"
        damage(world, "lb1", EXPIRED)
        assert await wait_until(lambda: session.snapshot.availability.requests.is_failing, 120)
        assert await read_result(session, "reload") == "warning"


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("is_reloaded", "answer", "results"), [(True, True, ["failed"]), (True, None, []), (False, True, [])]
)
async def test_a_change_of_a_pool_is_refused_if_it_loads_a_proved_defect(
    tmp_path: Path, certificates: Certificates, is_reloaded: bool, answer: bool | None, results: list[str]
) -> None:
    certificates.answer_by_address["lb1"] = answer
    async with open_site(tmp_path) as (session, world):
        world.balancers["lb1"].supports_only_maint = is_reloaded
        await session.refresh()
        plan = await make_plan(session, "maint", "app2")
        assert [check.result for check in plan.checks if check.name.startswith("certificate")] == results


async def test_the_plan_of_the_holder_advises_the_standby_first(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, _):
        assert "standby first: `reload lb2`" in (await make_plan(session, "reload", "lb1")).notes[0]
        assert (await make_plan(session, "reload", "lb2")).notes == ()


@pytest.mark.parametrize(
    ("holder_s", "standby_s", "is_advised"), [(9000, 30, False), (31, 30, True), (30, 9000, True), (9000, 5000, True)]
)
@pytest.mark.parametrize("keeps_uptime", [True, False], ids=["nginx", "haproxy"])
async def test_a_standby_that_was_just_reloaded_is_not_advised_again(
    tmp_path: Path, holder_s: int, standby_s: int, is_advised: bool, keeps_uptime: bool
) -> None:
    async with open_site(tmp_path) as (session, _):
        snapshot = await session.refresh()
    balancers = []
    for balancer, age_s in zip(snapshot.balancers, (holder_s, standby_s), strict=True):
        facts = replace(balancer.facts, worker_uptime_s=age_s if keeps_uptime else None)
        balancers.append(replace(balancer, uptime_s=86400 if keeps_uptime else age_s, facts=facts))
    plan = reload.make_plan(replace(snapshot, balancers=tuple(balancers)), "lb1", {})
    assert any("standby first" in note for note in plan.notes) is is_advised
