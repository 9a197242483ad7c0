"""Classifies a failed call: member down or unreachable, command refused or result unknown."""

import re
import socket
from errno import ECONNREFUSED, ECONNRESET, EMULTIHOP, ENOLINK

from pymongo.errors import (
    AutoReconnect,
    ConfigurationError,
    ConnectionFailure,
    NotPrimaryError,
    OperationFailure,
    PyMongoError,
)

from console.api import Health, Reason, ReasonCode, Refused, TunnelError, Unclear, classify, describe_timeout

BAD_VALUE_CODE = 2
LOCK_TIMEOUT_CODE = 24
AUTHENTICATION_FAILED_CODE = 18
UNAUTHORIZED_CODE = 13
INVALID_CONFIG_CODE = 93
NOT_YET_INITIALIZED_CODE = 94
EXCEEDED_TIME_LIMIT_CODE = 262
OPERATION_IN_PROGRESS_CODE = 117
NOT_SECONDARY_CODE = 95
NOT_PRIMARY_CODES = (10107, 13435, 10058)
DRIVER_ERRORS = (PyMongoError, OSError, RuntimeError)
"""The errors that a call can raise. RuntimeError means that PyMongo's pool timed out on an overloaded machine."""
DNS_ERROR_TEXTS = ("[errno -", "nodename nor servname", "name resolution")
"""Parts of getaddrinfo's messages; its error numbers are negative on Linux."""
ADDRESS_PATTERN = re.compile(r"(?<![\w.-])(?!_ssl\.c:)[\w.-]+:\d+\b|\('[^']*', \d+\)")
"""Matches `host:port` or `('host', port)` in a message.

These are removed before the message is classified, because a name may contain any word, such as "ssl" in "expresslane".
"""
TUNNEL_ERROR_PATTERN = re.compile(rf"\[Errno ({ENOLINK}|{EMULTIHOP})\] (.*?)(?: \(configured timeouts|, Timeout: |$)")
FORCE_ADVICE_PATTERN = re.compile(r"[.;,]\s+(?:please )?(?:use|specify|try|run|set)\b[^.]*\bforce\b[^.]*", re.I)
"""Matches MongoDB's advice to force a command.

Example: `. Please use the replSetStepDown command with the argument {force: true} to force node to step down`.
"""
CATCH_UP_ADVICE = "Wait until `watchkeeper status` shows a secondary without lag, and try again"
RECONFIGURE_REFUSALS = {
    UNAUTHORIZED_CODE: "MongoDB refused the operator's credentials",
    AUTHENTICATION_FAILED_CODE: "MongoDB refused the operator's credentials",
    BAD_VALUE_CODE: "MongoDB refused the configuration",
    74: "no majority of the members in the new configuration answered the Primary; nothing was changed",
    INVALID_CONFIG_CODE: "MongoDB refused the configuration",
    103: "the configuration was changed at the same time by another client, or MongoDB does not allow this change",
    104: "the current Primary is not electable in the new configuration",
    109: "another reconfiguration is in progress; try again when it has finished",
    308: "the current configuration has not reached a majority yet; nothing was changed. Try again in a few seconds",
}
"""Messages for the error codes after which the configuration is certain to be unchanged."""


def classify_connection_error(error: BaseException, timeout_s: float) -> tuple[Health, Reason]:
    """The health of a member that could not be queried, and the reason."""
    if isinstance(error, TunnelError):
        return Health.UNKNOWN, Reason(str(error), ReasonCode.TUNNEL_LOST)
    if failure := TUNNEL_ERROR_PATTERN.search(str(error)):
        code = ReasonCode.TUNNEL_LOST if int(failure[1]) == ENOLINK else ReasonCode.FORWARDING_FORBIDDEN
        return Health.UNKNOWN, Reason(failure[2], code)
    causes = _list_causes(error)
    # PyMongo's monitor drops the cause of an error, and adds the configured timeouts to every message.
    text = " ".join(str(cause).partition(" (configured timeouts")[0] for cause in causes).lower()
    text = ADDRESS_PATTERN.sub("", text)
    if any(isinstance(cause, socket.gaierror) for cause in causes) or any(part in text for part in DNS_ERROR_TEXTS):
        return Health.UNKNOWN, Reason("the host name cannot be resolved from this machine", ReasonCode.UNRESOLVED_NAME)
    if "eof occurred" not in text and ("ssl" in text or "certificate" in text):
        code = ReasonCode.CERTIFICATE_EXPIRED if "verify failed: certificate has expired" in text else ReasonCode.TLS
        return Health.UNKNOWN, Reason(_describe_tls_error(text), code)
    if "refused" in text or f"[errno {ECONNREFUSED}]" in text:  # asyncio reports only that its call failed
        return Health.DOWN, Reason("connection refused", ReasonCode.CONNECTION_REFUSED)
    if any(part in text for part in ("closed", "reset", "broken pipe", "eof occurred", f"[errno {ECONNRESET}]")):
        return Health.DOWN, Reason("connection closed", ReasonCode.CONNECTION_CLOSED)
    if _is_timeout(error) or "timed out" in text or "timeout" in text:
        return Health.UNKNOWN, describe_timeout(timeout_s)
    problem = f"cannot query the member: {get_error_message(error)}"
    return Health.UNKNOWN, Reason(problem, ReasonCode.NO_ANSWER) if "[errno " in text else classify(problem)


