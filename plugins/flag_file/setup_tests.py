"""The rows of `config test` for one server. None of them sets the flag."""

from http import HTTPStatus

from console import api
from console.internal_api import FLAGGED_STATUS
from plugins._logs.clients.server_counter import ServerCounter
from plugins._shared.host.facts import ReadError
from plugins.http import USER_AGENT

from .server import FlaggedServer
from .web_server_lines import TEST_AGENT, TEST_SUFFIX

GUIDE = "`watchkeeper help use-any-load-balancer`"
VOLATILE_FOLDERS = ("/run/", "/var/run/", "/tmp/", "/dev/")
LOG_FIX = "Set `access_log` to the log of its clients' requests, in the combined format and without a buffer"
LOG_DELAY_S = 2.0
"""How long to wait for the line of a test request. A web server writes it after it has answered."""


async def verify_flag(server: FlaggedServer) -> api.Verification:
    path = server.flag.path
    state = await server.flag.read()
    if state.problem:
        return api.Verification(False, state.problem, "Correct `flag`, or add what `watchkeeper config roles` prints")
    if path.startswith(VOLATILE_FOLDERS):
        return api.Verification(None, f"a reboot may delete {path}", "Set `flag` to a file in /etc")
    return api.Verification(True, f"{path} can be set and removed; the server is {state.admin}")


async def verify_lines(server: FlaggedServer) -> api.Verification:
    """Check that the web server obeys the flag.

    The same URL must fail for the test file, and not for the console's own health check.
    """
    test_path = f"{server.flag.path}{TEST_SUFFIX}"
    own, test = await api.run_together(*map(server.request_checked_url, (USER_AGENT, TEST_AGENT)))
    if problem := own.problem or test.problem:
        fix = "Start the web server, or correct `port`, `scheme` and `host` in the [[balancers]] table"
        return api.Verification(False, f"{own.path}: {problem}", fix)
    try:
        if (await server.commands.run(("test", "-f", test_path))).status:
            return api.Verification(False, f"{test_path} is missing", f"Run `sudo touch {test_path}` there")
    except ReadError as error:
        return api.Verification(False, str(error), "Repair the SSH connection")
    if own.status == FLAGGED_STATUS:
        fix = f"Repair the server, or compare its lines with those in {GUIDE}"
        return api.Verification(False, f"{own.path} answers {own.status} to the console's own health check too", fix)
    if test.status != FLAGGED_STATUS:
        fix = f"Add the lines of {GUIDE} to its web server, and reload that"
        return api.Verification(False, f"{test.path} ignores the flag: it answers {test.status} to the test", fix)
    if own.status == HTTPStatus.NOT_FOUND:
        fix = "Set `path` in the [[balancers]] table to the URL that the load balancer checks"
        return api.Verification(False, f"{own.path} answers {own.status} without the flag", fix)
    return api.Verification(True, f"{test.path} answers {FLAGGED_STATUS} with a flag, and {own.status} without")


async def verify_access_log(server: FlaggedServer) -> api.Verification:
    counter = server.make_request_counter()
    logged = await counter.read()
    if logged.problem and server.log.path:
        logged = await api.wait_until(counter.read, LOG_DELAY_S, holds=lambda result: not result.problem)
    if logged.problem:
        return api.Verification(None, f"new requests will not be measured: {logged.problem}", LOG_FIX)
    if logged.sharing_problem:
        fix = "Give the application a log of its own"
        return api.Verification(None, f"clients will not be measured: {logged.sharing_problem}", fix)
    answers = ServerCounter(server.log)
    await answers.read()
    if answers.problem:
        return api.Verification(None, f"clients will not be measured: {answers.problem}", LOG_FIX)
    if not (counter.earlier_check_count or logged.passed_check_count or logged.failed_check_count):
        fix = f"Ask its owner for an active health check, and keep that in the log; see {GUIDE}"
        return api.Verification(None, f"{server.log.path} shows no health check of the load balancer", fix)
    return api.Verification(True, f"{server.log.path} shows requests, and health checks of the load balancer")


async def verify_status_page(server: FlaggedServer) -> api.Verification:
    in_flight = await server.read_requests_in_flight()
    if in_flight.count is None:
        fix = f"Install curl there, and add the lines of {GUIDE}"
        return api.Verification(None, f"requests in flight will not be measured: {in_flight.problem}", fix)
    return api.Verification(True, f"requests in flight: {in_flight.count}")
