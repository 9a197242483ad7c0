"""The roles and users that each use needs, as commands for mongosh: exactly the privileges of the commands sent."""

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from console.api import Immutable, Permission, Use

from .client import EXTERNAL, Login, Options
from .errors import grant_command
from .lease import DATABASE

WHERE = "mongosh, connected to the Primary as an administrator"
NO_ACCESS_CONTROL = (
    "This replica set has no access control: anyone who can connect can change everything, and no user is needed yet. "
    "Before you turn access control on, create these users, those of your applications, and an administrator with the "
    "role root. `watchkeeper check` explains the next steps."
)
NO_ANSWER = "No member answered. If the replica set has no access control, no user is needed yet."
ACCESS_CONTROL = {True: "", False: NO_ACCESS_CONTROL, None: NO_ANSWER}
ADMIN = 'db.getSiblingDB("admin")'
MONITOR, OPERATOR = "watchkeeper", "watchkeeper-operator"
"""The names for users that the cluster file does not have yet."""


class Privilege(Immutable):
    """Actions on one resource."""

    resource: Mapping[str, str | bool]
    actions: Sequence[str]

    def __str__(self) -> str:
        pairs = ", ".join(f"{name}: {json.dumps(value)}" for name, value in self.resource.items())
        return f"{{ resource: {{ {pairs} }}, actions: {json.dumps(self.actions)} }}"


def _cluster(*actions: str) -> Privilege:
    return Privilege({"cluster": True}, actions)


def _on(database: str, collection: str, *actions: str) -> Privilege:
    return Privilege({"db": database, "collection": collection}, actions)


READS = (
    _cluster(
        *("replSetGetStatus", "replSetGetConfig", "serverStatus"),
        *("getParameter", "getDefaultRWConcern", "listDatabases", "inprog", "getLog"),
    ),
    _on("", "", "dbStats"),
    _on("config", "", "dbStats"),
    _on("local", "oplog.rs", "find", "collStats"),
    _on("local", "system.replset", "find"),
)
"""The monitoring user."""
STEPS_DOWN = ("replSetGetStatus", "replSetGetConfig", "replSetStateChange", "appendOplogNote")
SHARED = (
    _on(DATABASE, "lease", "find", "insert", "update"),
    *(_on(DATABASE, name, "find", "insert", "update", "remove") for name in ("holds", "bars", "approvals")),
)
"""The collections that all consoles share: the lease, servers out of service, frozen members, and approvals."""


class Role(Immutable):
    """A role in the database `admin`."""

    name: str
    privileges: Sequence[Privilege]

    def __str__(self) -> str:
        """The commands that create it, or correct the privileges of an existing one."""
        privileges = "".join(f"    {privilege},\n" for privilege in self.privileges)
        return (
            f'{ADMIN}.getRole("{self.name}") || '
            f'{ADMIN}.createRole({{ role: "{self.name}", privileges: [], roles: [] }})\n'
            f'{ADMIN}.updateRole("{self.name}", {{\n  privileges: [\n{privileges}  ],\n  roles: []\n}})'
        )


READ_ONLY = Role("watchkeeperReadOnly", READS)
CHANGES = {
    Use.OPERATOR: Role("watchkeeperOperator", (_cluster(*STEPS_DOWN), *SHARED)),
    Use.ADMINISTRATOR: Role("watchkeeperAdministrator", (_cluster(*STEPS_DOWN, "replSetConfigure"), *SHARED)),
}
"""The roles of the user in `[replica_set.operator]`."""


class User(Immutable):
    """A user, and where it is stored."""

    name: str
    database: str
    with_password: bool = True

    @classmethod
    def of(cls, login: Login | None, options: Options, default: str) -> "User":
        """The user of a login in the cluster file; `default` if there is none."""
        if login is None or not login.exists(options):
            return cls(default, str(options.get("authsource", "admin")))
        given = login.applied(options)
        name = login.username or _subject(str(given.get("tlscertificatekeyfile", ""))) or default
        return cls(name, login.database(options), given.get("authmechanism") not in EXTERNAL)

    def granted(self, roles: Sequence[Role]) -> str:
        """The commands that create it if it does not exist, and grant it these roles."""
        names = ", ".join(f'{{ role: "{role.name}", db: "admin" }}' for role in roles)
        database, name = f"db.getSiblingDB({json.dumps(self.database)})", json.dumps(self.name, ensure_ascii=False)
        password = "pwd: passwordPrompt(), " if self.with_password else ""
        return (
            f"{database}.getUser({name}) || {database}.createUser({{ user: {name}, {password}roles: [] }})\n"
            f"{database}.grantRolesToUser({name}, [{names}])"
        )


def permissions(
    use: Use, monitor: Login, operator: Login | None, options: Options, access_control: bool | None
) -> Permission:
    """The roles and users for this use."""
    users: dict[User, list[Role]] = {User.of(monitor, options, MONITOR): [READ_ONLY]}
    if use in CHANGES:
        users.setdefault(User.of(operator, options, OPERATOR), []).append(CHANGES[use])
    roles = [role for those in users.values() for role in those]
    text = "\n".join([*map(str, roles), *(user.granted(those) for user, those in users.items())])
    notes = [ACCESS_CONTROL[access_control], *_missing(use, monitor, operator, options)]
    return Permission(where=WHERE, text=text, note=" ".join(note for note in notes if note), comment="//")


def monitoring_grant(login: Login, options: Options) -> str:
    """One command that allows every measurement, whichever roles the monitoring user has."""
    user = User.of(login, options, MONITOR)
    return grant_command(user.name, user.database, "clusterMonitor", "admin")


def writing_grant(login: Login | None, options: Options) -> str:
    """One command that lets the operator's user write to the console's database."""
    user = User.of(login, options, OPERATOR)
    return grant_command(user.name, user.database, "readWrite", DATABASE)


def copying(login: Login, options: Options, database: str, collection: str) -> Permission:
    """The role and user for a copy of the journal."""
    role = Role("watchkeeperJournal", (_on(database, collection, "find", "insert"),))
    text = f"{role}\n{User.of(login, options, MONITOR).granted([role])}"
    where = "mongosh, connected to the deployment of the journal copy as an administrator"
    return Permission(where=where, text=text, comment="//")


def _missing(use: Use, monitor: Login, operator: Login | None, options: Options) -> Iterator[str]:
    """The tables of the cluster file that have no user yet."""
    if not monitor.exists(options):
        yield f"Then add username = {json.dumps(MONITOR)} and its password to [replica_set]."
    if use in CHANGES and operator is None:
        yield f"Then add username = {json.dumps(OPERATOR)} and its password to [replica_set.operator]."


def _subject(certificate_file: str) -> str:
    """The subject of a certificate as MongoDB writes it; empty without a certificate."""
    from cryptography import x509  # here, because only users with certificates need it
    from cryptography.x509.oid import NameOID

    if not certificate_file:
        return ""
    names = {NameOID.EMAIL_ADDRESS: "emailAddress", NameOID.SERIAL_NUMBER: "serialNumber"}
    return x509.load_pem_x509_certificate(Path(certificate_file).read_bytes()).subject.rfc4514_string(names)
