import json

import pytest
from msgspec.structs import replace

from console.cluster.incidents.incident import Cause, Incident, Interruption
from console.recording.notifications import IncidentNotifier, make_receiver
from tests.plugins.support.http_server import answer, serving
from tests.recording.consoles import make_file
from tests.recording.series import get_time

OPEN = Incident(id="one", cause=Cause(code="member-down", text="db1 failed"), started_at=get_time(0))
WRITES = Interruption(service="writes", started_at=get_time(0), ended_at=get_time(2))
ENDED = replace(OPEN, ended_at=get_time(9), interruptions=(WRITES,))


@pytest.mark.parametrize(
    ("former", "incident", "phases"),
    [
        (None, OPEN, ["started"]),
        (OPEN, OPEN, []),
        (OPEN, ENDED, ["ended"]),
        (ENDED, ENDED, []),
        (None, ENDED, ["started", "ended"]),
        (None, replace(ENDED, is_reconstructed=True), []),
        (None, replace(ENDED, kind="event"), []),
    ],
)
def test_only_the_start_and_the_end_are_reported(
    former: Incident | None, incident: Incident, phases: list[str]
) -> None:
    log: list[str] = []
    IncidentNotifier("shop", None, log.append).report(former, incident)
    assert [line.split()[1] for line in log] == phases


@pytest.mark.virtual_time(real_waits=True)
async def test_a_refused_event_is_repeated_before_the_next_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK_TOKEN", "token-of-the-hook")
    requests, log, statuses = [], [], iter(["503 Busy", "409 Conflict", "200 OK"])
    async with serving(lambda *streams: answer(b"", next(statuses), seen=requests)(*streams)) as port:
        file = make_file(f'webhook = {{ url = "http://127.0.0.1:{port}/", token = {{ env = "HOOK_TOKEN" }} }}')
        notifier = IncidentNotifier("shop", make_receiver(file), log.append)
        notifier.report(None, OPEN)
        notifier.report(OPEN, ENDED)
        await notifier.aclose()
    events = [json.loads(body) for body in requests[1::2]]
    assert [event["id"] for event in events] == ["one:started", "one:started", "one:ended"]
    assert events[2]["data"]["interruptions"][0]["duration_s"] == 10
    assert b"Bearer token-of-the-hook" in requests[0]
    assert log[2:] == ["webhook: 127.0.0.1 returned HTTP 503; trying again in 1 s"]
