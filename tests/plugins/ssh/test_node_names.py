"""A node is reached at its address, and known_hosts has the name that `ssh NODE` uses."""

import shutil

import pytest

from plugins.ssh import SSH
from plugins.ssh.library import asyncssh
from tests.plugins.support.ssh_server import Network, SSHServer, refusal


def format_line(name: str, server: SSHServer, key: asyncssh.SSHKey | None = None) -> str:
    return f"[{name}]:{server.port} {(key or server.key).export_public_key().decode()}"


def make_shells(network: Network, server: SSHServer, known_hosts: str, *config: str) -> SSH:
    network.known_hosts.write_text(known_hosts)
    network.alias("app1", server.port, *config, host=None)
    return network.shells({"app1": "127.0.0.1"})


async def assert_trusted(shells: SSH) -> None:
    assert (await shells.shown("app1")).trust == "known"
    assert (await shells.on("app1").run(["true"])).status == 0


async def test_its_key_is_accepted_even_if_the_address_had_another_one(network: Network) -> None:
    server = await network.server()
    outdated = format_line("127.0.0.1", server, network.client_key)
    await assert_trusted(make_shells(network, server, outdated + format_line("app1", server)))


async def test_the_key_of_another_node_is_not_accepted(network: Network) -> None:
    server = await network.server()
    assert "not in known_hosts" in await refusal(make_shells(network, server, format_line("app2", server)).on("app1"))


async def test_another_key_under_its_name_is_a_changed_key(network: Network) -> None:
    server = await network.server()
    problem = await refusal(make_shells(network, server, format_line("app1", server, network.client_key)).on("app1"))
    assert "CHANGED" in problem
    assert f"ssh-keygen -R '[app1]:{server.port}'" in problem


async def test_a_key_that_is_revoked_under_its_name_is_refused(network: Network) -> None:
    server = await network.server()
    lines = f"{format_line('127.0.0.1', server)}@revoked {format_line('app1', server)}"
    assert "revoked" in await refusal(make_shells(network, server, lines).on("app1"))


@pytest.mark.parametrize(
    ("principal", "has_plain_key", "is_trusted"), [("app1", False, True), ("app2", True, True), ("app2", False, False)]
)
async def test_a_certificate_needs_its_name_or_a_known_key(
    network: Network, principal: str, has_plain_key: bool, is_trusted: bool
) -> None:
    authority = asyncssh.generate_private_key("ssh-ed25519")
    server = await network.server(authority=authority, principal=principal)
    plain = format_line("app1", server) if has_plain_key else ""
    shells = make_shells(network, server, f"{plain}@cert-authority {format_line('app*', server, authority)}")
    if is_trusted:
        await assert_trusted(shells)
    else:
        assert "principal" in await refusal(shells.on("app1"))


@pytest.mark.skipif(not shutil.which("ssh"), reason="needs the OpenSSH client")
async def test_a_key_from_known_hosts_command_is_accepted(network: Network) -> None:
    server, directory = await network.server(), network.folder / "directory"
    directory.write_text(format_line("app1", server))
    command = f"KnownHostsCommand {shutil.which('grep')} -F %H {directory}"
    await assert_trusted(make_shells(network, server, "", command))
