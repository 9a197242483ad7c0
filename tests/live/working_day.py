"""Drives one console through many changes, as an operator does: by keys, and by what the screen shows."""

# ruff: noqa: T201 - the screens explain a failure
import json
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from console.tui.widgets.fields import CONFIRM_DELAY_S
from tests.live.terminal import COLUMNS, ROWS, Terminal

ENTER, TAB, SHIFT_TAB, ESCAPE = "\r", "\t", "\x1b[Z", "\x1b"
CTRL_O, BACKSPACE = "\x0f", "\x7f"
REASON = "routine"
RUN_TIMEOUT_S = 300.0
RUNBOOK_TIMEOUT_S = 1000.0
QUIT_TIMEOUT_S = 60.0
STEADY_S = 8.0
KEY_TIMEOUT_S = 15.0
UNCHECKED = re.compile(r"not\s+(checked|read\s+yet)", re.IGNORECASE)
DASHBOARD = r"\A.*\[1( dashboard)?]"
"""With 80 columns, a full header names only the other views."""
RUN_END = r"(?m)● Done in|^ +\S (FAILED|UNKNOWN|REFUSED)  |INPUT NEEDED|Ctrl\+R"
STAGE_BUTTON = r"(?s)To run it, press Enter.*?  (?:Stop|Start)"
STAGE_FORM = rf"{STAGE_BUTTON}|confirm +type"
POSITION = r"(?:Stage|Machine|Node) \d+ of \d+: "
RUNBOOK_PROBLEM = rf"Choose how to continue|to choose|{POSITION}(?!reboot)(?s:.*)Yes, continue"


