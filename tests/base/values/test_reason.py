"""The code of a reason decides, whatever its text says, and reaches every place that needs it."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import NO_REASON, Health, HealthView, Reason, ReasonCode, classify
from console.base.values.reason import decode_reason, to_stored_text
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


def test_a_plain_text_gets_its_code_when_a_value_is_made_or_copied() -> None:
    view = HealthView(server="app1", health=Health.DOWN, reason="Connection refused")
    assert view.reason.code is ReasonCode.CONNECTION_REFUSED
    assert replace(view, reason="No route to host").reason.code is ReasonCode.NO_ANSWER
    assert replace(view, reason="").reason.code is ReasonCode.OTHER


def test_a_stored_reason_keeps_its_code_and_an_older_text_gets_one() -> None:
    reason = Reason("connection refused by the proxy", ReasonCode.HTTP_DENIED, fix="log in", separator=": ")
    opened = decode_reason(Reason, to_stored_text(reason))
    assert (opened, opened.code, opened.fix) == (reason, ReasonCode.HTTP_DENIED, "log in")
    assert decode_reason(Reason, "not read yet").code is ReasonCode.NOT_READ
    assert to_stored_text(NO_REASON) == ""
    with pytest.raises(TypeError, match="expected a text"):
        decode_reason(Reason, 7)
