"""The screen, a command at a terminal, a script and a runbook confirm the same plan of each action, in the same way."""

import asyncio
import json
import os
import re
import shlex
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pytest
from click.testing import CliRunner
from textual.widgets import Input

from console.base.values.outcome import Outcome
from console.change.engine.step_runner import StepRunner
from console.change.journal import events
from console.change.journal.past_changes import read_newest_records
from console.change.planning.plan_storage import decode_plan
from console.cli.common.exit_codes import run_for_exit_code
from console.cli.root import root
from tests.change.action_cases import Example, parametrize_examples
from tests.change.memory_session import open_cluster_file
from tests.cli.conftest import environment
from tests.memory import cluster_file
from tests.tui.driver import drive, make_console

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

READING_TIME_S = 3.0
NAME_PATTERN = re.compile(r"[Tt]ype (\S+)")


class Confirmed(NamedTuple):
    """A plan that the engine has accepted, and the word that its front end has asked for."""

    steps: list[tuple[str, str]]
    grade: str
    word: str


class Request(NamedTuple):
    """One action with the values that it cannot do without."""

    folder: Path
    cluster: str
    text: str
    action: str
    example: Example

    @property
    def words(self) -> list[str]:
        options = (f"--{name}={value}" for name, value in self.example.parameters.items())
        return [self.action, *filter(None, [self.example.target]), *options]

    def run_command(self, *words: str, is_at_terminal: bool) -> tuple[int, str]:
        """The exit code, and all that was printed."""
        variables = {**dict.fromkeys(os.environ), **environment(self.folder)}
        arguments = ["--cluster", str(self.folder / "shop.toml"), *words]
        with CliRunner().isolation(env=variables) as streams:
            for stream in (sys.stdin, sys.stdout, sys.stderr):
                stream.isatty = lambda: is_at_terminal
            code = run_for_exit_code(lambda: root.main(arguments, standalone_mode=False))
            return code, "".join(stream.getvalue().decode() for stream in streams[:2])

    def list_confirmed_plans(self) -> list[object]:
        records = read_newest_records(None, self.folder / "state")
        return [record.event.plan for record in records if isinstance(record.event, events.PlanConfirmed)]


class Person:
    """Types the word that a prompt asks for."""

    def __init__(self) -> None:
        self.word = ""

    async def answer(self, prompt: str) -> str:
        return self.read_word(prompt)

    def read_word(self, prompt: str) -> str:
        self.word = NAME_PATTERN.search(prompt)[1]
        return self.word


async def prepare(request: Request) -> None:
    async with open_cluster_file(request.folder, request.text) as session:
        await request.example.prepare(session, request.action)


async def use_screen(request: Request) -> str:
    app = make_console(request.cluster, lambda _: open_cluster_file(request.folder, request.text), request.folder)
    async with drive(app) as pilot:
        await pilot.press(*f":{shlex.join(request.words)}", "enter")
        await pilot.until(lambda: app.screen.query("#go") and not app.screen.query_one("#go").disabled)
        await asyncio.sleep(READING_TIME_S)
        asked = NAME_PATTERN.search(pilot.read("says-confirm"))
        if asked:
            app.screen.query_one("#field-confirm Input", Input).value = asked[1]
        await pilot.confirm()
        await (await pilot.run()).wait()
    return asked[1] if asked else "yes"


def use_terminal(request: Request) -> str:
    person = Person()
    with patch("console.cli.commands.change.ask_line", person.answer):
        request.run_command("run", *request.words, "--reason", "a test", is_at_terminal=True)
    return person.word


def use_script(request: Request) -> str:
    """It tries the weakest confirmation first."""
    without_lease = ["--without-lease"] if request.action == "force-reconfigure" else []
    for word in ("yes", request.example.target, request.cluster):
        option = ["--yes"] if word == "yes" else ["--confirm", word]
        words = ("run", *request.words, "--reason", "a test", *option, *without_lease)
        code, _ = request.run_command(*words, is_at_terminal=False)
        if code != 3:
            return word
    return ""


def use_runbook(request: Request) -> str:
    values = ", ".join(f"{name} = {json.dumps(value)}" for name, value in request.example.parameters.items())
    path = request.folder / "one.toml"
    path.write_text(
        f'title = "One"\npurpose = "a test"\n[[stages]]\nname = "it"\naction = "{request.action}"\n'
        f'on = "{request.example.target}"\nwith = {{ {values} }}\n'
        f"without_lease = {json.dumps(request.action == 'force-reconfigure')}\n"
    )
    person = Person()

    def confirm_or_stop(prompt: str, **_: object) -> str:
        return person.read_word(prompt) if prompt.endswith("to run all stages") else "stop"

    with patch("console.cli.commands.runbook_run._ask_text", person.answer), patch("click.prompt", confirm_or_stop):
        request.run_command("runbook", "run", str(path), "--reason", "a test", is_at_terminal=True)
    return person.word


def confirm(request: Request, use: Callable[[Request], str]) -> Confirmed:
    count = len(request.list_confirmed_plans())
    word = use(request)
    [plan] = map(decode_plan, request.list_confirmed_plans()[count:])
    return Confirmed([(step.description, step.command) for step in plan.steps], plan.impact.grade, word)


async def skip_steps(runner: StepRunner, first: int) -> tuple[Outcome, str]:
    """Each front end then meets the same cluster."""
    return Outcome.FAILED, "no step was sent"


@parametrize_examples()
def test_every_front_end_gets_the_same_steps_grade_and_confirmation(
    tmp_path: Path, action: str, example: Example
) -> None:
    name = tmp_path.name[-20:]
    text = cluster_file(name, failover=example.failover) + "[safety]\nblock_s = 0\n"
    request = Request(tmp_path, name, text, action, example)
    asyncio.run(prepare(request))
    with patch.object(StepRunner, "run", skip_steps):
        on_screen = confirm(request, lambda request: asyncio.run(use_screen(request)))
        assert on_screen.steps
        assert [confirm(request, use) for use in (use_terminal, use_script)] == [on_screen] * 2
        # One confirmation covers all stages of a runbook, so it needs the cluster's name if a stage needs any name.
        for_all_stages = on_screen if on_screen.word == "yes" else on_screen._replace(word=name)
        assert confirm(request, use_runbook) in (on_screen, for_all_stages)
