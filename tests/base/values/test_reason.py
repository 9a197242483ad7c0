"""The code of a reason decides, whatever its text says, and reaches every place that needs it."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Health, Reason, ReasonCode, classify
from console.change.planning.plan_storage import encode_plan
from console.change.values.plan import Check
from console.cli.common.echo import echo_json
from console.cluster.replication.primary import find_login_refusal
from plugins._shared.http.settings import to_request_error
from plugins.http import make_failed_health_view
from tests.change.memory_session import memory_session
from tests.memory.views import HEALTH_REASONS


@pytest.mark.parametrize(
    ("reason", "refused"),
    [
        (Reason("Anmeldung ungültig", ReasonCode.LOGIN_REFUSED), True),
        (Reason("a proxy refused the user", ReasonCode.CONNECTION_CLOSED), False),
        ("MongoDB requires a login", True),
    ],
)
async def test_the_code_of_a_plugin_reaches_the_snapshot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reason: str, refused: bool
) -> None:
    monkeypatch.setitem(HEALTH_REASONS, Health.DOWN, reason)
    async with memory_session(tmp_path) as (session, world):
        world.kill("db3")
        assert find_login_refusal((await session.refresh()).replica_set) == (reason if refused else None)


def test_the_code_survives_an_exception_and_the_masking_of_secrets() -> None:
    view = make_failed_health_view("app1", to_request_error(ConnectionRefusedError(), "app1"), hide=["refused"])
    assert (view.reason, classify(view.reason).code) == ("connection ***", ReasonCode.CONNECTION_REFUSED)


async def test_it_is_printed_and_stored_as_plain_text(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    reason = Reason("read-only", fix="allow changes")
    echo_json({"reason": reason})
    assert json.loads(capsys.readouterr().out) == {"reason": "read-only; allow changes"}
    async with memory_session(tmp_path) as (session, _):
        plan = replace(
            session.make_plan("drain", "app2"),
            checks=(Check(name="lease", ok=False, actual=reason, expected=""),),
        )
    assert encode_plan(plan)["checks"][0]["value"] == "read-only; allow changes"
