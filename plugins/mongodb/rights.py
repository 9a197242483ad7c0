"""The rights of the configured users in a replica set, read from `connectionStatus` without trying anything."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from pymongo.errors import PyMongoError

from console.api import MALFORMED, Immutable, Right

from .client import Client
from .errors import CALL_ERRORS, error_message, grant_command
from .lease import DATABASE

STEPS_DOWN = "replSetStateChange"
"""The privilege to step down the Primary and to freeze members."""
CONFIGURES = "replSetConfigure"
"""The privilege to change the configuration: members, votes and priorities."""
WATCHES = frozenset({"replSetGetStatus", "serverStatus"})
"""Privileges of clusterMonitor that monitoring needs."""
KEEPS = frozenset({"find", "insert", "update", "remove"})
"""Privileges that the lease needs in its database."""
NO_LOGIN = "MongoDB requires a login, and [replica_set] has no username"
NO_OPERATOR = "no [replica_set.operator] in the cluster file: the replica set is read-only"


class Granted(Immutable, kw_only=True):
    """An authenticated user and its privileges, as the replica set reports them."""

    user: str
    database: str
    privileges: Sequence[Mapping[str, Any]]


async def first_answer(opened: Callable[[str], Client], addresses: Sequence[str]) -> Granted | PyMongoError:
    """The authenticated user of these clients, read from the first member that answers; otherwise the last error."""
    problem = PyMongoError("no member answered")
    for address in addresses:
        client = opened(address)
        try:
            status = await client.admin.command("connectionStatus", showPrivileges=True)
            info = status["authInfo"]
            user: Mapping[str, Any] = next(iter(info["authenticatedUsers"]), {})
            return Granted(
                user=str(user.get("user", "")),
                database=str(user.get("db", "admin")),
                privileges=info.get("authenticatedUserPrivileges", ()),
            )
        except PyMongoError as error:
            problem = error
        except (*CALL_ERRORS, *MALFORMED) as error:
            problem = PyMongoError(f"{type(error).__name__}: {error}")
        finally:
            await client.close()
    return problem


class Allowed(Immutable):
    """The changes that the operator's user may make."""

    changes: bool
    """Step down the Primary, and freeze members."""
    configures: bool
    """Change the configuration."""


def allowed(granted: Granted) -> Allowed:
    """The changes that these privileges allow."""
    actions = _actions(granted)
    return Allowed(STEPS_DOWN in actions, CONFIGURES in actions)


def without_access_control() -> tuple[Right, ...]:
    """The rights in a replica set without access control."""
    says = "the set has no access control: no user is needed"
    return tuple(Right(what=what, granted=True, says=says) for what in ("monitoring", "changes", "lease use"))


def watching(user: str, granted: Granted | PyMongoError | None) -> Right:
    """The right of the monitoring user; `granted=None` if none is configured."""
    if granted is None:
        return Right(what="monitoring", granted=False, says=NO_LOGIN, mend="add username and password to [replica_set]")
    return _right("monitoring", user, granted, _may_watch, "clusterMonitor", "admin")


def changing(user: str, granted: Granted | PyMongoError | None) -> tuple[Right, Right]:
    """The rights of the operator's user; `granted=None` if none is configured."""
    if granted is None:
        return (
            Right(what="changes", granted=None, says=NO_OPERATOR),
            Right(what="lease use", granted=None, says=NO_OPERATOR),
        )
    return (
        _may_change(user, granted),
        _right("lease use", user, granted, _may_keep_lease, "readWrite", DATABASE),
    )


def _may_change(user: str, granted: Granted | PyMongoError) -> Right:
    if isinstance(granted, Granted) and allowed(granted) == Allowed(changes=True, configures=False):
        says = f"user '{granted.user}' may step down the Primary, but not change the configuration"
        return Right(what="changes", granted=True, says=says)
    return _right("changes", user, granted, _may_manage, "clusterManager", "admin")


def _right(
    what: str,
    user: str,
    granted: Granted | PyMongoError,
    holds: Callable[[Granted], bool],
    role: str,
    database: str,
) -> Right:
    if isinstance(granted, PyMongoError):
        says = f"the rights of user '{user}' are unknown: {error_message(granted)}"
        return Right(what=what, granted=False, says=says, mend="see the checks of the members")
    if holds(granted):
        return Right(what=what, granted=True, says=f"user '{granted.user}' has the privileges of {role} on {database}")
    return Right(
        what=what,
        granted=False,
        says=f"user '{granted.user}' lacks the role {role} on {database}",
        mend=grant_command(granted.user, granted.database, role, database),
    )


def _may_manage(granted: Granted) -> bool:
    return allowed(granted) == Allowed(changes=True, configures=True)


def _may_watch(granted: Granted) -> bool:
    return _actions(granted) >= WATCHES


def _may_keep_lease(granted: Granted) -> bool:
    """Whether the user may write the lease, through privileges on its database or on all databases."""
    mine = [privilege for privilege in granted.privileges if privilege["resource"].get("db") in (DATABASE, "")]
    return {action for privilege in mine for action in privilege["actions"]} >= KEEPS


def _actions(granted: Granted) -> set[str]:
    """The allowed actions on all resources together: those checked here concern the whole replica set."""
    return {action for privilege in granted.privileges for action in privilege["actions"]}
