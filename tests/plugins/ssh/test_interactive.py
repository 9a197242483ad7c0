"""The operator's shell, with the OpenSSH client and server, and with the console in a real terminal."""

import asyncio
import getpass
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest

from console.api import ShellError
from console.change.journal.past_changes import read_newest_records
from tests.live.terminal import Terminal
from tests.memory import cluster_file
from tests.plugins.support import console_with_change
from tests.plugins.support.ssh_daemon import sshd
from tests.plugins.support.ssh_server import Network

pytestmark = [pytest.mark.thorough, pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed")]

PLAIN_SHELL = "ForceCommand env PS1=remote: sh"


def log_in(argv: Sequence[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, input="echo $((6 * 7))", capture_output=True, text=True, timeout=60, check=False)


async def test_it_takes_the_route_user_and_host_keys_of_the_console(network: Network) -> None:
    with sshd(network, PLAIN_SHELL) as port:
        known_hosts = network.folder / "100% known"
        known_hosts.write_text(network.known_hosts.read_text().replace("127.0.0.1", "db1"))
        known_hosts.write_text(known_hosts.read_text() + known_hosts.read_text().replace("db1", "gate"))
        network.alias("*", port, "ProxyJump gate", "UserKnownHostsFile /dev/null", host=None)
        nodes = {"db1": "127.0.0.1", "gate": "127.0.0.1"}
        shells = network.shells(nodes, username=getpass.getuser(), known_hosts=str(known_hosts))
        argv = await shells.make_login_argv("db1")
        result = await asyncio.to_thread(log_in, argv)
    assert result.stdout == "42\n", result.stderr
    assert any(word.startswith("ProxyCommand=") and word.endswith("-- gate") for word in argv)


async def test_the_configuration_cannot_lift_the_restrictions(network: Network) -> None:
    with sshd(network, PLAIN_SHELL) as port:
        network.known_hosts.write_text("")
        network.alias("db1", port, "StrictHostKeyChecking no", "EscapeChar ~", "PermitLocalCommand yes")
        program, *arguments = await network.shells(username=getpass.getuser()).make_login_argv("db1")
        result = await asyncio.to_thread(log_in, [program, *arguments])
        options = await asyncio.to_thread(log_in, [program, "-G", *arguments])
    assert (result.returncode, "Host key verification failed" in result.stderr) == (255, True)
    assert {"escapechar none", "permitlocalcommand no"} <= set(options.stdout.splitlines())


@pytest.mark.parametrize("host", ["-oProxyCommand=id", "-oProxyCommand=id@db1", "db1 -v", "$(id),db1"])
async def test_a_name_cannot_be_an_option(network: Network, host: str) -> None:
    with pytest.raises(ShellError, match="is not a valid"):
        await network.shells().make_login_argv(host)


@contextmanager
def open_console(network: Network) -> Iterator[Terminal]:
    """On a cluster in memory, whose hosts are all one SSH server. It must accept all their logins at once."""
    with sshd(network, PLAIN_SHELL, "MaxStartups 100") as port:
        network.alias("*", port)
        settings = f'config = "{network.folder}/config"\nusername = "{getpass.getuser()}"\ninteractive = true'
        memory = '[shell]\nplugin = "memory"\nworld = "default"'
        file = network.folder / "memory.toml"
        file.write_text(cluster_file().replace(memory, f'[shell]\nplugin = "ssh"\n{settings}'))
        environment = ["env", "--unset=COLUMNS", "--unset=LINES", "TERM=xterm-256color", "LC_ALL=C.UTF-8"]
        environment.append(f"CHANGE_TRIGGER={network.folder}/trigger")
        arguments = ["--cluster", str(file), "--state-dir", str(network.folder)]
        with Terminal([*environment, sys.executable, "-m", console_with_change.__name__, *arguments]) as terminal:
            terminal.wait_for("(?s)HEALTHY.*S shell")
            yield terminal


def list_kinds(folder: Path) -> list[str]:
    return [record.kind for record in read_newest_records(None, folder)]


def find_ssh(terminal: Terminal) -> psutil.Process:
    [ssh] = (child for child in psutil.Process(terminal.process.pid).children() if "-t" in child.cmdline())
    return ssh


def test_a_change_continues_and_nothing_is_drawn_into_the_shell(network: Network) -> None:
    with open_console(network) as terminal:
        terminal.type("S")
        terminal.wait_for("(?s)Shell on app1.*remote:$")
        output = terminal.output
        (network.folder / "trigger").touch()
        while "plan.finished" not in list_kinds(network.folder):
            terminal.read(0.2)
        records = {record.kind: record for record in read_newest_records(None, network.folder)}
        assert records["shell.opened"].seq < records["plan.finished"].seq
        assert records["plan.finished"].outcome == "done"
        assert terminal.output == output
        terminal.type("\x03")
        terminal.wait_for("(?s)remote:.*remote:")
        terminal.type("exit 3\r")
        terminal.wait_for("(?s)REPLICA SET.*The shell on app1 has ended with exit status 3")
        terminal.type("?")
        terminal.wait_for("Help ")


def test_after_a_lost_connection_it_waits_for_enter_and_a_signal_ends_the_next_shell(network: Network) -> None:
    with open_console(network) as terminal:
        terminal.type("S")
        terminal.wait_for("remote:")
        terminal.type("kill -9 $PPID\r")
        terminal.wait_for("Press Enter to return")
        terminal.type("q\x03\r")
        terminal.wait_for("(?s)REPLICA SET.*exit status 255")
        terminal.type("S")
        terminal.wait_for("remote:")
        ssh = find_ssh(terminal)
        terminal.send_signal(signal.SIGTERM)
        terminal.read_during(terminal.process.wait, 60)
        assert (terminal.process.returncode, ssh.is_running()) == (128 + signal.SIGTERM, False)
