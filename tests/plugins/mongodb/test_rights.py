"""The rights of the configured users, from `connectionStatus`."""

from typing import Any
from unittest.mock import AsyncMock

import pytest
from pymongo.errors import OperationFailure, PyMongoError

from plugins.mongodb.rights import UserGrants, check_monitoring_rights, check_operator_rights, read_grants

pytestmark = pytest.mark.virtual_time(real_waits=True)


def allows(db: str, *actions: str) -> dict[str, Any]:
    return {"resource": {"db": db, "collection": ""}, "actions": list(actions)}


def granted(*privileges: dict[str, Any], database: str = "admin") -> UserGrants:
    return UserGrants(user="operator", database=database, privileges=privileges)


MANAGER = {"resource": {"cluster": True}, "actions": ["replSetStateChange", "replSetConfigure"]}


def test_a_user_with_both_roles_may_change_the_set_and_keep_the_lease() -> None:
    rights = check_operator_rights(
        "operator", granted(MANAGER, allows("watchkeeper", "find", "insert", "update", "remove"))
    )
    assert [right.granted for right in rights] == [True, True]


def test_a_lacking_role_is_told_with_the_command_that_grants_it_where_the_user_is_kept() -> None:
    _, lease = check_operator_rights(
        "", granted(MANAGER, allows("passwork", "find", "insert", "update", "remove"), database="ops")
    )
    assert lease.granted is False
    assert lease.mend == (
        'db.getSiblingDB("ops").grantRolesToUser("operator", [{role: "readWrite", db: "watchkeeper"}])'
    )


def test_a_set_that_asks_for_a_login_and_gets_none_is_told_with_the_mend() -> None:
    right = check_monitoring_rights("", None)
    assert (right.granted, right.mend) == (False, "add username and password to [replica_set]")


def test_without_an_operator_nothing_is_known_and_nothing_failed() -> None:
    assert {right.granted for right in check_operator_rights("", None)} == {None}


def test_who_cannot_be_asked_is_not_taken_for_one_who_may() -> None:
    right = check_monitoring_rights("monitor", OperationFailure("Authentication failed."))
    assert right.granted is False
    assert "Authentication failed." in right.says


async def test_a_member_that_is_too_busy_or_answers_something_else_is_skipped() -> None:
    user = {"authenticatedUsers": [{"user": "ops", "db": "admin"}], "authenticatedUserPrivileges": [MANAGER]}
    answers = {"db1": RuntimeError("the pool timed out"), "db2": {"ok": 1}, "db3": {"authInfo": user}}
    found = await read_grants(AsyncMock(side_effect=answers.values()), list(answers))
    assert isinstance(found, UserGrants)
    assert found.user == "ops"
    assert isinstance(await read_grants(AsyncMock(side_effect=answers["db1"]), ["db1"]), PyMongoError)
