"""The recordings are complete, small and anonymous, and stay valid when the observed values get new fields."""

import json
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest

from console.base.values.reason import Reason, ReasonCode, decode_reason
from console.cluster.snapshot import Health
from console.cluster.views import HealthView, HostView
from tests.outages.cases import FAULTS
from tests.outages.false_alarms import list_periods
from tests.outages.replica_set import PASSWORD
from tests.recorded_faults.anonymity import anonymize, list_private_data
from tests.recorded_faults.recording import (
    FOLDER,
    FORMAT_VERSION,
    Call,
    Recording,
    decode,
    encode,
    list_names,
    read_document,
)

pytestmark = pytest.mark.thorough

MAX_BYTES = 3_000_000


def make_document(view: object) -> str:
    calls = [Call(1.0, "put", {"view": view})]
    return encode(Recording(opened_at=datetime.now(UTC), cluster_file="", calls=calls, attempts={}))


def test_every_fault_and_normal_situation_is_recorded() -> None:
    cases = [*(fault for fault in FAULTS.values() if fault.harmful), *list_periods(minutes=1, starts=1)]
    assert {case.name for case in cases} - set(list_names()) == set()


def test_recordings_and_approved_texts_are_small() -> None:
    files = [*FOLDER.iterdir(), *FOLDER.with_name("approved").iterdir()]
    assert sum(file.stat().st_size for file in files) <= MAX_BYTES


def test_no_recording_has_a_secret_or_describes_its_machine() -> None:
    assert {name: found for name in list_names() if (found := list_private_data(read_document(name)))} == {}


@pytest.mark.parametrize("text", [PASSWORD, "mongodb://app:word@db1", "bob@laptop", "/home/bob/key", "10.1.2.3"])
def test_a_private_text_prevents_a_recording(text: str) -> None:
    document = make_document(HealthView(server="app1", health=Health.DOWN, error=f"cannot use {text}"))
    with pytest.raises(ValueError, match="would contain"):
        anonymize(document, Path("/tmp/site"))


def test_the_values_of_the_machine_are_replaced() -> None:
    document = make_document(HostView(node="db1", health=Health.UP, cpus=3, reason="/tmp/site/db1 is slow"))
    assert list_private_data(document) == ["/tmp/site/db1", "cpus"]
    view = decode(anonymize(document, Path("/tmp/site"))).calls[0].arguments["view"]
    assert (view["cpus"], view["load1"], view["reason"]) == (4, None, "/srv/shop/db1 is slow")


def test_a_later_view_gets_its_defaults_and_the_code_of_its_reason() -> None:
    class LaterView(HealthView, kw_only=True):
        added_field: int = 7

    reason = Reason("it is silent", ReasonCode.NO_ANSWER, fix="start it", separator=": ")
    [call] = decode(make_document(HealthView(server="app1", health=Health.DOWN, reason=reason))).calls
    view = msgspec.convert(call.arguments["view"], LaterView, dec_hook=decode_reason)
    assert (view.added_field, view.reason, view.reason.code) == (7, "it is silent: start it", ReasonCode.NO_ANSWER)


def test_another_format_is_refused() -> None:
    with pytest.raises(ValueError, match="record it again"):
        decode(json.dumps({"format_version": FORMAT_VERSION + 1}))
