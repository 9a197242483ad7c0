"""The number of requests in flight, from nginx's stub_status or Apache's mod_status.

Connections cannot show it, because a load balancer keeps idle ones open.
"""

import re

from console import api
from console.internal_api import RequestsInFlight, join_address
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script

from .settings import FlagSettings

READ_SCRIPT = load_script(__file__, "read_status.sh")
NOT_CONNECTED_STATUS = 7
NOT_INSTALLED_STATUS = 127
NGINX_PATTERN = re.compile(r"^Reading: (\d{1,9}) Writing: (\d{1,9}) Waiting: (\d{1,9})", re.MULTILINE)
APACHE_WORKERS_PATTERN = re.compile(r"^Scoreboard: (\S+)", re.MULTILINE)
APACHE_WRITING_PATTERN = re.compile(r"^ConnsAsyncWriting: (\d{1,9})", re.MULTILINE)
APACHE_IDLE_PATTERN = re.compile(r"^ConnsAsync(?:KeepAlive|WaitIO): (\d{1,9})", re.MULTILINE)
APACHE_BUSY_STATES = "WLD"
"""The states of a worker with a request: sending a reply, logging, looking up a name."""
APACHE_READING_STATE = "R"
"""The state of an HTTP/2 connection with requests, and of an HTTP/1 connection that has not sent one yet."""
APACHE_KEEP_ALIVE_STATE = "K"


async def read_requests_in_flight(
    commands: CommandRunner, settings: FlagSettings, address: str, port: int | None
) -> RequestsInFlight:
    """Return the requests in flight by the server's status page, or why they are unknown.

    The page is asked on the host itself, so it need not be open to anybody else.
    """
    if not settings.status_path:
        return RequestsInFlight(problem="`status_path` is empty")
    hosts = (join_address(host, port or (443 if settings.scheme == "https" else 80)) for host in ("127.0.0.1", address))
    urls = [f"{settings.scheme}://{host}{settings.status_path}?auto" for host in hosts]
    try:
        result = await commands.run(
            ("sh", "-c", READ_SCRIPT, "sh", settings.host or join_address(address, port), *urls)
        )
    except ReadError as failure:
        return RequestsInFlight(problem=str(failure))
    if result.status == NOT_INSTALLED_STATUS:
        return RequestsInFlight(problem=f"curl is not installed on {commands.host_label}")
    if result.status:
        error = f"{settings.status_path}: {api.clean(result.stderr.strip())}"
        return RequestsInFlight(is_port_closed=result.status == NOT_CONNECTED_STATUS, problem=error)
    problem = f"{settings.status_path} is not the status page of nginx or Apache"
    return parse_requests_in_flight(result.stdout) or RequestsInFlight(problem=problem)


def parse_requests_in_flight(page: str) -> RequestsInFlight | None:
    """The numbers without the request for this page; None for any other page."""
    if nginx := NGINX_PATTERN.search(page):
        reading, writing, waiting = map(int, nginx.groups())
        return RequestsInFlight(count=max(0, reading + writing - 1), idle_connection_count=waiting)
    if apache := APACHE_WORKERS_PATTERN.search(page):
        states = apache[1]
        busy = sum(state in APACHE_BUSY_STATES for state in states)
        idle = states.count(APACHE_KEEP_ALIVE_STATE) + sum(map(int, APACHE_IDLE_PATTERN.findall(page)))
        return RequestsInFlight(
            count=max(0, busy - 1) + sum(map(int, APACHE_WRITING_PATTERN.findall(page))),
            undecided_count=states.count(APACHE_READING_STATE),
            idle_connection_count=idle,
        )
    return None
