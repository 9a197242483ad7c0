"""The plugin and the OpenSSH client get the same result from the same configuration, with the OpenSSH server."""

import asyncio
import getpass
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from console.ports.protocols import ShellError
from tests.plugins.support.ssh_daemon import sshd
from tests.plugins.support.ssh_server import Network

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed (openssh-client)"),
]
USER = getpass.getuser()
DEFAULTS = """
Host bastion
    IdentityFile {folder}/client_key
Host *
    HostName 127.0.0.1
    Port {port}
    User {user}
    UserKnownHostsFile {folder}/known_hosts
    GlobalKnownHostsFile none
    StrictHostKeyChecking yes
    BatchMode yes
    ConnectTimeout 30
"""
KEY = "IdentityFile {folder}/client_key\n"
CLOSED_PORT = "Port 1\nHostKeyAlias [127.0.0.1]:{port}\n"
ROUTES = {
    "ssh -W": (KEY + "ProxyCommand ssh -F {folder}/config -W %h:%p bastion", True),
    "ssh -W with a user": (KEY + "ProxyCommand ssh -F {folder}/config -q -W '[%h]:%p' %r@bastion", True),
    "ssh -W to a closed port": (KEY + CLOSED_PORT + "ProxyCommand ssh -F {folder}/config -W %h:%p bastion", False),
    "nc": (KEY + "ProxyCommand nc %h %p", True),
    "nc on the bastion": (KEY + "ProxyCommand ssh -F {folder}/config bastion nc -q0 %h %p", True),
    "nc passes the socket": (KEY + "ProxyCommand nc -F %h %p\nProxyUseFdpass yes", True),
    "nc passes no socket": (KEY + "ProxyCommand nc -F %h 1\nProxyUseFdpass yes", False),
    "tokens": (KEY + "ProxyCommand sh -c 'test %n/%r/100%% = db1/{user}/100%% && exec nc %h %p'", True),
    "shell variable": (KEY + CLOSED_PORT + "ProxyCommand env HOME={port} sh -c 'nc %h ${{HOME}}'", True),
    "closed stderr": (KEY + "ProxyCommand nc %h %p 2>&-", True),
    "missing program": (KEY + "ProxyCommand {folder}/missing %h %p", False),
    "ProxyJump": (KEY + "ProxyJump bastion", True),
    "two jumps": (KEY + "ProxyJump {user}@bastion:{port},second\nHost second\n" + KEY, True),
    "jump behind a proxy": (
        KEY + "ProxyJump second\nHost second\n" + KEY + "ProxyCommand ssh -F {folder}/config -W %h:%p bastion",
        True,
    ),
    "Include": ("Include {folder}/included*", True),
    "Match": ("Match originalhost db1 exec true\n" + KEY, True),
    "Match that fails": ("Match originalhost db1 exec false\n" + KEY, False),
    "unknown HostKeyAlias": (KEY + "HostKeyAlias other", False),
}
SIGNED = "IdentityFile {folder}/signed\n"
ONLY = "IdentitiesOnly yes\n"
MOVED = "CertificateFile {folder}/moved.pub\n"
LOGINS = {
    # name: configuration, content of the agent, files that are removed, result
    "certificate beside a key": (SIGNED, "", (), True),
    "certificate beside a key of the agent": (SIGNED, "key", (), True),
    "the same with IdentitiesOnly": (SIGNED + ONLY, "key", (), True),
    "the same without the private file": (SIGNED + ONLY, "key", ("signed",), True),
    "certificate in the agent": ("", "both", ("signed-cert.pub",), True),
    "certificate in the agent and in a file": (SIGNED + ONLY, "both", (), True),
    "certificate of the agent is not named": (SIGNED + ONLY, "both", ("signed-cert.pub",), False),
    "certificate in the agent without its key": (SIGNED + ONLY, "certificate", ("signed", "signed.pub"), True),
    "CertificateFile": (SIGNED + MOVED, "", ("signed-cert.pub",), True),
    "CertificateFile with the agent": (MOVED, "key", ("signed", "signed-cert.pub"), True),
    "IdentityFile is the certificate": ("IdentityFile {folder}/signed-cert.pub\n" + ONLY, "both", ("signed",), True),
    "no certificate": (SIGNED, "key", ("signed-cert.pub",), False),
    "IdentityAgent none": ("IdentityAgent none", "both", (), False),
}


def run(*argv: str | Path) -> None:
    subprocess.run(argv, check=True, capture_output=True, stdin=subprocess.DEVNULL)


def generate_key(path: Path, kind: str = "ed25519") -> None:
    run("ssh-keygen", "-t", kind, *(("-b", "2048") if kind == "rsa" else ()), "-N", "", "-f", path)


