"""The roles and users that each use needs, as commands for mongosh: exactly the privileges of the commands sent."""

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

lazy from cryptography import x509
lazy from cryptography.x509.oid import NameOID

from console.api import Immutable, Permission, ScriptFile, Use

from .client import EXTERNAL_MECHANISMS, ClientOptions, Login
from .errors import format_grant_command
from .lease import DATABASE

WHERE_TO_RUN_HINT = "mongosh, connected to the Primary as an administrator"
NO_ACCESS_CONTROL_NOTE = (
    "This replica set has no access control: anyone who can connect can change everything, and no user is needed yet. "
    "Before you turn access control on, create these users, those of your applications, and an administrator with the "
    "role root. `watchkeeper check` explains the next steps."
)
NO_ANSWER_NOTE = "No member answered. If the replica set has no access control, no user is needed yet."
LOGIN_REFUSED_NOTE = "The login was refused, as expected before this step."
ACCESS_CONTROL_NOTES = {True: "", False: NO_ACCESS_CONTROL_NOTE, None: NO_ANSWER_NOTE}
ADMIN_DB_EXPR = 'db.getSiblingDB("admin")'
MONITOR_USER = "watchkeeper"
OPERATOR_USER = "watchkeeper-operator"
"""The names for users that the cluster file does not have yet."""
SCRIPT_COMMAND = "mongosh URI_OF_THE_PRIMARY --username ADMINISTRATOR --file"
SCRIPT_TEMPLATE = """\
// Watchkeeper: roles and users for {purpose}.
//
//   {command} {name}
//
// It checks everything, asks for the passwords of new users, and then installs. A second run changes nothing.
// Begin the command with WATCHKEEPER_MODE=check to only check, or with WATCHKEEPER_MODE=remove to remove them.

// ======== What is granted ========

const ROLES = {{
{roles}
}};
const USERS = [
{users}
];

{functions}"""


class Privilege(Immutable):
    """Actions on one resource."""

    resource: Mapping[str, str | bool]
    actions: Sequence[str]

    def __str__(self) -> str:
        pairs = ", ".join(f"{name}: {json.dumps(value)}" for name, value in self.resource.items())
        return f"{{ resource: {{ {pairs} }}, actions: {json.dumps(self.actions)} }}"


def _allow_cluster(*actions: str) -> Privilege:
    return Privilege({"cluster": True}, actions)


def _allow(database: str, collection: str, *actions: str) -> Privilege:
    return Privilege({"db": database, "collection": collection}, actions)


MONITOR_PRIVILEGES = (
    _allow_cluster(
        *("replSetGetStatus", "replSetGetConfig", "serverStatus"),
        *("getParameter", "getDefaultRWConcern", "listDatabases", "inprog", "getLog", "getCmdLineOpts"),
    ),
    _allow("", "", "dbStats"),
    _allow("config", "", "dbStats"),
    _allow("local", "oplog.rs", "find", "collStats"),
    _allow("local", "system.replset", "find"),
    *(_allow(DATABASE, name, "find") for name in ("lease", "holds", "bars", "approvals")),
)
STEP_DOWN_ACTIONS = (
    "replSetGetStatus",
    "replSetGetConfig",
    "replSetStateChange",
    "appendOplogNote",
    "replSetConfigure",
)
"""The actions that a step-down needs. It also lowers the old Primary's priority, if that would bring it back."""
ADMINISTRATOR_ACTIONS = (
    "replSetResizeOplog",
    "rotateCertificates",
    "setFeatureCompatibilityVersion",
    "setParameter",
    "killop",
    "unlock",
)
LEASE_PRIVILEGES = (
    _allow(DATABASE, "lease", "find", "insert", "update"),
    *(_allow(DATABASE, name, "find", "insert", "update", "remove") for name in ("holds", "bars", "approvals")),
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
            f'{ADMIN_DB_EXPR}.getRole("{self.name}") || '
            f'{ADMIN_DB_EXPR}.createRole({{ role: "{self.name}", privileges: [], roles: [] }})\n'
            f'{ADMIN_DB_EXPR}.updateRole("{self.name}", {{\n  privileges: [\n{privileges}  ],\n  roles: []\n}})'
        )


READ_ONLY_ROLE = Role("watchkeeperReadOnly", MONITOR_PRIVILEGES)
OPERATOR_ROLES = {
    Use.OPERATOR: Role("watchkeeperOperator", (_allow_cluster(*STEP_DOWN_ACTIONS), *LEASE_PRIVILEGES)),
    Use.ADMINISTRATOR: Role(
        "watchkeeperAdministrator", (_allow_cluster(*STEP_DOWN_ACTIONS, *ADMINISTRATOR_ACTIONS), *LEASE_PRIVILEGES)
    ),
}
"""The roles of the user in `[replica_set.operator]`."""


class User(Immutable):
    """A user, and where it is stored."""

    name: str
    database: str
    has_password: bool = True

    @classmethod
    def from_login(cls, login: Login | None, options: ClientOptions, default: str) -> User:
        """The user of a login in the cluster file; `default` if there is none."""
        if login is None or not login.is_configured(options):
            return cls(default, str(options.get("authsource", "admin")))
        merged = login.apply_to_options(options)
        name = login.username or read_subject(str(merged.get("tlscertificatekeyfile", ""))) or default
        return cls(name, login.get_auth_database(options), merged.get("authmechanism") not in EXTERNAL_MECHANISMS)

    def format_commands(self, roles: Sequence[Role]) -> str:
        """The commands that create it if it does not exist, and grant it these roles."""
        names = ", ".join(f'{{ role: "{role.name}", db: "admin" }}' for role in roles)
        database = f"db.getSiblingDB({json.dumps(self.database)})"
        name = json.dumps(self.name, ensure_ascii=False)
        password = "pwd: passwordPrompt(), " if self.has_password else ""
        return (
            f"{database}.getUser({name}) || {database}.createUser({{ user: {name}, {password}roles: [] }})\n"
            f"{database}.grantRolesToUser({name}, [{names}])"
        )