def _describe_tls_error(text: str) -> str:
    """The message of OpenSSL, without its source locations."""
    _, failed, reason = text.partition("certificate verify failed: ")
    if failed:
        return f"TLS: the certificate of the member was rejected: {reason.partition(' (_ssl')[0]}"
    if "alert" in text:
        return f"TLS: the member rejected the client certificate: {text.partition('alert ')[2].partition(' (_ssl')[0]}"
    return "TLS: the handshake failed; the member may not use TLS"


def describe_command_error(error: PyMongoError, user: str) -> str:
    """Why a member that answers does not return its status; `user` is empty without a login."""
    if isinstance(error, ConfigurationError):
        return f"{error}"
    code = get_error_code(error)
    if code == UNAUTHORIZED_CODE and not user:
        return Reason("MongoDB requires a login: add username and password to [replica_set]", ReasonCode.LOGIN_REQUIRED)
    if code == AUTHENTICATION_FAILED_CODE:
        return describe_login_error(error, user)
    if code == UNAUTHORIZED_CODE:
        problem = f"the user '{user}' may not read the status: grant it the role clusterMonitor"
        return Reason(problem, ReasonCode.MISSING_ROLE)
    return get_error_message(error)


def format_grant_command(user: str, user_db: str, role: str, database: str) -> str:
    """The MongoDB shell command that grants a role to a user."""
    return f'db.getSiblingDB("{user_db}").grantRolesToUser("{user}", [{{role: "{role}", db: "{database}"}}])'


def describe_login_error(error: BaseException, user: str) -> str:
    """Why a login failed; MongoDB does not distinguish a wrong password from an unknown user."""
    message = get_error_message(error)
    if message.rstrip(".") == "Authentication failed":
        message = "wrong password, or no such user in the authSource database"
    return Reason(f"MongoDB refused the user '{user}': {message}", ReasonCode.LOGIN_REFUSED)


def is_connection_error(error: BaseException) -> bool:
    """Whether the member was not reached; any other error is an answer of the member."""
    if isinstance(error, NotPrimaryError):
        return False
    return isinstance(error, ConnectionFailure | OSError | RuntimeError) or _is_timeout(error)


def _is_timeout(error: BaseException) -> bool:
    """Whether an operation timed out; PyMongo has a separate class for one that never started."""
    return isinstance(error, TimeoutError) or (isinstance(error, PyMongoError) and error.timeout)


def convert_step_down_error(error: BaseException, member: str) -> Refused | Unclear:
    """The error for a failed step-down; after a lost connection the result is unknown."""
    if isinstance(error, NotPrimaryError):
        return Refused(f"{member} is no longer Primary")
    if isinstance(error, OperationFailure):
        message = get_error_message(error)
        if error.code == OPERATION_IN_PROGRESS_CODE:
            return Unclear(f"another client is already stepping down {member}: {message}")
        if error.code in (UNAUTHORIZED_CODE, AUTHENTICATION_FAILED_CODE):
            return Refused(f"MongoDB refused the operator's credentials: {message}")
        if error.code == EXCEEDED_TIME_LIMIT_CODE:
            return Refused(f"no electable secondary caught up with {member} in time. {CATCH_UP_ADVICE}")
        if error.code in (BAD_VALUE_CODE, LOCK_TIMEOUT_CODE):
            return Refused(f"MongoDB refused: {message}")
        return Unclear(message)
    if isinstance(error, AutoReconnect):
        return Unclear(f"the connection to {member} was lost after the command was sent")
    return Unclear(f"{type(error).__name__}: {get_error_message(error)}")


def convert_reconfigure_error(error: BaseException, member: str) -> Refused | Unclear:
    """The error for a failed reconfiguration: Refused only if MongoDB certainly changed nothing."""
    code = get_error_code(error)
    message = get_error_message(error)
    if code in NOT_PRIMARY_CODES:
        return Refused(f"{member} is no longer Primary: {message}")
    if code in RECONFIGURE_REFUSALS:
        return Refused(f"{RECONFIGURE_REFUSALS[code]}: {message}")
    if isinstance(error, AutoReconnect) and not isinstance(error, NotPrimaryError):
        return Unclear(f"the connection to {member} was lost after the reconfiguration was sent")
    return Unclear(f"{member} did not complete the reconfiguration: {message}")


def convert_freeze_error(error: BaseException, member: str) -> Refused | Unclear:
    code = get_error_code(error)
    message = get_error_message(error)
    if code == NOT_SECONDARY_CODE:
        return Refused(f"{member} is Primary or a candidate in an election: {message}")
    if code in (UNAUTHORIZED_CODE, AUTHENTICATION_FAILED_CODE):
        return Refused(f"MongoDB refused the operator's credentials: {message}")
    if isinstance(error, AutoReconnect):
        return Unclear(f"the connection to {member} was lost after the command was sent")
    return Unclear(message)


def get_error_code(error: BaseException) -> int | None:
    """The error code of MongoDB; for some of PyMongo's classes it is only in the details."""
    if isinstance(error, NotPrimaryError):
        details = error.details if isinstance(error.details, dict) else {}
        return details.get("code")
    return error.code if isinstance(error, OperationFailure) else None


def get_error_message(error: BaseException) -> str:
    """The message, without the complete answer, the timeouts and the topology that PyMongo appends.

    MongoDB's advice to force a command is left out too, because following it can lose writes.
    """
    message = re.split(r", full error|, Timeout: | \(configured timeouts", str(error))[0]
    return FORCE_ADVICE_PATTERN.sub("", message)


def _list_causes(error: BaseException | None) -> list[BaseException]:
    causes: list[BaseException] = []
    while error is not None and error not in causes:
        causes.append(error)
        error = error.__cause__ or error.__context__
    return causes
