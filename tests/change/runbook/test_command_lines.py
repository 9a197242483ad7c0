"""The words of a command, and the mistakes in a stage with a command or a URL."""

import json
import re
import shlex
from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.command_lines import fill_words
from console.change.runbook.typed_commands import check_typed_command, quote_stored_commands
from plugins._commands.facts import UPDATE_COMMANDS
from tests.change.runbook.commands import INSTALL

COMMAND = 'command = ["install", "{file}", "/etc/app.conf"]'
GUIDE = Path(__file__).parents[3] / "docs/how-to/write-a-runbook.md"


@pytest.mark.parametrize("value", ["a b", "it's", '"', "a; reboot", "$(reboot)", "{file}", "a\nreboot"])
def test_a_value_stays_one_word(value: str) -> None:
    assert fill_words(["cp", "{file}", "/etc/{file}"], {"file": value}) == ("cp", value, f"/etc/{value}")


def test_a_value_cannot_become_an_option() -> None:
    with pytest.raises(ValueError, match="begins with a dash, so rm would take it for an option"):
        fill_words(["rm", "{file}"], {"file": "-rf"})
    assert fill_words(["rm", "--", "{file}"], {"file": "-rf"}) == ("rm", "--", "-rf")


def test_the_braces_of_other_programs_are_kept() -> None:
    words = ("find", "${file}", "%{file}", "{}")
    assert fill_words(words, {"file": "x"}) == words


@pytest.mark.parametrize(
    "words",
    [
        ["bash", "-Eeuc", "echo {file}"],
        ["bash", "-ceuo", "pipefail", "{file}"],
        ["bash", "--rcfile", "/etc/rc", "-c", "--", "{file}"],
        ["sh", "-c", "cat<{file}"],
        ["flock", "/run/lock", "-c", "echo {file}"],
        ["flock", "/run/lock", "-c", "{file}"],
        ["su", "app", "--command={file}"],
        ["su", "-s", "/bin/sh", "app", "-c", "/opt/{file}"],
        ["unknown-program", "run", "cat {file}"],
        ["ssh", "-F", "/etc/ssh.conf", "app1", "echo", "{file}"],
        ["timeout", "5", "/usr/bin/ssh", "app1", "cat", "/etc/{file}"],
        ["sh", "-c", 'ssh app1 cat "$1"', "sh", "{file}"],
        ["watch", "cat", "{file}"],
        ["scp", "a", "app1:/srv/{file}"],
    ],
    ids=" ".join,
)
def test_where_a_shell_may_read_a_value_it_has_none_of_its_characters(words: list[str]) -> None:
    for value in ("a b", "a;b", "$(b)", "`b`", "a\nb", "'", '"', "*", "~", "a>b", "a\\", "#", "{a,b}"):
        with pytest.raises(ValueError, match="a shell may read it there"):
            fill_words(words, {"file": value})
    assert fill_words(words, {"file": "v1.2_a-b"})[-1] == words[-1].replace("{file}", "v1.2_a-b")


@pytest.mark.parametrize(
    "words",
    [
        ["sh", "/opt/x.sh", "-c", "{file}"],
        ["bash", "-e", "/opt/x.sh", "{file}"],
        ["sh", "-c", 'cat "$1"', "sh", "{file}"],
        ["cp", "/etc/ssh/sshd_config", "{file}"],
        ["cp", "/root/.ssh", "{file}"],
    ],
    ids=" ".join,
)
def test_elsewhere_a_value_may_have_any_character(words: list[str]) -> None:
    assert fill_words(words, {"file": "a b; c"})[-1] == "a b; c"


def test_a_value_cannot_be_the_script_of_a_shell() -> None:
    with pytest.raises(ValueError, match="a shell would run the value"):
        fill_words(["sh", "-c", "{file}"], {"file": "reboot"})


def test_a_value_cannot_become_an_option_within_a_script() -> None:
    with pytest.raises(ValueError, match="begins with a dash"):
        fill_words(["sh", "-c", "rm {file}"], {"file": "-rf"})
    assert fill_words(["sh", "-c", 'echo "$1"', "sh", "{file}"], {"file": "-n"})[-1] == "-n"


