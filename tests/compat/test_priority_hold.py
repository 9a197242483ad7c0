"""A priority hold that version 0.4.0 has stored in the replica set still counts."""

from bson import json_util
from msgspec.structs import replace

from console.change.planning.registry import find_action
from plugins.mongodb.lease_documents import parse_lease_view
from tests.cluster.pictures import calm, with_member
from tests.compat.conftest import RELEASED


def test_unfreeze_restores_the_stored_priority() -> None:
    text = (RELEASED / "0.4.0" / "priority-hold.json").read_text()
    document = json_util.loads(text, json_options=json_util.JSONOptions(tz_aware=True))
    holds = parse_lease_view([{"of": "bars", "document": document}], "").priority_holds
    snapshot = replace(with_member(calm(), "db1", address="db1:27017"), priority_holds=holds)
    [step] = find_action("unfreeze").make_plan(snapshot, "db1", {}).steps
    assert step.proof.description == "db1 has priority 10"
