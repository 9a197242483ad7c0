"""No value of a query is shown, and no internal operation is listed."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from plugins.mongodb.maintenance.current_op import is_internal, parse_operation
from plugins.mongodb.masking import NESTING_OPERATORS, QUERY_FIELDS, format_query, mask_log_line
from tests.plugins.mongodb.test_log import FAILED, SLOW

ENTRY = {"opid": 7, "connectionId": 3, "client": "10.0.1.1:5", "ns": "vault.items", "command": {"find": "items"}}
KEYS = st.sampled_from([*sorted(NESTING_OPERATORS), *QUERY_FIELDS, "$in", "$truncated", "comment", "login"])
VALUES = st.recursive(
    st.sampled_from(["hunter2", "$hunter2", 424242]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=3),
    max_leaves=8,
)


@given(st.dictionaries(KEYS, VALUES, max_size=3))
def test_no_value_remains(command: dict[str, Any]) -> None:
    line = json.dumps({"attr": {"command": command, "errMsg": "duplicate key: hunter2"}})
    shown = format_query(command) + mask_log_line(line) + mask_log_line(line[:-1])
    assert "hunter2" not in shown
    assert "424242" not in shown


@pytest.mark.parametrize(
    ("query", "shown"),
    [
        ({"$or": [{"a": 1}, {"b.c": {"$not": {"$gt": 2}}}]}, "{$or: [{a: ?}, {b.c: {$not: {$gt: ?}}}]}"),
        ({"a": {"hunter2": 1}, "b": {"$eq": {"hunter2": 1}}}, "{a: ?, b: {$eq: ?}}"),
        ({"keys.ann@example.org": 1}, "{?: ?}"),
    ],
)
def test_only_names_and_operators_are_shown(query: dict[str, Any], shown: str) -> None:
    assert format_query({"find": "items", "filter": query}) == f"filter: {shown}"


def test_the_log_keeps_everything_else() -> None:
    record = json.loads(SLOW)
    record["attr"]["command"] = {"find": "pages", "filter": {"title": "?"}}
    assert json.loads(mask_log_line(SLOW)) == record
    assert mask_log_line(FAILED) == FAILED


@pytest.mark.parametrize(
    "fields",
    [
        {"client": ""},
        {"effectiveUsers": [{"user": "__system", "db": "local"}]},
        {"clientMetadata": {"driver": {"name": "NetworkInterfaceTL-ReplNetwork"}}},
        {"clientMetadata": {"driver": {"name": "MongoDB Internal Client"}}},
        {"ns": "watchkeeper.lease"},
    ],
)
def test_internal_operations_are_recognized(fields: dict[str, Any]) -> None:
    assert (is_internal(ENTRY), is_internal(ENTRY | fields)) == (False, True)


@pytest.mark.parametrize(
    ("command", "may_write", "is_protected"),
    [
        ({"$truncated": '{ find: "items", filter: { a: "hunter2'}, False, False),
        ({"$truncated": '{ aggregate: "items", pipeline: [ "hunter2'}, True, False),
        ({"aggregate": "items", "pipeline": [{"$match": {}}]}, False, False),
        ({"aggregate": "items", "pipeline": [{"$out": "hunter2"}]}, True, False),
        ({"createIndexes": "items"}, True, True),
        ({"replSetReconfig": {}}, True, True),
    ],
)
def test_commands_are_classified(command: dict[str, Any], may_write: bool, is_protected: bool) -> None:
    operation = parse_operation(ENTRY | {"command": command}, "process")
    assert (operation.may_write, bool(operation.kill_refusal_reason)) == (may_write, is_protected)
    assert "hunter2" not in repr(operation)


def test_a_number_that_is_used_again_gets_another_id() -> None:
    origins = ((ENTRY, "first"), (ENTRY, "restarted"), (ENTRY | {"connectionId": 4}, "first"))
    assert len({parse_operation(*origin).id for origin in origins}) == 3


@pytest.mark.parametrize("attribute", ["error", "reason"])
def test_a_duplicate_key_is_masked_in_a_record_without_a_query(attribute: str) -> None:
    error = 'DuplicateKey{ keyValue: { login: "hunter2" } }: E11000 index: login_1 dup key: { login: "hunter2" }'
    line = json.dumps({"msg": "Index build: failed", "attr": {attribute: error}})
    assert json.loads(mask_log_line(line))["attr"] == {attribute: "?"}
    assert "hunter2" not in mask_log_line(line[:-3])
