"""A real SSH server on loopback with a separate host key, which runs real commands."""

import asyncio
import os
import signal
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from console.api import wait_until
from console.ports.plugins import Context
from console.ports.protocols import Shell, ShellError
from plugins.ssh import SSH
from plugins.ssh.library import asyncssh

SSHServerProcess = asyncssh.SSHServerProcess


class Door(asyncssh.SSHServer):
    """Accepts the client's key, and forwards to TCP ports and unix sockets."""

    def __init__(self, server: SSHServer) -> None:
        self._server = server

    def connection_made(self, conn: asyncssh.SSHServerConnection) -> None:
        self._server.connections.append(conn)
        self._connection = conn

    def begin_auth(self, username: str) -> bool:
        self._server.logins.append(username)
        return True

    def connection_requested(self, dest_host: str, dest_port: int, orig_host: str, orig_port: int) -> Any:
        self._server.destinations.append((dest_host, dest_port))
        if dest_host.endswith(".invalid") or dest_host == self._server.own_address:  # only it reaches them
            return self._connection.forward_connection("127.0.0.1", dest_port)
        return True

    def session_requested(self) -> SSHServerProcess[bytes]:
        if self._server.sessions >= self._server.most_sessions:
            raise asyncssh.ChannelOpenError(asyncssh.OPEN_CONNECT_FAILED, "open failed")
        self._server.sessions += 1
        return SSHServerProcess(self._server.run, None, 3, False)

    def unix_connection_requested(self, dest_path: str) -> bool:
        return self._server.forwards_sockets


class SSHServer:
    """Counts connections."""

    def __init__(
        self,
        *,
        deaf: bool = False,
        forwards_sockets: bool = True,
        authority: asyncssh.SSHKey | None = None,
        lets_in: asyncssh.SSHKey | None = None,
        further_key: asyncssh.SSHKey | None = None,
        most_sessions: int = 10,
        principal: str = "127.0.0.1",
    ) -> None:
        self.own_address = ""
        self._principal = principal
        self.destinations: list[tuple[str, int]] = []
        self.connections: list[asyncssh.SSHServerConnection] = []
        self.logins: list[str] = []
        self.running = self.most_running = self.sessions = 0
        self.started = asyncio.Event()
        self.forwards_sockets = forwards_sockets
        self.key = asyncssh.generate_private_key("ssh-ed25519")
        self.port = 0
        self._deaf = deaf
        self.most_sessions = most_sessions
        """Concurrent sessions per connection, like MaxSessions of sshd."""
        self._authority = authority
        """Signs the host key; None: the server presents the plain key."""
        self._lets_in = lets_in
        """Signs the accepted keys; None: only the client's key is accepted."""
        self._further_keys = [further_key] if further_key else []
        """Host keys of other types."""
        self._listener: asyncssh.SSHAcceptor | None = None

    async def start(self, client_key: asyncssh.SSHKey, port: int = 0) -> SSHServer:
        own = self.key if self._authority is None else (self.key, self._certificate(self._authority))
        public = (self._lets_in or client_key).export_public_key().decode()
        authorized = f"cert-authority {public}" if self._lets_in else public
        self._listener = await asyncssh.listen(
            "127.0.0.1",
            port,
            config=None,
            server_factory=lambda: Door(self),
            server_host_keys=[own, *self._further_keys],
            authorized_client_keys=asyncssh.import_authorized_keys(authorized),
            password_auth=False,
            kbdint_auth=False,
            gss_host=None,
            encoding=None,
            reuse_address=True,
        )
        self.port = self._listener.get_port()
        return self

    def _certificate(self, authority: asyncssh.SSHKey) -> asyncssh.SSHCertificate:
        return authority.generate_host_certificate(self.key, "db1", principals=[self._principal])

    def drop_all(self) -> None:
        for connection in self.connections:
            connection.abort()

    async def stop(self) -> None:
        self.drop_all()
        await wait_until(lambda: not self.running, 2, interval_s=0.01)
        if self._listener:
            self._listener.close()
            await self._listener.wait_closed()

    async def run(self, process: asyncssh.SSHServerProcess[bytes]) -> None:
        self.running += 1
        self.started.set()
        self.most_running = max(self.running, self.most_running)
        try:
            if self._deaf:
                await process.channel.wait_closed()
            else:
                await _run(process)
        finally:
            self.running -= 1
            self.sessions -= 1


async def _run(process: asyncssh.SSHServerProcess[bytes]) -> None:
    assert process.command
    child = await asyncio.create_subprocess_exec(
        *("/bin/sh", "-c", process.command),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        start_new_session=True,
    )
    try:
        feeding = asyncio.create_task(_copy(process.stdin, child.stdin))
        feeding.add_done_callback(lambda _: child.stdin.close())
        await asyncio.gather(_copy(child.stdout, process.stdout), _copy(child.stderr, process.stderr), child.wait())
        feeding.cancel()
        if child.returncode is not None and child.returncode < 0:
            process.exit_with_signal(signal.Signals(-child.returncode).name.removeprefix("SIG"))
        else:
            process.exit(child.returncode or 0)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)


async def _copy(source: Any, target: Any) -> None:
    with suppress(asyncssh.Error):
        while chunk := await source.read(65536):
            with suppress(OSError):
                target.write(chunk)


class Network:
    """Servers, and the SSH files of the client."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.client_key = asyncssh.generate_private_key("ssh-ed25519")
        write_key(self.client_key, folder / "client_key")
        self.known_hosts = folder / "known_hosts"
        self.known_hosts.write_text("")
        self._config = folder / "config"
        self._config.write_text("")
        self._servers: list[SSHServer] = []
        self._clients: list[SSH] = []

    async def server(self, **options: Any) -> SSHServer:
        server = await SSHServer(**options).start(self.client_key)
        self._servers.append(server)
        return server

    def know(self, server: SSHServer, key: asyncssh.SSHKey | None = None) -> None:
        line = f"[127.0.0.1]:{server.port} {(key or server.key).export_public_key().decode().strip()}\n"
        self.known_hosts.write_text(self.known_hosts.read_text() + line)

    def alias(self, name: str, port: int, *lines: str, host: str | None = "127.0.0.1") -> None:
        own = [f"HostName {host}"] if host else []
        common = [f"Port {port}", "User operator", f"IdentityFile {self.folder / 'client_key'}"]
        known = (
            [] if any("UserKnownHostsFile" in line for line in lines) else [f"UserKnownHostsFile {self.known_hosts}"]
        )
        block = "\n    ".join([f"Host {name}", *own, *common, *known, *lines])
        self._config.write_text(f"{self._config.read_text()}{block}\n")

    def shells(
        self,
        nodes: dict[str, str] | None = None,
        *,
        agent: bool = False,
        context: Context | None = None,
        **settings: Any,
    ) -> SSH:
        made = SSH.Settings(config=str(self._config), agent=agent, **settings)
        client = SSH(made, context or Context(name="shell", nodes=nodes or {}))
        self._clients.append(client)
        return client

    async def close(self) -> None:
        for client in self._clients:
            await client.close()
        for server in self._servers:
            await server.stop()


def write_key(key: asyncssh.SSHKey, path: Path) -> None:
    """Write a key file that only its owner can read, like ssh-keygen."""
    path.unlink(missing_ok=True)
    path.touch(mode=0o600)
    path.write_bytes(key.export_private_key())


async def refusal(shell: Shell) -> str:
    """The error of a connection to a host."""
    with pytest.raises(ShellError) as caught:
        await shell.run(["true"])
    return str(caught.value)
