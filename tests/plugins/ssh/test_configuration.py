"""Common SSH configurations, read with the OpenSSH client."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path

import psutil
import pytest

import plugins.ssh.openssh
from console.ports.plugins import Context
from plugins.ssh import SSH
from plugins.ssh.options import FAST_CIPHER, SLOW_CIPHER
from plugins.ssh.target import Target, resolve_target
from tests.plugins.support.ssh_server import Network, refusal, write_key

HOST = "Host app1\n    HostName 127.0.0.1\n    User deploy\n"
Found = Callable[..., Awaitable[Target]]
pytestmark = pytest.mark.skipif(not shutil.which("ssh"), reason="the OpenSSH client is not installed")


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home directory with `~/.ssh`."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    (tmp_path / ".ssh").mkdir(mode=0o700)
    return tmp_path


@pytest.fixture
def found(home: Path) -> Found:
    async def read(text: str, spec: str = "app1", nodes: dict[str, str] | None = None) -> Target:
        (home / ".ssh/config").write_text(text)
        hosts = await SSH(SSH.Settings(), Context(name="shell", nodes=nodes or {}))._get_hosts()
        return await resolve_target(spec, hosts._settings)

    return read


@pytest.mark.parametrize(
    "config",
    [
        "{host}    Port {port} # behind the office router\n",
        "{host}    Port={port}\n    ConnectTimeout 5s\n    ServerAliveInterval 1m\n",
        "{host}    Port {port}\n\nHost *\n    IdentityFile ~/.ssh/id_ed25519\n    IdentityFile ~/.ssh/id_not_there\n",
        "# B\xfcro\n{host}    Port {port}\n",
        "{host}    Include ports.conf\n\nHost other\n    Port 1\n",
    ],
    ids=["comment", "times", "missing-key", "latin-1", "include"],
)
async def test_a_configuration_that_openssh_takes_leads_to_the_host(home: Path, network: Network, config: str) -> None:
    server = await network.server()
    write_key(network.client_key, home / ".ssh/id_ed25519")
    (home / ".ssh/ports.conf").write_text(f"Port {server.port} # office\n")
    (home / ".ssh/config").write_bytes(config.format(host=HOST, port=server.port).encode("latin-1"))
    key = server.key.export_public_key().decode()
    (home / ".ssh/known_hosts").write_text(f"10.0.1.9\n[127.0.0.1]:{server.port} {key}")
    shells = SSH(SSH.Settings(), Context(name="shell"))
    try:
        assert (await shells.on("app1").run(["echo", "here"])).stdout == "here\n"
    finally:
        await shells.close()
    assert server.logins == ["deploy"]


async def test_times_may_have_units_and_none_is_the_default(found: Found) -> None:
    timed = await found(f"{HOST}    ConnectTimeout 1m30s\n    ServerAliveInterval 1m\n")
    assert (timed.timeout_s, timed.options["keepalive_interval"]) == (90.0, 60.0)
    none = await found(f"{HOST}    ConnectTimeout none\n")
    assert (none.timeout_s, none.options["keepalive_interval"]) == (5.0, 10.0)


@pytest.mark.parametrize(
    ("lines", "command", "jump"),
    [
        ("ProxyCommand nc %h %p\n ProxyJump bastion", "nc 127.0.0.1 22", ""),
        ("ProxyJump bastion\n ProxyCommand nc %h %p", "", "bastion"),
        ("ProxyCommand none\n ProxyJump bastion", "", ""),
        ("ProxyJump ssh://me@bastion:2222", "", "me@bastion:2222"),
        ("ProxyJump ssh://me@b1:2222/,b2", "", "me@b1:2222,b2"),
        ("ProxyJump bastion-%n", "", "bastion-app1"),
        ("ProxyJump [::1]:2222", "", "[::1]:2222"),
    ],
)
async def test_the_first_of_proxy_command_and_proxy_jump_counts(
    found: Found, lines: str, command: str, jump: str
) -> None:
    told = await found(f"Host app1\n HostName 127.0.0.1\n {lines}\n")
    assert told.proxy_jump == jump
    assert (told.proxy_command.command if told.proxy_command else "") == command


async def test_match_blocks_count_as_openssh_evaluates_them(found: Found) -> None:
    text = (
        "Match final host 127.0.0.1\n Port 2201\nMatch host app1 exec true\n User ops\nHost app1\n HostName 127.0.0.1\n"
    )
    told = await found(text)
    assert (told.configuration.port, told.configuration.user) == (2201, "ops")


async def test_the_address_of_a_node_is_its_host_name_also_for_match_and_tokens(found: Found, home: Path) -> None:
    text = "Match host 127.0.0.2\n User ops\n IdentityFile ~/.ssh/%h.%r\n"
    told = await found(text, "db1", {"db1": "127.0.0.2"})
    assert (told.configuration.host, told.configuration.user) == ("127.0.0.2", "ops")
    assert told.configuration.get_paths("identityfile") == (home / ".ssh/127.0.0.2.ops",)


async def test_a_host_name_in_the_configuration_comes_before_the_address_of_the_node(found: Found) -> None:
    assert (
        await found("Host db1\n HostName 127.0.0.3\n", "db1", {"db1": "127.0.0.2"})
    ).configuration.host == "127.0.0.3"
    assert (await found("Host other\n Port 1\n", "db1", {"db1": "127.0.0.2"})).configuration.host == "127.0.0.2"


@pytest.mark.parametrize("host", ["-oProxyCommand=touch x", "a b", "a;touch x", "$(touch x)", "a\nb"])
async def test_what_is_no_host_name_is_given_to_no_program(
    network: Network, monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.chdir(network.folder)
    for shells, name in ((network.shells(), host), (network.shells({"app1": host}), "app1")):
        assert "is not a valid host name" in await refusal(shells.on(name))
    assert not (network.folder / "x").exists()


async def test_a_command_of_the_configuration_that_hangs_is_ended_and_told(
    found: Found, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(plugins.ssh.openssh, "COMMAND_TIMEOUT_S", 0.5)
    with pytest.raises(ValueError, match=r"did not finish within 0.5 s; check `Match exec` commands"):
        await found(f'Match exec "echo $$ > {home}/pid; exec sleep 60"\n Port 1\n')
    command = int((home / "pid").read_text())
    for _ in range(500):
        if not psutil.pid_exists(command) or psutil.Process(command).status() == psutil.STATUS_ZOMBIE:
            return
        await asyncio.sleep(0.01)
    pytest.fail("the command still runs")


async def test_what_openssh_refuses_is_told_in_its_words(found: Found) -> None:
    with pytest.raises(ValueError, match=r"^line 2: Bad port 'many'"):
        await found("Host app1\n Port many\n")


@pytest.mark.parametrize(
    ("allowed", "offered"),
    [
        ([SLOW_CIPHER, "aes128-ctr", FAST_CIPHER], [FAST_CIPHER, SLOW_CIPHER, "aes128-ctr"]),
        ([SLOW_CIPHER, "aes128-ctr"], [SLOW_CIPHER, "aes128-ctr"]),
        (["aes256-ctr", FAST_CIPHER], ["aes256-ctr", FAST_CIPHER]),
    ],
)
async def test_a_faster_cipher_is_preferred_only_if_allowed(
    found: Found, allowed: list[str], offered: list[str]
) -> None:
    target = await found(f"{HOST}Ciphers {','.join(allowed)}\n")
    assert list(target.options["encryption_algs"]) == offered


async def test_no_host_is_contacted_without_the_client(network: Network, monkeypatch: pytest.MonkeyPatch) -> None:
    server = await network.server()
    network.know(server)
    network.alias("db1", server.port)
    monkeypatch.setenv("PATH", str(network.folder))
    assert "install the package openssh-client" in await refusal(network.shells().on("db1"))
    assert server.logins == []
