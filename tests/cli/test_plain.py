"""Plain mode: as a script through a pipe, and interactively in a pseudo-terminal."""

import asyncio
import json
import os
import re
import signal
from pathlib import Path

import click
import pytest

from console.base.values.outcome import Outcome
from console.change.actions.nodes.start import CHOICES_ON_TIMEOUT
from console.change.engine.run import Confirmation
from console.change.journal import Journal
from console.change.values.events import Event, EventKind
from console.cli.commands.change import ask_step_timeout_choice
from console.cli.root import root
from console.session import Session
from tests.change.memory_session import memory_session
from tests.cli.conftest import Typing, Typist, command, environment, watchkeeper
from tests.cluster.pictures import calm
from tests.memory.lease import MemoryLease
from tests.plugins.support.locked_replica_set import PASSWORD, write_locked_cluster

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f]")


def script(tmp_path: Path, *lines: str, options: tuple[str, ...] = ()) -> tuple[int, str, str]:
    _, _, _, *words = command(tmp_path, "plain", *options)
    return watchkeeper(tmp_path, *words, typed="\n".join(lines) + "\n")


def test_a_script_gets_one_answer_for_each_line_without_an_echo(tmp_path: Path) -> None:
    code, out, err = script(tmp_path, "status", "show app2", "topology", "whoami")
    assert (code, err) == (0, "")
    assert "application server app1: health up; pools lb1 ready/up, lb2 ready/up;" in out
    assert "\nnode app2\n" in out
    assert ", accepts writes" in out
    assert "changes are allowed" in out
    assert "plain>" not in out
    assert "show app2" not in out
    assert not CONTROL.search(out)


def test_a_drain_in_a_script_is_confirmed_in_its_line_and_prints_its_events(tmp_path: Path) -> None:
    code, out, _ = script(tmp_path, "drain app2 --reason 'a test' --yes", "servers app2", "journal", "timeline")
    assert code == 0
    assert "step 1: app2 is draining on lb1 (app, web) and lb2 (app, web)" in out
    assert "pools lb1 maint/unknown, lb2 maint/unknown" in out
    assert "a test" in out
    assert "app2 is set to maint in app on lb1, was " in out  # the drain before it may be too short to be seen


def test_a_script_stops_at_the_first_failure_with_its_exit_code(tmp_path: Path) -> None:
    code, out, err = script(tmp_path, "drain app2", "whoami")
    assert code == 2
    assert "Not confirmed: give --yes" in err
    assert "on plain" not in out


def test_a_script_with_keep_going_ends_with_the_worst_exit_code(tmp_path: Path) -> None:
    code, out, _ = script(
        tmp_path, "drain app9 --reason x --yes", "plan freeze db1", "whoami", options=("--keep-going",)
    )
    assert code == 2
    assert "on plain" in out


def test_the_commands_are_those_of_the_command_line(tmp_path: Path) -> None:
    code, out, _ = script(tmp_path, "watchkeeper status --json", "# a comment", "", ":plan drain app2 --json")
    assert code == 0
    status, plan = map(json.loads, out.splitlines())
    assert status["cluster"] == "plain"
    assert plan["title"] == "Drain app2"


def test_an_unknown_command_is_reported_with_the_nearest(tmp_path: Path) -> None:
    for line, says in (("drian app2", "did you mean 'drain'?"), ("show app22", "did you mean 'app2'?")):
        code, _, err = script(tmp_path, line)
        assert code == 2
        assert says in err


def test_the_filter_is_a_pattern_as_on_the_screens(tmp_path: Path) -> None:
    _, out, _ = script(tmp_path, "servers app[12]:?", "servers !app1")
    assert [line.split(":")[0].rpartition(" ")[2] for line in out.splitlines()] == ["app1", "app2", "app2", "app3"]


def test_several_targets_are_one_runbook(tmp_path: Path) -> None:
    words = "drain app1 app2 --reason 'a test' --confirm plain"
    code, out, _ = script(tmp_path, words)
    assert "drain app1" in out
    assert "drain app2" in out
    assert code in (0, 3), "too few servers may remain after the second one"


def test_a_read_only_console_changes_nothing(tmp_path: Path) -> None:
    code, out, _ = script(tmp_path, "drain app2 --reason x --yes", options=("--read-only",))
    assert code == 3
    assert "this session is read-only" in out


