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
NGINX_PATTERN = re.compile(r"^Reading: (\d{1,9}) Writing: (\d{1,9}) ", re.MULTILINE)
APACHE_WORKERS_PATTERN = re.compile(r"^Scoreboard: (\S+)", re.MULTILINE)
APACHE_WRITING_PATTERN = re.compile(r"^ConnsAsyncWriting: (\d{1,9})", re.MULTILINE)
APACHE_BUSY_STATES = "WLD"
"""Sending a reply, logging, looking up a name. A worker is also `R`, reading, while its connection is idle."""


async def read_requests_in_flight(
    commands: CommandRunner, settings: FlagSettings, address: str, port: int | None
) -> RequestsInFlight:
    """Asked on the host itself, so the page need not be open to anybody else. Never raises."""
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
    count = parse_requests_in_flight(result.stdout)
    problem = f"{settings.status_path} is not the status page of nginx or Apache" if count is None else ""
    return RequestsInFlight(count=count, problem=problem)


def parse_requests_in_flight(page: str) -> int | None:
    """Without the request for this page; None for any other page."""
    if nginx := NGINX_PATTERN.search(page):
        return max(0, int(nginx[1]) + int(nginx[2]) - 1)
    if apache := APACHE_WORKERS_PATTERN.search(page):
        busy = sum(state in APACHE_BUSY_STATES for state in apache[1])
        return max(0, busy - 1) + sum(map(int, APACHE_WRITING_PATTERN.findall(page)))
    return None
