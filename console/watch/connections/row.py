"""One row of the connection test: a test within a deadline, which never raises."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from enum import StrEnum
from typing import Any

from msgspec import field
from msgspec.structs import replace

from console.base.secrets import describe_plugin_failure
from console.base.values.immutable import Immutable
from console.base.values.reason import ReasonCode, classify, describe_timeout
from console.base.values.text import clean

TEST_TIMEOUT_S = 10.0
DEFAULT_FIX_HINT = "Check its log, and test the connection by hand from this machine"
START_SERVICE_FIX = "Start the service there, or correct address and port in the cluster file"
FIX_BY_REASON = {
    ReasonCode.UNRESOLVED_NAME: "Correct the name in the cluster file, or add it to DNS",
    ReasonCode.CONNECTION_REFUSED: START_SERVICE_FIX,
    ReasonCode.CONNECTION_CLOSED: START_SERVICE_FIX,
    ReasonCode.NO_ANSWER: "Check the firewalls in between, and the load of the host",
    ReasonCode.TUNNEL_LOST: "Repair the SSH connection that the message names; the service itself may work",
    ReasonCode.FORWARDING_FORBIDDEN: "See the test `tunnel` below; the service itself may work",
    ReasonCode.TLS: "Set the CA that signed the certificate, and use a name that the certificate contains",
    ReasonCode.CERTIFICATE_EXPIRED: "Renew the certificate",
    ReasonCode.HOST_KEY: "Compare its key with the one on the host itself, then: watchkeeper hosts trust NODE",
    ReasonCode.LOGIN_REQUIRED: (
        "Set username and password in [replica_set]; `watchkeeper config roles` prints the user to create"
    ),
    ReasonCode.LOGIN_REFUSED: "Correct username and password in the cluster file, or create that user",
    ReasonCode.TOKEN_REFUSED: "Compare the token in the cluster file with the one on the servers",
    ReasonCode.MISSING_ROLE: "Grant the user the role that the message names",
    ReasonCode.PERMISSION_DENIED: "Check the groups, keys and permissions of this user there",
    ReasonCode.NO_SUCH_FILE: "Correct the path in the cluster file",
    ReasonCode.HTTP_DENIED: (
        "Set the token or the header that the servers expect in the [health] table, or another path"
    ),
}


class ConnectionTestStatus(StrEnum):
    """The progress and the result of a row."""

    TRYING = "trying"
    """The test has begun; a later row has the result."""
    OK = "ok"
    FAILED = "failed"
    SKIPPED = "skipped"
    """Not tested, with the reason."""


class ConnectionTestResult(Immutable, kw_only=True):
    """The progress or the result of one test."""

    subject: str
    """A node, a load balancer, or a part of the cluster file."""
    test: str = field(name="what")
    status: ConnectionTestStatus = field(name="verdict")
    message: str = field(name="says")
    fix: str = field(name="mend", default="")
    command: str = ""
    """The command at the end of the fix, to be copied."""
    is_warning: bool = field(name="warning", default=False)
    """Whether the tested thing works, so that the status is OK, but should be corrected."""
    duration_s: float = field(name="took_s", default=0.0)


class CheckFailed(Exception):
    """A test failed; without a given fix, `fix` is found by the code of the reason."""

    def __init__(self, message: str, fix: str = "", default_fix: str = DEFAULT_FIX_HINT, *, command: str = "") -> None:
        super().__init__(message)
        text = fix or FIX_BY_REASON.get(classify(message).code, default_fix)
        self.fix = f"{text}, then: {command}" if command else text
        self.command = command


class CheckWarned(CheckFailed):
    """The tested thing works, but it should be corrected."""


class CheckSkipped(Exception):
    """There is nothing to test; the message is the reason."""


ConnectionCheck = Callable[[], Awaitable[str]]
"""One test, which returns the text of a success. Raises CheckFailed, CheckWarned or CheckSkipped."""
ConnectionTestCoroutine = Coroutine[Any, Any, object]
"""All tests of one row subject; never raises."""


class ConnectionTester:
    """Runs tests, and reports each row when it begins and when it ends."""

    def __init__(self, emit: Callable[[ConnectionTestResult], object]) -> None:
        self.emit = emit
        self.failure_codes: dict[tuple[str, str], ReasonCode] = {}
        """The reason of each failed test, by subject and test."""
        self.passed: set[tuple[str, str]] = set()
        """The subject and test of each row that is OK."""

    async def run(
        self, subject: str, test: str, check: ConnectionCheck, timeout_s: float = TEST_TIMEOUT_S
    ) -> ConnectionTestResult:
        """Run one check, and return its final row."""
        row = ConnectionTestResult(
            subject=clean(subject, limit=80), test=test, status=ConnectionTestStatus.TRYING, message=""
        )
        self.emit(row)
        start_s = time.monotonic()
        row = await _run_check(row, check, timeout_s)
        if row.status is ConnectionTestStatus.FAILED:
            self.failure_codes[row.subject, test] = classify(row.message).code
        elif row.status is ConnectionTestStatus.OK:
            self.passed.add((subject, test))
        duration_s = time.monotonic() - start_s
        row = replace(row, message=clean(row.message, limit=1000), fix=clean(row.fix, limit=400), duration_s=duration_s)
        self.emit(row)
        return row

    async def read[ValueT](
        self,
        subject: str,
        test: str,
        check: Callable[[], Awaitable[tuple[ValueT, str]]],
        timeout_s: float = TEST_TIMEOUT_S,
    ) -> ValueT | None:
        """Run a check that returns a value for further checks before its text; None if it fails."""
        value = None

        async def keep_value() -> str:
            nonlocal value
            value, message = await check()
            return message

        await self.run(subject, test, keep_value, timeout_s)
        return value

    async def run_until_failure(self, subject: str, checks: Mapping[str, ConnectionCheck]) -> None:
        for test, check in checks.items():
            if (await self.run(subject, test, check)).status is ConnectionTestStatus.FAILED:
                return

    def skip(self, subject: str, test: str, reason: str) -> None:
        message = f"not tested: {reason}"
        self.emit(
            ConnectionTestResult(subject=subject, test=test, status=ConnectionTestStatus.SKIPPED, message=message)
        )


async def _run_check(row: ConnectionTestResult, check: ConnectionCheck, timeout_s: float) -> ConnectionTestResult:
    try:
        async with asyncio.timeout(timeout_s):
            return replace(row, status=ConnectionTestStatus.OK, message=await check())
    except CheckSkipped as reason:
        return replace(row, status=ConnectionTestStatus.SKIPPED, message=str(reason))
    except CheckWarned as warning:
        return replace(row, status=ConnectionTestStatus.OK, is_warning=True, message=str(warning), fix=warning.fix)
    except CheckFailed as error:
        failure = error
    except TimeoutError:
        failure = CheckFailed(describe_timeout(timeout_s))
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything; the other rows must continue
        fix = "Run `watchkeeper plugins` to see where the plugin is installed"
        failure = CheckFailed(describe_plugin_failure(error, timeout_s), fix)
    return replace(
        row, status=ConnectionTestStatus.FAILED, message=str(failure), fix=failure.fix, command=failure.command
    )