@pytest.mark.real_time
def test_a_drain_at_the_prompt_shows_the_plan_asks_and_prints_its_events(typing: Typing) -> None:
    operator = typing("prompt-drain")
    operator.read_until("prompt-drain> ")
    operator.type("drain app2")
    told = operator.read_until("reason: ")
    assert "Drain app2 on prompt-drain" in told
    assert "SAFE: can still lose 1 server" in told
    assert "step 1: Drain app2" in told
    operator.type("kernel update")
    operator.read_until("Type yes to confirm: ")
    operator.type("yes")
    told = operator.read_until("Drain app2: done")
    # On a busy machine, each load balancer is read at a different time, and has a line of its own.
    assert "app2 is set to drain" in told, "each change is printed when it happens"
    operator.type("wayback")
    assert "serving 2 to 3 of 3" in operator.read_until("reason: ")
    operator.type("")
    assert "--reason is required" in operator.read_until("prompt-drain> ")
    operator.type("quit")
    assert operator.ended() == 0


@pytest.mark.real_time
def test_at_the_end_it_tells_what_stays_changed(typing: Typing) -> None:
    operator = typing("prompt-left")
    operator.read_until("prompt-left> ")
    operator.type("drain app2 --reason kernel --yes")
    operator.read_until("Drain app2: done")
    operator.read_until("prompt-left> ")
    operator.type("quit")
    operator.read_until("app2 stays drained since ")
    assert operator.ended() == 0


@pytest.mark.real_time
def test_any_other_answer_than_the_required_one_changes_nothing(typing: Typing) -> None:
    operator = typing("prompt-no")
    operator.read_until("prompt-no> ")
    operator.type("step-down")
    operator.read_until("reason: ")
    operator.type("a test")
    operator.read_until("to confirm: ")
    operator.type("no")
    assert "nothing was changed" in operator.read_until("prompt-no> ")
    operator.type("members PRIMARY")
    assert "member db1: state PRIMARY" in operator.read_until("prompt-no> ")


@pytest.mark.real_time
def test_no_cursor_movement_and_no_colour(typing: Typing) -> None:
    operator = typing("prompt-words")
    operator.read_until("prompt-words> ")
    operator.type("status")
    operator.type("findings")
    operator.type("quit")
    operator.read_until("quit")
    told = operator.seen
    assert "\x1b" not in told


@pytest.mark.real_time
def test_empty_lines_and_ctrl_c_do_nothing_and_ctrl_d_quits(typing: Typing) -> None:
    operator = typing("prompt-keys")
    operator.read_until("prompt-keys> ")
    operator.type("")
    operator.read_until("prompt-keys> ")
    operator.control("C")
    operator.read_until("prompt-keys> ")
    operator.control("D")
    assert operator.ended() == 0


@pytest.mark.real_time
def test_sigterm_ends_the_prompt_with_the_exit_code_of_the_signal(typing: Typing) -> None:
    operator = typing("prompt-term")
    operator.read_until("prompt-term> ")
    os.kill(operator.pid, signal.SIGTERM)
    assert operator.ended() == 128 + signal.SIGTERM


@pytest.mark.real_time
def test_tab_completes_a_command(typing: Typing) -> None:
    operator = typing("tab")
    operator.read_until("tab> ")
    operator.type("whoa\t")
    assert "whoami" in operator.read_until("changes are allowed")


@pytest.mark.real_time
def test_an_unsuitable_terminal_gets_a_hint_at_plain_mode(typing: Typing, tmp_path: Path) -> None:
    argv = [word for word in command(tmp_path, "dumb") if word != "--plain"]
    operator = Typist(argv, environment(tmp_path))
    operator.read_until("Use `watchkeeper --plain`")
    assert operator.ended() == 2
    os.close(operator.master)


@pytest.mark.real_time
def test_a_lost_terminal_ends_the_prompt_also_if_no_signal_is_passed_on(typing: Typing, tmp_path: Path) -> None:
    operator = typing("lost", through=("sh", "-c", 'trap "" HUP; "$@"; exit $?', "sh"))
    operator.read_until("lost> ")
    os.write(operator.master, b"drain app2 --reason x --yes")
    operator.read_until("--yes")
    with Path(os.devnull).open() as nothing:
        os.dup2(nothing.fileno(), operator.master)
    assert operator.ended() in (0, 128 + signal.SIGHUP)
    journal = Journal.open(tmp_path / "state", "lost", read_only=True)
    assert list(journal.read_records()) == []
    journal.close()