class Console(Terminal):
    """Each change begins and ends on the dashboard. Nothing is tried twice: a refusal or a problem fails the test."""

    def __init__(self, argv: Sequence[str], columns: int = COLUMNS, rows: int = ROWS) -> None:
        super().__init__(argv, columns, rows)
        self._has_sudo_password = False
        self.figures: list[str] = []
        self.shown_plans: list[tuple[str, str]] = []
        """Each command or stage, and the screen on which it was confirmed."""

    def read(self, timeout_s: float) -> bool:
        """The sides of frames become spaces, so that a pattern can continue in the next line."""
        has_output = super().read(timeout_s)
        self.screen = self.screen.replace("│", " ")
        return has_output

    def enter_sudo_password(self, password: str) -> None:
        self.wait_for("sudo password")
        self.type(f"{password}\n")
        self._has_sudo_password = True

    def wait_until_healthy(self, primary: str = r"\w+") -> None:
        """It must stay so for some seconds: on busy cores, a console that has just begun to read misses answers."""
        pattern = rf"{DASHBOARD}.*\n.*● HEALTHY(?s:.*){primary} [^\w\n]*PRIMARY"
        since_s = time.monotonic()
        while time.monotonic() - since_s < STEADY_S:
            self.read(0.1)
            if not re.search(pattern, self.screen):
                self.wait_for(pattern)
                since_s = time.monotonic()

    def run_action(self, command: str) -> None:
        with self._record_change(command):
            self._enter_command(command)
            self._run_plan(command)

    def start_action(self, command: str) -> None:
        """Returns on the screen of the running change."""
        self._enter_command(command)
        self._confirm_plan(command)

    def read_form(self, command: str) -> str:
        """The screen of an action that needs a new value, before one is entered."""
        with self._record_change(f"{command} (not run)"):
            self._enter_command(command)
            self.wait_for("Nothing to change yet")
            return self.screen

    def expect_refusal(self, command: str, reason_pattern: str) -> None:
        with self._record_change(f"{command} (refused)"):
            self._enter_command(command)
            self.wait_for(rf"(?s)REFUSED.*{reason_pattern}")

    def add_unlisted_secondary(self, host: str, domain: str, prepare: Callable[[], None] = lambda: None) -> None:
        """`prepare` is called while the plan is open."""
        with self._record_change(command := f"add-secondary {host}"):
            self._enter_command(f"{command} --domain {domain}")
            self.wait_for("Show the plan")
            self.type(SHIFT_TAB)
            self._press_button("Show the plan")
            if self._has_sudo_password:
                self.wait_for("Plan without it", bold=True)
                self.type(TAB)
                self._press_button("Send it")
            prepare()
            self._run_plan(command)

    def patch_all_hosts(self, reboot: Callable[[str], None] | None = None) -> None:
        """Run `rolling-patch` with the load balancers; `reboot` gets each host when the console asks for it.

        Without `reboot`, the console runs the command that it proposes, and may ask nothing.
        """
        with self._record_change("rolling-patch"):
            self._enter_command("runbook rolling-patch")
            self._fill_in("reason", REASON)
            self.wait_for("at worst")
            if reboot:
                self.type(SHIFT_TAB + BACKSPACE)
                self.wait_for("command +runs as root")
            self.type(CTRL_O + TAB * 5)
            self._fill_in("balancers", "all")
            self.read_during(time.sleep, 1.0)  # until the former dry run is gone
            self.wait_for("(?s)at worst.*To start")
            self._record_plan("rolling-patch")
            self.type(ENTER)
            self._start_plan()
            stage = "none"
            while stage := self._wait_for_next_question(stage):
                assert reboot, self.screen
                self._answer_stage(stage, reboot)

    def wait_for_domain(self, domain: str) -> None:
        """The view "what if" shows when the console uses an edited cluster file."""
        self.type("t")
        self.wait_for(domain)
        self.type(ESCAPE)
        self.wait_for(DASHBOARD)

    def suspend(self, duration_s: float) -> None:
        self.send_signal(signal.SIGSTOP)
        self.read_during(time.sleep, duration_s)
        self.send_signal(signal.SIGCONT)
        # If nsenter has seen its child stop, it now stops itself once more, and would never end.
        self.read_during(time.sleep, 2.0)
        self.send_signal(signal.SIGCONT)

    def quit(self, reminder: str = "") -> None:
        """`reminder`: what the console must say about a change that stays in effect."""
        self.type("q")
        if reminder:
            self.wait_for(reminder)
            self.wait_for("Stay(?= +Leave)", bold=True)
            self.type(TAB)
            self._press_button("Stay +Leave")
        with suppress(subprocess.TimeoutExpired):  # the screen then shows why
            self.read_during(self.process.wait, QUIT_TIMEOUT_S)
        assert (self.process.returncode, "Traceback" in self.output) == (0, False), self.screen

    @contextmanager
    def _record_change(self, command: str) -> Iterator[None]:
        started_s = time.monotonic()
        yield
        self.figures.append(f"{command}: {time.monotonic() - started_s:.0f} s")
        print(self.screen, flush=True)
        self.type(ESCAPE)
        self.wait_for(DASHBOARD)

    def _enter_command(self, command: str) -> None:
        self.type(":")
        self.wait_for("─ Find ─")
        self.type(command)
        self.wait_for(rf"─ Find ─.*\n.*{re.escape(command)}")
        self.type(ENTER)

    def _fill_in(self, field: str, text: str) -> None:
        self.wait_for(rf"[\n│] +{field}(?=  )", bold=True)
        self._type_into(field, text)

    def _type_into(self, field: str, text: str) -> None:
        self.type(text)
        self.wait_for(rf"[\n│] +{field} +{re.escape(text)}")

    def _press_button(self, pattern: str) -> None:
        """A field or button is bold when it has the focus."""
        self.wait_for(pattern, bold=True)
        self._press_enter()

    def _press_enter(self) -> None:
        self.read_during(time.sleep, 2 * CONFIRM_DELAY_S)  # the console takes faster keys for pasted text
        self.type(ENTER)

    def _run_plan(self, command: str) -> None:
        self._confirm_plan(command)
        self._wait_until_done()

    def _wait_until_done(self) -> None:
        result = self.wait_for(RUN_END, RUN_TIMEOUT_S)
        assert result[0] == "● Done in", self.screen

    def _confirm_plan(self, command: str) -> None:
        self.wait_for(r"\$ watchkeeper .*run ")
        self._fill_in("reason", REASON)
        self._record_plan(command)
        self.type(ENTER)
        self._start_plan()

    def _start_plan(self) -> None:
        """After the reason: type the name if the plan asks for one, or else press its button.

        The focus decides, because a plan that has just become SAFE no longer asks for a name.
        """
        self.wait_for(r"[\n│] +confirm(?=  )|Cancel +\w", bold=True)
        if name := re.search(r"confirm +type (\S+)", self.screen):
            self._type_into("confirm", name[1])
        self._press_enter()

    def _wait_for_next_question(self, previous_stage: str) -> str | None:
        """The stage that asks it, such as `stop app1`; None if the runbook is done."""
        action = r"(?:stop|start) (?:the [a-z ]+ \(\w+\)|\w+)(?=.*To run it)"
        asking = rf"{action}|patch \w+(?=.*Done, continue)|reboot \w+(?=.*Yes, continue)"
        pattern = rf"(?s){POSITION}(?!{re.escape(previous_stage)})({asking})|● DONE|{RUNBOOK_PROBLEM}"
        stage = self.wait_for(pattern, RUNBOOK_TIMEOUT_S)[1]
        assert not re.search(RUNBOOK_PROBLEM, self.screen), self.screen
        return stage

    def _answer_stage(self, stage: str, reboot: Callable[[str], None]) -> None:
        verb, node = stage.split(maxsplit=1)
        if verb == "patch":
            self._press_button("Done, continue")
            return
        if verb == "reboot":
            self.read_during(reboot, node)
            self._press_button("Yes, continue")
            return
        self.wait_for(STAGE_FORM)
        self._record_plan(stage)
        self._confirm_stage()
        if self._is_still_asking(stage):
            # On busy cores, old data can withdraw a plan for a moment. Its form then ignores Enter, and is cleared.
            print(self.screen, flush=True)
            self.figures.append(f"{stage}: the confirmation had to be entered again")
            self._confirm_stage()

    def _is_still_asking(self, stage: str) -> bool:
        ends_s = time.monotonic() + KEY_TIMEOUT_S
        while re.search(rf"(?s)of \d+: {re.escape(stage)}.*(To run it|shows\s+the\s+new\s+plan)", self.screen):
            if time.monotonic() > ends_s:
                return True
            self.read(0.5)
        return False

    def _confirm_stage(self) -> None:
        if "Press Enter again" in self.screen:
            self._press_enter()
        elif name := self.wait_for(r"confirm +type (\S+)|To run it, press Enter")[1]:
            self._type_into("confirm", name)
            self._press_enter()
        else:
            self._press_button(STAGE_BUTTON)

    def _record_plan(self, command: str) -> None:
        self.wait_for(r"(?s)\A(?!.*not\s+read\s+yet)")  # with slow hosts, a plan is shown before their answers
        print(self.screen, flush=True)
        self.shown_plans.append((command, self.screen))


def read_finished_plans(journal_export: str) -> list[dict[str, Any]]:
    """The stored plans, in their order. Each must have ended as done."""
    records = [json.loads(line) for line in journal_export.splitlines()]
    plans = [record["detail"]["plan"] for record in records if record["event.kind"] == "plan.confirmed"]
    ends = [record for record in records if record["event.kind"] in ("plan.finished", "plan.abandoned", "refused")]
    assert [record["event.outcome"] for record in ends] == ["done"] * len(plans), ends
    return plans


def list_unchecked(console: Console, plans: list[dict[str, Any]]) -> list[str]:
    """The lines of shown and stored plans that report a missing check. A new host has no permissions yet."""
    stored = [(f"{plan['action']} {plan['target']}", json.dumps(plan, indent=0)) for plan in plans]
    return [
        f"{command}: {text[match.start() :].splitlines()[0]}"
        for command, text in (*console.shown_plans, *stored)
        if not command.startswith("add-secondary")
        for match in UNCHECKED.finditer(text)
    ]
