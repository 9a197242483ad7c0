"""One row of the connection test: a test within a deadline, which never raises."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from enum import StrEnum
from typing import Any

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.base.reason import ReasonCode, classify, describe_timeout
from console.cluster.text import clean
from console.ports.secrets import describe_error

DEADLINE_S = 10.0
"""The longest that a connection may take."""
LOOK_AT_IT = "Check its log, and test the connection by hand from this machine"
START_SERVICE = "Start the service there, or correct address and port in the cluster file"
FIXES = {
    ReasonCode.UNRESOLVED_NAME: "Correct the name in the cluster file, or add it to DNS",
    ReasonCode.CONNECTION_REFUSED: START_SERVICE,
    ReasonCode.CONNECTION_CLOSED: START_SERVICE,
    ReasonCode.NO_ANSWER: "Check the firewalls in between, and the load of the host",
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


class TrialResult(StrEnum):
    """The progress and the result of a row."""

    TRYING = "trying"
    """It has begun; a later row has the result."""
    OK = "ok"
    FAILED = "failed"
    SKIPPED = "skipped"
    """Not tested, with the reason."""


class Row(Immutable, kw_only=True):
    """One test."""

    subject: str
    """A node, a load balancer, or a part of the cluster file."""
    what: str
    verdict: TrialResult
    says: str
    mend: str = ""
    """What to do about a failure."""
    command: str = ""
    """The command at the end of the fix, to be copied."""
    took_s: float = 0.0


class Failed(Exception):
    """A test failed; without a given fix, `mend` is found by the code of the reason."""

    def __init__(self, says: str, mends: str = "", otherwise: str = LOOK_AT_IT, *, command: str = "") -> None:
        super().__init__(says)
        fix = mends or FIXES.get(classify(says).code, otherwise)
        self.mend, self.command = f"{fix}, then: {command}" if command else fix, command


class Skipped(Exception):
    """There is nothing to test; the message is the reason."""


Attempt = Callable[[], Awaitable[str]]
"""Returns the text of a success. Raises Failed or Skipped."""
Tries = Coroutine[Any, Any, object]
"""All tests of one row subject; never raises."""


class Trial:
    """Runs tests, and reports each row when it begins and when it ends."""

    def __init__(self, tell: Callable[[Row], object]) -> None:
        self.tell = tell

    async def tried(self, subject: str, what: str, attempt: Attempt, deadline_s: float = DEADLINE_S) -> Row:
        """One attempt as a row."""
        row = Row(subject=clean(subject, limit=80), what=what, verdict=TrialResult.TRYING, says="")
        self.tell(row)
        row = await _ended(row, attempt, deadline_s)
        self.tell(row)
        return row

    async def one_by_one(self, subject: str, attempts: Mapping[str, Attempt]) -> None:
        """Each attempt as a row, up to the first that fails."""
        for what, attempt in attempts.items():
            if (await self.tried(subject, what, attempt)).verdict is TrialResult.FAILED:
                return


async def _ended(row: Row, attempt: Attempt, deadline_s: float) -> Row:
    began_s = time.monotonic()
    mends = ""
    try:
        async with asyncio.timeout(deadline_s):
            verdict, says = TrialResult.OK, await attempt()
    except Skipped as why:
        verdict, says = TrialResult.SKIPPED, str(why)
    except Failed as why:
        verdict, says, mends = TrialResult.FAILED, str(why), why.mend
        row = replace(row, command=why.command)
    except TimeoutError:
        verdict, says = TrialResult.FAILED, describe_timeout(deadline_s)
        mends = FIXES[ReasonCode.NO_ANSWER]
    except Exception as broken:  # noqa: BLE001 - a plugin may raise anything; the other rows must continue
        verdict, says = TrialResult.FAILED, f"its plugin failed: {describe_error(broken)}"
        mends = "Run `watchkeeper plugins` to see where the plugin is installed"
    took_s = time.monotonic() - began_s
    return replace(row, verdict=verdict, says=clean(says, limit=1000), mend=clean(mends, limit=400), took_s=took_s)