async def compare(network: Network, port: int, lines: str) -> tuple[bool, bool]:
    """Whether ssh, and whether the plugin, can run a command on db1."""
    config = network.folder / "config"
    config.write_text(f"Host db1\n{lines}{DEFAULTS}".format(folder=network.folder, port=port, user=USER))
    argv = ["ssh", "-F", str(config), "db1", "echo", "here"]
    openssh = await asyncio.to_thread(subprocess.run, argv, capture_output=True, stdin=subprocess.DEVNULL)
    shells = network.shells(agent=True)
    try:
        output = (await shells.on("db1").run(["echo", "here"])).stdout
    except ShellError:
        output = ""
    await shells.close()
    return openssh.stdout == b"here\n", output == "here\n"


@pytest.fixture
def agent(network: Network, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The socket of an empty ssh-agent."""
    path = network.folder / "agent"
    monkeypatch.setenv("SSH_AUTH_SOCK", str(path))
    with subprocess.Popen(["ssh-agent", "-D", "-a", path], stdout=subprocess.PIPE) as process:
        assert process.stdout
        process.stdout.readline()
        yield path
        process.terminate()


@pytest.mark.parametrize(("lines", "connects"), ROUTES.values(), ids=ROUTES)
@pytest.mark.usefixtures("agent")
async def test_a_route_works_if_it_works_with_ssh(network: Network, lines: str, connects: bool) -> None:
    if "nc " in lines and not shutil.which("nc.openbsd"):
        pytest.skip("nc is not installed (netcat-openbsd)")
    (network.folder / "included.conf").write_text(KEY.format(folder=network.folder))
    with sshd(network) as port:
        assert await compare(network, port, lines) == (connects, connects)


@pytest.mark.parametrize("kind", ["ed25519", "rsa"])
@pytest.mark.parametrize("case", LOGINS)
@pytest.mark.usefixtures("agent")
async def test_a_certificate_logs_in_if_it_does_with_ssh(network: Network, case: str, kind: str) -> None:
    lines, in_agent, removed, connects = LOGINS[case]
    folder = network.folder
    generate_key(folder / "authority")
    generate_key(folder / "signed", kind)
    run("ssh-keygen", "-s", folder / "authority", "-I", "test", "-n", USER, folder / "signed.pub")
    shutil.copy(folder / "signed-cert.pub", folder / "moved.pub")
    if in_agent:
        run("ssh-add", *(["-k"] if in_agent == "key" else []), folder / "signed")
    if in_agent == "certificate":
        run("ssh-add", "-d", "-k", folder / "signed")
    for name in removed:
        (folder / name).unlink()
    with sshd(network, f"TrustedUserCAKeys {folder}/authority.pub") as port:
        assert await compare(network, port, lines) == (connects, connects)


@pytest.mark.parametrize("value", ["{folder}/agent", "$OTHER_AGENT", "${{OTHER_AGENT}}"])
async def test_identity_agent_selects_the_agent(
    network: Network, agent: Path, monkeypatch: pytest.MonkeyPatch, value: str
) -> None:
    run("ssh-add", network.folder / "client_key")
    monkeypatch.delenv("SSH_AUTH_SOCK")
    monkeypatch.setenv("OTHER_AGENT", str(agent))
    with sshd(network) as port:
        assert await compare(network, port, f"IdentityAgent {value}") == (True, True)


@pytest.mark.parametrize(
    ("principal", "validity", "lines", "connects"),
    [
        ("127.0.0.1", "+1d", "", True),
        ("127.0.0.1", "+1d", "ProxyCommand ssh -F {folder}/config -W %h:%p bastion", True),
        ("127.0.0.1", "-2d:-1d", "", False),
        ("db1.example.com", "+1d", "", False),
        ("db1.example.com", "+1d", "HostKeyAlias db1.example.com", True),
    ],
)
@pytest.mark.usefixtures("agent")
async def test_a_host_certificate_is_accepted_if_ssh_accepts_it(
    network: Network, principal: str, validity: str, lines: str, connects: bool
) -> None:
    folder = network.folder
    generate_key(folder / "authority")
    generate_key(folder / "host")
    run("ssh-keygen", "-s", folder / "authority", "-I", "test", "-h", "-n", principal, "-V", validity, folder / "host")
    with sshd(network, f"HostKey {folder}/host", f"HostCertificate {folder}/host-cert.pub") as port:
        network.known_hosts.write_text(f"@cert-authority * {(folder / 'authority.pub').read_text()}")
        assert await compare(network, port, KEY + lines) == (connects, connects)
