"""Completion with Tab: the answers of the program, and the scripts in real shells."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from console.cli import COMPLETION_VARIABLE
from console.cli.completion import answer_shell
from console.cli.root import root
from tests.memory import cluster_file

Complete = Callable[[str], list[str]]
APPLICATION_SERVERS = ["app1", "app2", "app3", "app4"]


@pytest.fixture
def clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of the user's cluster files, with `prod.toml`; the cache is empty."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    folder = tmp_path / "config/watchkeeper/clusters"
    folder.mkdir(parents=True)
    (folder / "prod.toml").write_text(cluster_file())
    return folder


@pytest.fixture
def complete(clusters: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Complete:
    def answer(line: str) -> list[str]:
        monkeypatch.setenv("COMP_WORDS", f"watchkeeper {line}")
        monkeypatch.setenv("COMP_CWORD", str(len(line.split(" "))))
        assert answer_shell(COMPLETION_VARIABLE, "bash_complete") == 0
        return [item.removeprefix("plain,") for item in capsys.readouterr().out.split()]

    return answer


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("stat", ["status"]),
        ("run dr", ["drain"]),
        ("run drain app", APPLICATION_SERVERS),
        ("run drain app2 --rea", ["--reason"]),
        ("run drain app2 --reason ", []),
        ("run drain --at-deadline e", ["extend", "end-sessions"]),
        ("plan step-down --to db2", ["db2"]),
        ("logs lb", ["lb1", "lb2"]),
        ("runbook show rolling-pa", ["rolling-patch"]),
        ("runbook run drain app1 app", APPLICATION_SERVERS),
        ("--cluster ", ["prod", "lab"]),
        ("status --cluster ./", ["file,./"]),
        ("init --out ", ["file,"]),
        ("serve --host ", []),
        ("completion z", ["zsh"]),
        ("no-such-command app", []),
    ],
)
def test_commands_options_and_names_are_completed(complete: Complete, line: str, expected: list[str]) -> None:
    assert complete(line) == expected


def test_nodes_are_those_of_the_cluster_that_the_line_names(complete: Complete, clusters: Path) -> None:
    (clusters / "test.toml").write_text('[[nodes]]\nname = "web1"\n[[nodes]]\nname = "w $(reboot)"\n')
    assert complete("--cluster test run drain ") == ["web1"]
    assert complete("run drain --cluster test w") == ["web1"]
    assert complete("run drain ") == [], "several clusters, and none is selected"


@pytest.mark.parametrize("content", [b"[[nodes", b"nodes = 5", b"[[nodes]]\nname = 5", b"\xff\x00"])
def test_a_damaged_cluster_file_gives_no_names_and_no_error(complete: Complete, clusters: Path, content: bytes) -> None:
    (clusters / "prod.toml").write_bytes(content)
    assert complete("run drain ") == []


def test_a_damaged_or_outdated_cache_is_replaced(complete: Complete, tmp_path: Path) -> None:
    complete("")
    cache = tmp_path / "cache/watchkeeper/commands.json"
    current = cache.read_text()
    for stored in ("{", current.replace('"installation":"', '"installation":"old').replace("status", "statistics")):
        cache.write_text(stored)
        assert complete("stat") == ["status"]
        assert cache.read_text() == current


def test_with_the_cache_no_command_and_no_network_library_is_loaded(complete: Complete) -> None:
    complete("run drain app")
    result = subprocess.run(
        [sys.executable, "-X", "importtime", "-m", "console"],
        env={**os.environ, COMPLETION_VARIABLE: "bash_complete"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert "plain,app2" in result.stdout
    modules = [line.rpartition("|")[2].strip() for line in result.stderr.splitlines()]
    assert not [name for name in modules if name.startswith(("console.change", "pymongo", "asyncssh", "httpx"))]


PRESS_TAB = {
    "bash": "COMP_WORDS=(watchkeeper run drain app) COMP_CWORD=3; _watchkeeper_completion watchkeeper; "
    'printf "%s\\n" "${COMPREPLY[@]}"',
    "zsh": "compadd() { print -l $completions }; words=(watchkeeper run drain app) CURRENT=4; _watchkeeper_completion",
    "fish": "complete --do-complete 'watchkeeper run drain app'",
}


@pytest.mark.thorough
@pytest.mark.usefixtures("clusters")
@pytest.mark.parametrize("shell", PRESS_TAB)
def test_the_script_works_in_its_shell(shell: str) -> None:
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    script = CliRunner().invoke(root, ["completion", shell]).stdout
    start = "autoload -U compinit; compinit -Du\n" if shell == "zsh" else ""
    result = subprocess.run([shell, "-c", f"{start}{script}\n{PRESS_TAB[shell]}"], capture_output=True, text=True)
    assert (result.stdout.split(), result.stderr) == (APPLICATION_SERVERS, "")
