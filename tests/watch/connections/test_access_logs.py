"""The connection test of the access logs behind a real nginx, which are read through a real sshd."""

import asyncio
import getpass
import json
import time
from pathlib import Path

import pytest

from tests.contract.nginx_process import installed, nginx_process
from tests.plugins.support.http_server import answer, serving
from tests.plugins.support.ssh_daemon import sshd
from tests.plugins.support.ssh_server import Network
from tests.watch.connections.connection_rows import rows

pytestmark = pytest.mark.thorough
REQUEST = '127.0.0.1 - - [{}] "GET / HTTP/1.1" 200 2 "-" "watchkeeper"\n'
OLD_REQUEST = REQUEST.format("01/Jan/2020:00:00:00 +0000")


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("used.log", OLD_REQUEST, ""),
        ("dead.log", "", "dead.log has no recent line"),
        ("dead.log", OLD_REQUEST, "dead.log has no recent line"),
        ("", "", "`access_log` is not set"),
    ],
    ids=["quiet site", "empty", "old", "not set"],
)
async def test_a_log_that_gets_no_requests_is_a_warning(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, text: str, problem: str
) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with (tmp_path / "used.log").open("a") as log:
            log.write(REQUEST.format(time.strftime("%d/%b/%Y:%H:%M:%S +0000", time.gmtime())))
        await answer(b"{}")(reader, writer)

    if name:
        (tmp_path / name).write_text(text)
    if not problem:  # the wait ends with the proof, which takes longer on a busy machine
        monkeypatch.setattr("console.watch.connections.balancers.LOG_WAIT_S", 25.0)
    network = Network(tmp_path)
    empty_home = f"SetEnv HOME={tmp_path}"  # the user's own profile can take seconds for each command
    error_log = f"error_log {tmp_path}/error.log;"
    async with serving(serve, timeout_s=60) as port:
        with (
            sshd(network, empty_home) as ssh_port,
            nginx_process(installed("nginx"), [f"127.0.0.1:{port}"], head=error_log) as nginx,
        ):
            network.alias("app1", ssh_port)
            cluster_file = f"""
                name = "shop"
                health = {{ plugin = "http", path = "/health" }}
                nodes = [{{ name = "app1", address = "127.0.0.1", port = {port}, roles = ["app"] }}]
                [shell]
                plugin = "ssh"
                config = "{tmp_path}/config"
                agent = false
                username = "{getpass.getuser()}"
                [[balancers]]
                name = "lb1"
                plugin = "nginx"
                host = "local"
                deadline_s = 20
                program = {json.dumps(nginx.program)}
                pid_file = "{nginx.settings.pid_file}"
                access_log = "{tmp_path / name if name else ""}"
                """
            row = (await rows(tmp_path, cluster_file))["lb1", "access log"]
    assert (row.status, row.is_warning) == ("ok", bool(problem)), row.message
    assert problem in row.message
    assert ("Set `access_log`" in row.fix) is bool(problem)
