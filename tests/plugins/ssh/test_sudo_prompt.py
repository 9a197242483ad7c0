"""The question for the sudo password, at a real terminal and with the real sshd and sudo."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.live.terminal import Terminal
from tests.plugins.support.sudo_host import PASSWORD, SudoHost

pytestmark = pytest.mark.thorough
QUESTION = r"sudo password on \w+ \(not stored; Enter skips it\):$"
NAMES = ("app1", "db1")
NODE = """
[[nodes]]
name = "{name}"
address = "127.0.0.1"
port = {port}
roles = ["app"]
service = {{ plugin = "command", start = ["true"], stop = ["true"], state = ["sudo", "-n", "touch", "{proof}"] }}
"""


@pytest.fixture
def command(sudo_host: SudoHost, tmp_path: Path) -> list[str]:
    shell = f'plugin = "ssh"\nconfig = "{tmp_path}/config"\nusername = "ops"\nconnect_timeout_s = 30\n'
    nodes = "".join(NODE.format(name=name, port=port, proof=tmp_path / name) for port, name in enumerate(NAMES, 1))
    (tmp_path / "shop.toml").write_text(f'name = "shop"\n[shell]\n{shell}ask_sudo_password = true\n{nodes}')
    program = ["env", "TERM=xterm-256color", "LC_ALL=C.UTF-8", sys.executable, "-m", "console"]
    return [*program, "--cluster", f"{tmp_path}/shop.toml", "--state-dir", f"{tmp_path}/state"]


def test_plain_mode_asks_once_and_stores_nothing(command: list[str], tmp_path: Path) -> None:
    with Terminal([*command, "--plain"]) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type("a wrong password\n")
        terminal.wait_for(rf"did not accept the password\.\n{QUESTION}")
        terminal.type(f"{PASSWORD}\n")
        terminal.wait_for("shop>")
        terminal.type("hosts\n")
        terminal.wait_for(r"(?s)answers in.*answers in.*shop>")
    assert all((tmp_path / name).exists() for name in NAMES)
    assert terminal.output.count("sudo password on") == 2
    assert "$hidden" not in terminal.output
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"$hidden" in path.read_bytes()]


def test_the_console_asks_before_its_first_screen(command: list[str]) -> None:
    with Terminal(command) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type("\n")
        terminal.wait_for(r"(?s)app1.*db1")
    assert terminal.output.count("sudo password on") == 1


def test_ctrl_c_ends_the_question(command: list[str]) -> None:
    with Terminal([*command, "status"]) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type("\x03")
        assert terminal.process.wait(60) == 130


def test_a_script_is_not_asked(command: list[str], sudo_host: SudoHost) -> None:
    result = subprocess.run([*command, "hosts"], input=f"{PASSWORD}\n", capture_output=True, text=True, check=True)
    assert all("a password is required" in line for line in sudo_host.read_log().strip().split("\n"))
    assert not result.stderr


def test_plain_mode_asks_again_and_the_refusal_says_how(command: list[str], tmp_path: Path) -> None:
    with Terminal([*command, "--plain"]) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type("\n")
        terminal.wait_for("shop>")
        terminal.type("plan stop app1 --details\n")
        terminal.wait_for(r"(?s)type\s+`:sudo`.*shop>$")
        for password, result in (("wrong", "did not accept"), (PASSWORD, "sudo works on app1 and db1")):
            terminal.type(":sudo\n")
            terminal.wait_for(QUESTION)
            terminal.type(f"{password}\n")
            terminal.wait_for(rf"(?s){result}.*shop>$")
        terminal.type("hosts\n")
        terminal.wait_for(r"(?s)answers in.*answers in.*shop>")
    assert all((tmp_path / name).exists() for name in NAMES)
    assert "$hidden" not in terminal.output


def test_the_console_takes_a_changed_password(command: list[str], sudo_host: SudoHost, tmp_path: Path) -> None:
    with Terminal(command) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type(f"{PASSWORD}\n")
        terminal.wait_for(r"(?s)SERVERS.*db1")
        sudo_host.set_password("another $hidden")
        terminal.type(":sudo\r")
        terminal.wait_for("Your sudo password for shop")
        terminal.type("another $hidden\r")
        terminal.wait_for("sudo works on app1 and db1")
    assert "$hidden" not in terminal.output
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"$hidden" in path.read_bytes()]


@pytest.mark.parametrize("answer", ["", "y"])
def test_a_typed_host_gets_the_password_only_after_a_yes(command: list[str], tmp_path: Path, answer: str) -> None:
    service = NODE.format(name="", port=0, proof=tmp_path / "lb1").splitlines()[-1]
    with (tmp_path / "shop.toml").open("a") as file:
        file.write(f"[roles.app]\n{service}\n")
    with Terminal([*command, "plan", "add-server", "lb1=localhost:3"]) as terminal:
        terminal.wait_for(QUESTION)
        terminal.type(f"{PASSWORD}\n")
        terminal.wait_for(r"lb1 \(localhost:3\) is not in the cluster file. Send")
        terminal.type(f"{answer}\n")
        while terminal.read(1) or terminal.process.poll() is None:
            pass
    assert (tmp_path / "lb1").exists() is bool(answer), terminal.output
