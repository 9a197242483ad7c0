"""The rights of the configured users in a replica set, read from `connectionStatus` without trying anything."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from pymongo.errors import PyMongoError

from console.api import MALFORMED, Immutable, Right

from .configuration import Document
from .errors import DRIVER_ERRORS, format_grant_command, get_error_message
from .lease import DATABASE

STEP_DOWN_PRIVILEGE = "replSetStateChange"
"""The privilege to step down the Primary and to freeze members."""
RECONFIGURE_PRIVILEGE = "replSetConfigure"
"""The privilege to change the configuration: members, votes and priorities."""
MONITOR_PRIVILEGES = frozenset({"replSetGetStatus", "serverStatus"})
"""Privileges of clusterMonitor that monitoring needs."""
LEASE_PRIVILEGES = frozenset({"find", "insert", "update", "remove"})
LOGIN_REQUIRED_MESSAGE = "MongoDB requires a login, and [replica_set] has no username"
NO_OPERATOR_USER_MESSAGE = "no [replica_set.operator] in the cluster file: the replica set is read-only"


class UserGrants(Immutable, kw_only=True):
    """An authenticated user and its privileges, as the replica set reports them."""

    user: str
    database: str
    privileges: Sequence[Mapping[str, Any]]


async def read_grants(
    send: Callable[[str, Document], Awaitable[Document]], addresses: Sequence[str]
) -> UserGrants | PyMongoError:
    """The authenticated user that `send` uses, read from the first member that answers; otherwise the last error."""
    problem = PyMongoError("no member answered")
    for address in addresses:
        try:
            status = await send(address, {"connectionStatus": 1, "showPrivileges": True})
            info = status["authInfo"]
            user: Mapping[str, Any] = next(iter(info["authenticatedUsers"]), {})
            return UserGrants(
                user=str(user.get("user", "")),
                database=str(user.get("db", "admin")),
                privileges=info.get("authenticatedUserPrivileges", ()),
            )
        except PyMongoError as error:
            problem = error
        except (*DRIVER_ERRORS, *MALFORMED) as error:
            problem = PyMongoError(f"{type(error).__name__}: {error}")
    return problem


class AllowedChanges(Immutable):
    """The changes that the operator's user may make."""

    may_step_down: bool
    """Whether it may step down the Primary, and freeze members."""
    may_reconfigure: bool


def get_allowed_changes(grants: UserGrants) -> AllowedChanges:
    actions = _list_actions(grants)
    return AllowedChanges(STEP_DOWN_PRIVILEGE in actions, RECONFIGURE_PRIVILEGE in actions)


def list_rights_without_auth() -> tuple[Right, ...]:
    """The rights in a replica set without access control."""
    message = "the set has no access control: no user is needed"
    return tuple(Right(what=name, granted=True, says=message) for name in ("monitoring", "changes", "lease use"))


def check_monitoring_rights(user: str, grants: UserGrants | PyMongoError | None) -> Right:
    """The right of the monitoring user; `grants=None` if none is configured."""
    if grants is None:
        fix = "add username and password to [replica_set]"
        return Right(what="monitoring", granted=False, says=LOGIN_REQUIRED_MESSAGE, mend=fix)
    return _check_right("monitoring", user, grants, _may_monitor, "clusterMonitor", "admin")


def check_operator_rights(user: str, grants: UserGrants | PyMongoError | None) -> tuple[Right, ...]:
    """The rights of the operator's user; `grants=None` if none is configured."""
    if grants is None:
        return tuple(Right(what=name, granted=None, says=NO_OPERATOR_USER_MESSAGE) for name in ("changes", "lease use"))
    lease = _check_right("lease use", user, grants, _may_keep_lease, "readWrite", DATABASE)
    return _check_change_right(user, grants), lease


def _check_change_right(user: str, grants: UserGrants | PyMongoError) -> Right:
    only_step_down = AllowedChanges(may_step_down=True, may_reconfigure=False)
    if isinstance(grants, UserGrants) and get_allowed_changes(grants) == only_step_down:
        message = f"user '{grants.user}' may step down the Primary, but not change the configuration"
        return Right(what="changes", granted=True, says=message)
    return _check_right("changes", user, grants, _may_manage, "clusterManager", "admin")


def _check_right(
    name: str,
    user: str,
    grants: UserGrants | PyMongoError,
    is_granted: Callable[[UserGrants], bool],
    role: str,
    database: str,
) -> Right:
    if isinstance(grants, PyMongoError):
        message = f"the rights of user '{user}' are unknown: {get_error_message(grants)}"
        return Right(what=name, granted=False, says=message, mend="see the checks of the members")
    if is_granted(grants):
        return Right(what=name, granted=True, says=f"user '{grants.user}' has the privileges of {role} on {database}")
    fix = format_grant_command(grants.user, grants.database, role, database)
    return Right(what=name, granted=False, says=f"user '{grants.user}' lacks the role {role} on {database}", mend=fix)


def _may_manage(grants: UserGrants) -> bool:
    return get_allowed_changes(grants) == AllowedChanges(may_step_down=True, may_reconfigure=True)


def _may_monitor(grants: UserGrants) -> bool:
    return _list_actions(grants) >= MONITOR_PRIVILEGES


def _may_keep_lease(grants: UserGrants) -> bool:
    """Whether the user may write the lease, through privileges on its database or on all databases."""
    relevant = [privilege for privilege in grants.privileges if privilege["resource"].get("db") in (DATABASE, "")]
    return {action for privilege in relevant for action in privilege["actions"]} >= LEASE_PRIVILEGES


def _list_actions(grants: UserGrants) -> set[str]:
    """The allowed actions on all resources together: those checked here concern the whole replica set."""
    return {action for privilege in grants.privileges for action in privilege["actions"]}
