"""renew-site-certificate: it finds where TLS ends, and no client gets a wrong certificate."""

from pathlib import Path

import pytest

from console.change.runbook.certificates import check_new_files
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import Answer, StageQuestion, StageTask
from console.cluster.snapshot.questions import CertificateFilesQuestion
from tests.change.runbook.operator import Says, followed
from tests.change.runbook.regular_work import (
    RENEWAL,
    Tls,
    do_manual_work,
    equip_plugins,
    find_edition,
    install,
    list_ready_servers,
    open_site,
    roll_back,
    start_runbook,
)
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


def list_served_editions() -> set[str]:
    return {find_edition(world(CLUSTER), name, loaded=True) for name in ("lb1", "lb2", *list_ready_servers())}


def skip_checks(question: StageQuestion) -> Answer:
    return Answer(choice="skip" if question.task.stage.check else "stop", reason="in a hurry")


@pytest.mark.parametrize(("role", "order"), [("balancer", ["lb2", "lb1"]), ("app", ["app1", "app2", "app3"])])
async def test_it_renews_where_tls_ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: str, order: list[str]
) -> None:
    equip_plugins(monkeypatch, tmp_path, role)
    async with open_site(tmp_path) as session:
        runbook = load_runbook(RENEWAL, NO_CONFIG)
        stages = await session.read_and_dry_run(runbook, runbook.default_values)
        assert [stage.message for stage in stages if stage.status == "refused"] == []
        assert {stage.plan.target for stage in stages if stage.plan} == set(order)
        run, events = await followed(await start_runbook(session, Says(do_manual_work), RENEWAL))
    assert run.progress.outcome == "done", events[-1].message
    assert [line.partition(":")[0] for line in world(CLUSTER).command_log if "install" in line] == order
    assert {find_edition(world(CLUSTER), name, loaded=True) for name in order} == {"new"}
    assert len(list_ready_servers()) == 3


async def test_each_manual_stage_names_the_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    details = []

    class Reader(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            details.extend(question.target_details)
            return await super().answer(question)

    equip_plugins(monkeypatch, tmp_path)
    async with open_site(tmp_path) as session:
        await followed(await start_runbook(session, Reader(do_manual_work), RENEWAL))
    assert details == ["lb2 loads /etc/site.pem", "lb1 loads /etc/site.pem"]


@pytest.mark.parametrize("role", ["balancer", "app"])
async def test_forgotten_files_are_no_renewal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: str) -> None:
    equip_plugins(monkeypatch, tmp_path, role)
    async with open_site(tmp_path) as session:
        _, events = await followed(await start_runbook(session, Says(), RENEWAL))
    assert ": unchanged: " in events[-1].message


@pytest.mark.parametrize("role", ["balancer", "app"])
@pytest.mark.parametrize("way", ["stop", "skip", "unwind"])
async def test_a_wrong_certificate_reaches_no_client(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: str, way: str
) -> None:
    def install_wrong(task: StageTask) -> bool:
        if task.stage.manual:
            install(task.target, "wrong")
        return True

    def leave_check(question: StageQuestion) -> Answer:
        return Answer(choice=way if question.task.stage.check else "stop", reason="in a hurry")

    equip_plugins(monkeypatch, tmp_path, role)
    operator = Says(install_wrong, leave_check)
    served = set()
    async with open_site(tmp_path) as session:
        await followed(
            await start_runbook(session, operator, RENEWAL), lambda *_: served.update(list_served_editions())
        )
    assert served == {"old"}
    assert find_edition(world(CLUSTER), "app1", loaded=True) == "old"
    assert "Hostname mismatch" in operator.problems[-1].message


@pytest.mark.parametrize("way", ["stop", "skip"])
async def test_a_server_with_unreadable_files_needs_a_skip_and_a_good_connection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, way: str
) -> None:
    equip_plugins(monkeypatch, tmp_path, "app")
    Tls.certificates["unreadable"] = Tls.certificates["wrong"]
    async with open_site(tmp_path) as session:
        install("app1", "unreadable")
        operator = Says(solved=skip_checks) if way == "skip" else Says()
        await followed(await start_runbook(session, operator, RENEWAL))
    assert ("reject" if way == "skip" else "cannot read /etc/site.pem") in operator.problems[-1].message
    assert list_served_editions() == {"old"}


@pytest.mark.parametrize("role", ["balancer", "app"])
async def test_a_key_that_cannot_be_compared_is_a_warning(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: str
) -> None:
    equip_plugins(monkeypatch, tmp_path, role)
    Tls.key_problem = "`openssl` is not installed"
    async with open_site(tmp_path) as session:
        run, events = await followed(await start_runbook(session, Says(do_manual_work), RENEWAL))
    assert run.progress.outcome == "done", events[-1].message
    checks = [event.check for event in events if event.check and event.check.name.startswith("certificate files")]
    assert {(check.result, check.actual.partition(";")[0]) for check in checks} == {
        ("warning", "not checked: the key, because `openssl` is not installed")
    }


async def test_without_the_old_certificate_none_is_proved_to_be_new(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    equip_plugins(monkeypatch, tmp_path)
    async with open_site(tmp_path) as session:
        await session.refresh()
        await session.poller.inspect(CertificateFilesQuestion("lb1"))
        check = check_new_files(session.snapshot, "lb1", old_fingerprint="")
    assert (check.result, check.actual.partition(",")[0]) == ("warning", "not checked: whether it is new")


@pytest.mark.parametrize("role", ["balancer", "app"])
async def test_files_that_the_program_rejects_are_not_to_be_skipped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: str
) -> None:
    def install_rejected(task: StageTask) -> bool:
        install(task.target, "rejected")
        return True

    equip_plugins(monkeypatch, tmp_path, role)
    operator = Says(install_rejected)
    async with open_site(tmp_path) as session:
        await followed(await start_runbook(session, operator, RENEWAL))
    assert operator.problems[-1].message.endswith(
        ": the key does not fit the certificate (expected: new, and accepted by clients; correct the files on its host)"
    )


async def test_it_is_not_done_while_its_targets_are_unknown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    equip_plugins(monkeypatch, tmp_path)
    install("lb2", "unreadable")
    async with open_site(tmp_path) as session:
        run, events = await followed(await start_runbook(session, Says(solved=skip_checks), RENEWAL))
    assert run.progress.outcome == "stopped"
    assert "cannot read /etc/site.pem" in events[-1].message


@pytest.mark.thorough
async def test_the_rollback_of_a_renewal_does_not_speak_of_a_restore(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    equip_plugins(monkeypatch, tmp_path, "app")
    for balancer in world(CLUSTER).balancers.values():
        balancer.supports_only_maint = True
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await followed(await start_runbook(session, Says(lambda task: not task.stage.manual), RENEWAL))
        await roll_back(session, run, operator)
    assert not any("A restore would lose" in text for text in operator.asked), operator.asked