def make_replica_set_permission(
    use: Use,
    monitor: Login,
    operator: Login | None,
    options: ClientOptions,
    access_control: bool | None,
    *,
    is_login_refused: bool = False,
) -> Permission:
    """The roles and users for this use."""
    monitor_user = User.from_login(monitor, options, MONITOR_USER)
    operator_user = User.from_login(operator, options, OPERATOR_USER)
    users = _assign_roles(use, monitor_user, operator_user)
    roles = [role for granted in users.values() for role in granted]
    text = "\n".join([*map(str, roles), *(user.format_commands(granted) for user, granted in users.items())])
    access_note = LOGIN_REFUSED_NOTE if is_login_refused else ACCESS_CONTROL_NOTES[access_control]
    notes = [access_note, *_describe_missing_users(use, monitor, operator, options)]
    return Permission(
        where=WHERE_TO_RUN_HINT,
        text=text,
        note=" ".join(note for note in notes if note),
        comment="//",
        script=_make_replica_set_script(use, monitor_user, operator_user),
    )


def _assign_roles(use: Use, monitor: User, operator: User) -> dict[User, list[Role]]:
    users = {monitor: [READ_ONLY_ROLE]}
    if use in OPERATOR_ROLES:
        users.setdefault(operator, []).append(OPERATOR_ROLES[use])
    return users


def _make_replica_set_script(use: Use, monitor: User, operator: User) -> ScriptFile:
    """Return the script that installs the roles and users for this use.

    If one login both reads and changes, the team gets two new users. Such a login is usually an administrator's own, as
    `init` stores it. Further roles would not limit it.
    """
    new_users = {}
    if monitor == operator and monitor.has_password:
        monitor = User(MONITOR_USER, monitor.database)
        operator = User(OPERATOR_USER, operator.database)
        new_users = {
            "replica_set": MONITOR_USER,
            "replica_set.operator": OPERATOR_USER if use in OPERATOR_ROLES else "",
        }
    return _make_script("mongosh.js", f"{use} use", _assign_roles(use, monitor, operator), new_users)


def _make_script(
    name: str, purpose: str, users: Mapping[User, Sequence[Role]], new_users: Mapping[str, str]
) -> ScriptFile:
    role_lines = []
    user_lines = []
    for user, roles in users.items():
        for role in roles:
            role_lines += [f"  {role.name}: [", *(f"    {privilege}," for privilege in role.privileges), "  ],"]
        fields = {
            "user": user.name,
            "db": user.database,
            "hasPassword": user.has_password,
            "roles": [role.name for role in roles],
        }
        user_lines.append(f"  {json.dumps(fields)},")
    text = SCRIPT_TEMPLATE.format(
        purpose=purpose,
        command=SCRIPT_COMMAND,
        name=name,
        roles="\n".join(role_lines),
        users="\n".join(user_lines),
        functions=Path(__file__).with_name("grant.js").read_text("utf-8"),
    )
    return ScriptFile(name=name, text=text, command=SCRIPT_COMMAND, new_users=tuple(new_users.items()))


def format_monitor_grant(login: Login, options: ClientOptions) -> str:
    """One command that allows every measurement, whichever roles the monitoring user has."""
    user = User.from_login(login, options, MONITOR_USER)
    return format_grant_command(user.name, user.database, "clusterMonitor", "admin")


def format_write_grant(login: Login | None, options: ClientOptions) -> str:
    """One command that lets the operator's user write to the console's database."""
    user = User.from_login(login, options, OPERATOR_USER)
    return format_grant_command(user.name, user.database, "readWrite", DATABASE)


def make_journal_permission(login: Login, options: ClientOptions, database: str, collection: str) -> Permission:
    """The role and user for a copy of the journal."""
    role = Role("watchkeeperJournal", (_allow(database, collection, "find", "insert"),))
    user = User.from_login(login, options, MONITOR_USER)
    text = f"{role}\n{user.format_commands([role])}"
    script = _make_script("mongosh-journal.js", "the deployment that has the journal copy", {user: [role]}, {})
    where = "mongosh, connected to the deployment of the journal copy as an administrator"
    return Permission(where=where, text=text, comment="//", script=script)


def _describe_missing_users(use: Use, monitor: Login, operator: Login | None, options: ClientOptions) -> Iterator[str]:
    """Yield an instruction for each table of the cluster file that has no user yet."""
    if not monitor.is_configured(options):
        yield f"Then add username = {json.dumps(MONITOR_USER)} and its password to [replica_set]."
    if use in OPERATOR_ROLES and operator is None:
        yield f"Then add username = {json.dumps(OPERATOR_USER)} and its password to [replica_set.operator]."


def read_subject(certificate_file: str) -> str | None:
    """The subject of a certificate as MongoDB writes it; None without a certificate."""
    if not certificate_file:
        return None

    names = {NameOID.EMAIL_ADDRESS: "emailAddress", NameOID.SERIAL_NUMBER: "serialNumber"}
    return x509.load_pem_x509_certificate(Path(certificate_file).read_bytes()).subject.rfc4514_string(names)