@pytest.mark.parametrize("words", [["awk", "{print}"], ["sh", "-c", "df | awk '{print}'"], ["jq", "{name}", "{file}"]])
def test_a_script_may_have_its_own_names_in_braces(words: list[str]) -> None:
    runbook = Runbook.decode("t", INSTALL.replace(COMMAND, f"command = {json.dumps(words)}"), Path("t.toml"))
    filled = runbook.table.stages[0].stages[1].fill_command({"file": "x"})
    assert filled == tuple(word.replace("{file}", "x") for word in words)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("echo 'a", "no valid shell text"),
        ("true\nif true; then", "no valid shell text"),
        ("-y", "expected a program"),
        ("# dnf upgrade", "expected a program"),
        ("true\r\ntrue", "invisible character"),
    ],
)
def test_a_typed_command_with_a_mistake_is_refused(text: str, problem: str) -> None:
    with pytest.raises(ValueError, match=problem):
        check_typed_command(text)


@pytest.mark.parametrize(
    "text",
    [
        "mongosh mongodb://app:Planted1@db1",
        "mongosh -u admin --password Planted1 --file /srv/migrate.js",
        "mongosh --password=Planted1",
        "mongosh -u admin -p Planted1",
        "mongosh --password \\\n\tPlanted1",
        "mysql -pPlanted1",
        "deploy --token Planted1",
        "curl -u user:Planted1 https://example.com/a",
        "curl -H 'Authorization: Bearer Planted1' https://example.com/a",
        "curl 'https://example.com/a?token=Planted1'",
        "true; PGPASSWORD=Planted1 psql",
        'echo "$(deploy --token Planted1)"',
        "mongosh --eval 'db.createUser({pwd: \"Planted1\"})'",
    ],
)
def test_a_secret_is_refused_in_a_typed_command_and_in_a_list(text: str) -> None:
    with pytest.raises(ValueError, match="seems to have a secret") as typed:
        check_typed_command(text)
    words = json.dumps(shlex.split(text.replace("\\\n", "")))
    with pytest.raises(RunbookError, match="seems to have a secret") as listed:
        Runbook.decode("t", INSTALL.replace(COMMAND, f"command = {words}"), Path("t.toml")).check_commands({})
    assert "Planted1" not in f"{typed.value} {listed.value}"


@pytest.mark.parametrize(
    "text",
    [
        *UPDATE_COMMANDS.values(),
        'mongosh -u admin --password "$(cat /root/pw)" --file /srv/migrate.js',
        'PGPASSWORD="$PW" psql; restic --password-file /root/pw backup',
        'curl -H "Authorization: Bearer $(cat /root/token)" "https://example.com/a?version=2"',
        "sudo -u app mkdir -p cache && sudo -u app cp -a new old",
        "git -C /srv/Shop2027aB checkout 675458d99a49aaa81ebc48cc1575265d48a61765",
        """[ "$(id -u)" = 0 ] && mongosh --eval 'db.users.updateMany({}, {$set: {"a":1}})'""",
        "docker run -u 1000:1000 -p 8080:80 shop:2",
    ],
)
def test_a_command_that_only_says_where_its_secret_is_or_has_none_is_accepted(text: str) -> None:
    assert check_typed_command(text) is None


def test_a_command_of_the_release_before_keeps_its_meaning() -> None:
    stored = {"words": 'echo $HOME "a;b" *', "lines": 'echo "a"; sync', "text": "$HOME"}
    quoted = quote_stored_commands(stored, ["words", "lines"])
    assert quoted == {**stored, "words": "echo '$HOME' 'a;b' '*'"}


@pytest.mark.parametrize(
    ("stage", "problem"),
    [
        ('command = "install a b"', "expected a list of words"),
        ('command = "{file}"', "of the type 'command'"),
        ('command = ["{file}"]', "the program cannot come from a parameter"),
        ('command = ["cat", "{path}"]', "no parameter 'path'"),
        (f'{COMMAND}\nuser = "-g root"', "expected the name of a user"),
        (f'{COMMAND}\ntimeout = "long"', "got 'long'"),
        (f'{COMMAND}\nurl = "/health"', 'add wait = "the URL answers"'),
    ],
)
def test_a_mistake_in_a_stage_is_named(stage: str, problem: str) -> None:
    with pytest.raises(RunbookError, match=re.escape(problem)):
        Runbook.decode("t", INSTALL.replace(COMMAND, stage), Path("t.toml"))


def test_the_runbook_of_the_guide_is_valid_and_short() -> None:
    text = GUIDE.read_text().split("```toml\n")[1].split("```")[0]
    assert len(Runbook.decode("t", text, Path("t.toml")).table.stages[0].stages) == 6
    assert len(text.splitlines()) <= 25
