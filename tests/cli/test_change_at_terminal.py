"""At a terminal, `plan` and `run` print the short form, and `run` asks; scripts get everything, and no question."""

import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.cli.conftest import Typist, environment, watchkeeper
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

Start = Callable[..., Typist]


@pytest.fixture
def cluster(tmp_path: Path) -> tuple[str, str]:
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))
    return "--cluster", str(tmp_path / "shop.toml")


@pytest.fixture
def start(tmp_path: Path, cluster: tuple[str, str]) -> Iterator[Start]:
    typists: list[Typist] = []

    def start(*words: str, encoding: str = "utf-8") -> Typist:
        variables = {**environment(tmp_path), "TERM": "xterm", "NO_COLOR": "", "PYTHONIOENCODING": encoding}
        typists.append(Typist([sys.executable, "-m", "console", *cluster, *words], variables))
        return typists[-1]

    yield start
    for typist in typists:
        os.close(typist.master)


def test_a_plan_is_short_and_coloured_unless_details_are_asked_for(start: Start) -> None:
    short = start("plan", "drain", "app2")
    text = short.read_until("--details")
    assert "\x1b[32m● SAFE" in text
    assert "set server" not in text
    assert short.ended() == 0
    full = start("plan", "drain", "app2", "--details")
    assert "set server app/app2 state drain" in full.read_until("options for")
    assert full.ended() == 0


def test_a_terminal_without_symbols_gets_words(start: Start) -> None:
    typist = start("plan", "drain", "app2", encoding="ascii")
    text = typist.read_until("ok: 6 checks passed")
    assert "SAFE: can still lose 1 server\r\nserving 3 to 2 of 3" in text
    assert "step 1: Drain app2" in text
    assert typist.ended() == 0


@pytest.mark.parametrize(
    ("answer", "ending", "code"),
    [("yes", "Done in", 0), ("db2", "Done in", 0), ("y", "Not confirmed: nothing was changed", 3)],
)
def test_run_shows_the_plan_and_asks(start: Start, answer: str, ending: str, code: int) -> None:
    typist = start("run", "restart", "db2")
    assert "Stop the service of db2" in typist.read_until("reason: ")
    typist.type("kernel update")
    typist.read_until("Type yes to confirm: ")
    typist.type(answer)
    typist.read_until(ending)
    assert typist.ended() == code


def test_yes_does_not_confirm_a_named_harm(start: Start) -> None:
    typist = start("run", "add-secondary", "db4", "--votes", "1", "--reason", "growth")
    assert "CAUTION" in typist.read_until("Type db4 to confirm: ")
    typist.type("yes")
    typist.read_until("Not confirmed: nothing was changed")
    assert typist.ended() == 3


@pytest.mark.parametrize("key", ["C", "D"])
def test_one_key_ends_the_question(start: Start, key: str) -> None:
    typist = start("run", "drain", "app2")
    typist.read_until("reason: ")
    typist.control(key)
    assert typist.ended() == 130


def test_json_is_never_mixed_with_a_question(start: Start) -> None:
    typist = start("run", "drain", "app2", "--json")
    assert "Drain app2" not in typist.read_until("Not confirmed: give --yes and --reason TEXT")
    assert typist.ended() == 2


def test_a_script_gets_all_details_and_no_question(tmp_path: Path, cluster: tuple[str, str]) -> None:
    code, text, _ = watchkeeper(tmp_path, *cluster, "plan", "drain", "app2")
    assert (code, text.splitlines()[-1]) == (0, "options for `run`: --yes --reason TEXT")
    assert "  ok: lb1 accepts changes: yes\n" in text
    assert "  1: drain app2 on every load balancer\n" in text
    assert watchkeeper(tmp_path, *cluster, "run", "drain", "app2", typed="why\nyes\n")[0] == 2
