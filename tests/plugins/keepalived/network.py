"""Hosts with the real keepalived and HAProxy, and a client, in their own namespaces. Only systemctl is replaced."""

import asyncio
import shlex
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from console import api
from plugins._shared.host.local import LocalShell
from plugins.keepalived import Keepalived

ADDRESS = "10.7.0.9"
SYSTEMCTL = """#!/bin/sh
case "$*" in
  kill*) kill -USR1 "$(cat /run/keepalived.pid)" ;;
  show*) printf '%s\\n' LoadState=loaded ActiveState=active UnitFileState=enabled 'ExecStart={ path=keepalived ; }' ;;
esac
"""
HAPROXY_CONFIG = """global
  maxconn 10
frontend www
  mode http
  timeout client 5s
  bind :80
  http-request return content-type text/plain string {name}
"""
REQUEST = f"""from http.client import HTTPConnection
client = HTTPConnection("{ADDRESS}", timeout=2)
client.request("GET", "/")
print(client.getresponse().read().decode(), end="")
"""


class Host(LocalShell):
    """Its /etc/keepalived is `folder`. All its processes end with the stack."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        folder.mkdir()
        (folder / "systemctl").write_text(SYSTEMCTL)
        (folder / "systemctl").chmod(0o755)
        (folder / "haproxy.cfg").write_text(HAPROXY_CONFIG.format(name=folder.name))
        setup = f"""read -r pid _ </proc/self/stat; mount -t proc proc /proc; mount -t tmpfs run /run
            mount --bind {shlex.quote(str(folder))} /etc/keepalived; hostname {folder.name}; echo $pid; cat; exit"""
        argv = ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "sh", "-ec", setup]
        process = stack.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.pid = int(process.stdout.readline())

    async def run(self, argv: Sequence[str], *, timeout_s: float = 30.0, stdin: bytes = b"") -> api.Completed:
        enter = ["nsenter", f"--target={self.pid}", "--net", "--mount", "--uts", "--pid"]
        path = "PATH=/etc/keepalived:/usr/sbin:/usr/bin"
        return await super().run([*enter, "env", path, *argv], timeout_s=timeout_s, stdin=stdin)

    def on(self, host: str) -> Host:
        return self

    async def enter(self, script: str) -> None:
        result = await self.run(["sh", "-ec", script])
        assert result.status == 0, result.stderr

    async def start(self) -> None:
        """Returns when keepalived takes part in the election."""
        await self.enter("haproxy -D -p /run/haproxy.pid -f /etc/keepalived/haproxy.cfg")
        await self.enter("TMPDIR=/run keepalived --vrrp; until [ -s /run/vrrp.pid ]; do sleep 0.1; done; sleep 1")
        await self.wait_for_status(lambda status: status.can_hold_address(ADDRESS))

    async def look(self) -> api.FailoverStatus:
        settings = Keepalived.Settings(addresses=[ADDRESS], data_file="/run/keepalived.data", sudo=False)
        return await Keepalived(settings, api.Context(name=self.folder.name, shells=self)).look()

    async def wait_for_status(self, condition: Callable[[api.FailoverStatus], object]) -> None:
        async with asyncio.timeout(30):
            while not condition(await self.look()):  # noqa: ASYNC110 - keepalived sends no event
                await asyncio.sleep(0.2)


class Network:
    """The client has the bridge."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._client = Host(folder / "client", stack)
        self._change_links("link add br0 up type bridge", "address add 10.7.0.100/24 dev br0")

    async def add_host(self, name: str, files: dict[str, str]) -> Host:
        """The name ends with the last digit of its address."""
        host = Host(self._folder / name, self._stack)
        self._change_links(f"link add {name} up master br0 type veth peer name eth0 netns {host.pid}")
        await host.enter(f"ip address add 10.7.0.{name[-1]}/24 dev eth0; ip link set eth0 up")
        for file, text in files.items():
            (host.folder / file).write_text(text)
        return host

    async def send_request(self) -> str:
        """The name of the host that has answered; empty: none."""
        return (await self._client.run([sys.executable, "-I", "-S", "-c", REQUEST])).stdout

    def _change_links(self, *commands: str) -> None:
        for command in commands:
            subprocess.run(["nsenter", f"--target={self._client.pid}", "--net", "ip", *command.split()], check=True)