@pytest.mark.real_time
def test_a_lost_terminal_at_the_confirmation_changes_nothing(typing: Typing, tmp_path: Path) -> None:
    typist = typing("w")
    typist.read_until("w> ")
    typist.type("drain app2")
    typist.read_until("reason")
    os.close(typist.master)
    code = os.waitstatus_to_exitcode(os.waitpid(typist.pid, 0)[1])
    typist.master = os.open(os.devnull, os.O_RDONLY)  # the fixture closes it
    assert code == 129
    journal = Journal.open(tmp_path / "state", "w", read_only=True)
    assert list(journal.read_records()) == []
    journal.close()


def test_at_the_end_it_names_a_change_that_was_stopped(tmp_path: Path) -> None:
    async def stop_a_restart() -> None:
        async with memory_session(tmp_path / "state", name="plain") as (session, _):
            run = session.start(session.make_plan("restart", "app2"), Confirmation("a test"))
            async for _ in run.follow():
                run.stop("a test")
            assert run.outcome is Outcome.PARTIAL

    asyncio.run(stop_a_restart())
    code, _, err = script(tmp_path, "quit")
    assert code == 0
    assert re.search(r"restart app2 of .* is unfinished", err)


@pytest.mark.real_time
def test_a_second_election_is_confirmed_with_a_name_as_on_the_screens(typing: Typing) -> None:
    operator = typing("prompt-again")
    operator.read_until("prompt-again> ")
    operator.type("set-priority db2 --priority 0.5 --reason test --yes")
    operator.read_until(": done")
    operator.read_until("prompt-again> ")
    operator.type("set-priority db3 --priority 0.5 --reason test")
    question = operator.read_until("Type prompt-again to confirm: ")
    assert "warning: The replica set was changed" in question
    assert "That is why this change needs a typed name." in question
    operator.type("prompt-again")
    operator.read_until(": done")


def test_the_choices_at_the_deadline_of_a_start_do_not_speak_of_sessions(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(click, "prompt", lambda *_, **__: "1")
    event = Event(
        at=calm().at, run_id="1", kind=EventKind.STEP_STARTED, step=1, message="late", choices=CHOICES_ON_TIMEOUT
    )
    with click.Context(root):
        assert asyncio.run(ask_step_timeout_choice(event, as_json=False)) == "wait"
    choices = capsys.readouterr().err
    assert "wait: keep waiting, without a time limit" in choices
    assert "sessions" not in choices


@pytest.mark.parametrize(
    "words", ["plan drain app2 --json", "runbook run drain app2 app3 --reason x --confirm plain --json"]
)
def test_commands_and_stages_wait_for_holds_that_are_read_late(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: str
) -> None:
    look = MemoryLease.look
    refresh = Session.refresh_for_plan
    is_readable = asyncio.Event()

    async def look_late(lease: MemoryLease) -> object:
        await is_readable.wait()
        return await look(lease)

    async def refresh_for_plan(session: Session, *arguments: object) -> None:
        await refresh(session, *arguments)
        asyncio.get_running_loop().call_later(1, is_readable.set)

    monkeypatch.setattr(MemoryLease, "look", look_late)
    monkeypatch.setattr(Session, "refresh_for_plan", refresh_for_plan)
    code, out, _ = script(tmp_path, words)
    documents = [json.loads(line) for line in out.splitlines()]
    plan = next(plan for document in documents if "preflight" in (plan := document.get("plan", document)))
    assert (code, [check for check in plan["preflight"] if check["unread"]]) == (0, [])


def test_a_mistyped_password_is_asked_for_again(tmp_path: Path, typing: Typing) -> None:
    write_locked_cluster(tmp_path)
    operator = typing("locked")
    operator.read_until("(not stored): ")
    for typo in ("typo-1", "typo-2"):
        operator.type(typo)
        assert "wrong password" in operator.read_until("Enter skips it): ")
    operator.type("")
    operator.read_until("locked> ")
    operator.type("password")
    operator.read_until("Enter skips it): ")
    operator.type(PASSWORD)
    assert PASSWORD not in operator.read_until("uses the current passwords")
