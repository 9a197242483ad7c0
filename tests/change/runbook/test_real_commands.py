"""Commands as real processes on this machine: those that fail, hang, ask or print too much, and their arguments."""

import asyncio
import json
import os
import shutil
import signal
import time
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from msgspec.structs import replace

from console.change.operations.commands.proofs import PROMPT_HINT, CommandEnded
from console.change.runbook.markdown_report import render_markdown
from console.change.runbook.operator import RunbookEvent
from console.change.runbook.report_reader import read_report
from console.cli.output.report_svg import render_html_report
from console.cluster.snapshot.commands import CommandState
from console.ports.protocols import Refused
from console.ports.protocols.commands import SHELL_PROGRAM, Command
from plugins._commands.facts import CUT_LINE_NOTE
from plugins._commands.port import Commands
from tests.change.runbook.commands import make_command, make_local_port
from tests.change.runbook.operator import Says, begun, followed
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.memory import world

pytestmark = pytest.mark.thorough

MAX_STORED_BYTES = 3 * 2**20 + 4096
RUNBOOK = """
title = "t"
purpose = "p"

[[parameters]]
name = "text"
default = "x"

[[stages]]
name = "servers"
each = "each app server"

  [[stages.stages]]
  name = "work"
  command = %s
  on = "{target}"
  user = "you"
  read_only = true
  timeout = %d
"""


@pytest.fixture
def port(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Commands:
    return make_local_port(monkeypatch, tmp_path)


async def wait_for_end(port: Commands, command: Command) -> tuple[CommandState, str]:
    ends_s = time.monotonic() + 100
    while (answer := await port.read_state(command.node, command.id))[0].is_running:
        assert time.monotonic() < ends_s
        await asyncio.sleep(0.1)
    return answer


def list_records(folder: Path) -> list[Path]:
    return list(folder.glob("command-*"))


def list_outputs(events: list[RunbookEvent]) -> list[str]:
    return [event.action_event.output for event in events if event.action_event and event.action_event.output]


@pytest.mark.parametrize(
    ("argv", "timeout_s", "problem"),
    [
        (["sh", "-c", "echo no space left >&2; exit 3"], 60, "the command on app1 has failed with exit code 3"),
        (["no-such-program"], 60, "exit code 127: its program was not found"),
        (["sleep", "600"], 1, "the command on app1 has not ended within 1 s, and was killed"),
        (["sh", "-c", "printf 'Continue? [Y/n] '; read answer"], 60, PROMPT_HINT),
    ],
    ids=["fails", "is missing", "hangs", "asks"],
)
async def test_a_command_that_goes_wrong_stops_the_run_before_the_next_server(
    tmp_path: Path, port: Commands, argv: list[str], timeout_s: int, problem: str
) -> None:
    async with open_console(tmp_path, "ann") as ann:
        operator = Says()
        run, _ = await followed(await begun(ann, operator, RUNBOOK % (json.dumps(argv), timeout_s)))
    assert problem in operator.problems[0].problem
    assert (run.progress.outcome, len(run.progress.action_run_ids), list_records(tmp_path)) == ("stopped", 1, [])


async def test_of_100_mb_of_output_only_the_end_is_kept(tmp_path: Path, port: Commands) -> None:
    command = make_command("sh", "-c", "yes 123456789 | head -c 100000000; echo finished", timeout_s=100)
    await port.start(command)
    state, output = await wait_for_end(port, command)
    assert (state.exit_code, output.splitlines()[-2:]) == (0, ["123456789", "finished"])
    assert sum(path.stat().st_size for path in list_records(tmp_path)[0].iterdir()) < MAX_STORED_BYTES


async def test_no_argument_is_read_by_a_shell(tmp_path: Path, port: Commands) -> None:
    touch = f"touch {tmp_path}/other"
    values = ["a  b", "it's", '"', f"x; {touch}", f"$({touch})", f"`{touch}`", f"'; {touch}; '", "-n", "*", "$HOME"]
    command = make_command("printf", r"[%s]\n", *values)
    await port.start(command)
    assert (await wait_for_end(port, command))[1].splitlines() == [f"[{value}]" for value in values]
    assert not (tmp_path / "other").exists()


async def test_a_command_that_is_sent_twice_runs_once(tmp_path: Path, port: Commands) -> None:
    command = make_command("sh", "-c", 'echo ran >>"$1"', "sh", str(tmp_path / "runs"))
    await port.start(command)
    await port.start(command)
    await wait_for_end(port, command)
    assert (tmp_path / "runs").read_text() == "ran\n"
    assert not (await port.read_state("app1", make_command("true").id))[0].has_record


async def test_a_daemon_that_it_starts_does_not_hold_up_its_result(port: Commands) -> None:
    command = make_command("sh", "-c", "sleep 20 & echo started")
    await port.start(command)
    state, output = await wait_for_end(port, command)
    assert (replace(state, boot_id=""), output) == (CommandState(boot_id="", has_record=True, exit_code=0), "started\n")


async def test_the_output_is_masked_and_is_neither_in_a_report_nor_shared(tmp_path: Path, port: Commands) -> None:
    (tmp_path / "log").write_text("connecting to mongodb://app:Planted1@db1\nunrecognizable Planted2\n")
    async with open_console(tmp_path, "ann") as ann:
        text = RUNBOOK % ('["sh", "-c", \'cat "$1"; exit 1\', "sh", "{text}"]', 60)
        run, events = await followed(await begun(ann, Says(), text, {"text": str(tmp_path / "log")}))
        records = list(ann.journal.read_records())
        shared = repr((world(CLUSTER).lease_store.documents, ann.team.list_runs()))
    report = read_report(records, run.progress.id)
    assert "unrecognizable Planted2" in list_outputs(events)[-1]
    assert "Planted1" not in repr((events, records))
    assert "Planted" not in render_markdown(report) + render_html_report(report) + shared


async def run_to_end(port: Commands, command: Command) -> tuple[CommandState, str]:
    await port.start(command)
    return await wait_for_end(port, command)


def is_alive(pid: str) -> bool:
    try:
        return psutil.Process(int(pid)).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.parametrize(
    ("text", "exit_code", "output"),
    [
        ('echo "a"; echo b', 0, "a b"),
        ("echo a\n\n# a comment\necho b", 0, "a b"),
        ("echo a\nfalse\necho b", 1, "a"),
        ("false; echo b", 1, ""),
        ("false && echo a\necho b", 1, ""),
        ("false && echo a; echo b", 1, ""),
        ("false && echo a # why; not\necho b", 1, ""),
        ("if true; then\n  false && echo a\n  echo b\nfi", 1, ""),
        ("for each in a b; do echo $each; false && echo c; done", 1, "a"),
        ("(false && echo a; echo b); echo c", 1, ""),
        ("case a in a) false && echo a ;; esac; echo b", 1, ""),
        ("if false && true; then echo a; else\n  echo b && echo 'c;' d\\; e#f\nfi", 0, "b c; d; e#f"),
        ("cat <<END && echo c\na; # b\nEND\nfalse && echo d || echo e", 0, "a; # b c e"),
        ("false | cat\necho b", 1, ""),
        ("false | cat && echo b", 1, ""),
        ("name=$(false; echo a)\necho b", 1, ""),
        ("false || echo a\nif false; then\n  echo b\nfi\necho c", 0, "a c"),
        ("cd /usr\nname=a\necho $PWD $name $# \\\n  b &&\n  echo 'c\nd'", 0, "/usr a 0 b c d"),
        ("cat <<END\na\nEND\nfor each in b c\ndo echo $each\ndone", 0, "a b c"),
        ("yes | head -n 1\ncat\necho b", 0, "y b"),
        ("set +e\n(exit 3)\necho $?", 0, "3"),
    ],
)
async def test_a_typed_command_is_shell_text_that_stops_at_its_first_failing_line(
    port: Commands, text: str, exit_code: int, output: str
) -> None:
    state, printed = await run_to_end(port, make_command(SHELL_PROGRAM, text))
    assert (state.exit_code, " ".join(printed.split())) == (exit_code, output)


async def test_no_line_of_a_text_with_a_syntax_error_runs(tmp_path: Path, port: Commands) -> None:
    state, _ = await run_to_end(port, make_command(SHELL_PROGRAM, f"touch {tmp_path}/ran\nfi"))
    assert (state.exit_code, (tmp_path / "ran").exists()) == (2, False)


async def test_a_runbook_does_all_the_work_of_a_typed_command(tmp_path: Path, port: Commands) -> None:
    text = (RUNBOOK % ('"{text}"', 60)).replace('default = "x"', 'type = "command"')
    typed = f'echo "patching"; echo a >>{tmp_path}/work\necho b >>{tmp_path}/work'
    async with open_console(tmp_path, "ann") as ann:
        run, events = await followed(await begun(ann, Says(), text, {"text": typed}))
    assert (run.progress.outcome, (tmp_path / "work").read_text(), list_records(tmp_path)) == ("done", "a\nb\n" * 3, [])
    assert next(event.plan for event in events if event.plan).steps[0].description.endswith(typed.replace("\n", " ↵ "))


async def test_at_the_time_limit_all_its_processes_end_before_it_has_a_result(tmp_path: Path, port: Commands) -> None:
    """Each child ignores SIGTERM. The last ones have left their parent, their session and their variables."""
    child = tmp_path / "child"
    child.write_text(f"trap '' TERM; echo $$ >>{tmp_path}/pids; exec {shutil.which('sleep')} 100")
    starts = ("sh $1 &", "bash -mc 'sh $0 &' $1;", "setsid sh $1 &", "(setsid env -i /bin/sh $1 >/dev/null 2>&1 &);")
    other = make_command("sleep", "100", timeout_s=200)
    await port.start(other)
    state, _ = await run_to_end(
        port, make_command("sh", "-c", f"{' '.join(starts)} wait", "sh", str(child), timeout_s=5)
    )
    alive = [is_alive(pid) for pid in (tmp_path / "pids").read_text().split()]
    is_other_running = (await port.read_state("app1", other.id))[0].is_running
    os.killpg(int((tmp_path / f"command-{other.id}/leader").read_text()), signal.SIGKILL)
    assert (state.has_timed_out, alive, is_other_running) == (True, [False] * 4, True)


async def test_a_failed_command_leaves_no_background_job(port: Commands) -> None:
    state, output = await run_to_end(port, make_command("sh", "-c", "sleep 100 & echo $!; exit 3"))
    assert (state.exit_code, is_alive(output)) == (3, False)


async def test_the_folder_of_a_command_is_removed_only_after_its_end(tmp_path: Path, port: Commands) -> None:
    command = make_command("sh", "-c", 'until [ -e "$1" ]; do sleep 0.1; done', "sh", str(tmp_path / "end"))
    await port.start(command)
    with pytest.raises(Refused, match="still running"):
        await port.remove_record(command)
    (tmp_path / "end").touch()
    await wait_for_end(port, command)
    await port.remove_record(command)
    assert list_records(tmp_path) == []


async def test_the_folder_of_the_release_before_is_read_and_removed(tmp_path: Path, port: Commands) -> None:
    command = make_command("true")
    folder = tmp_path / f"command-{command.id}"
    folder.mkdir()
    boot_id = (await port.inspect_host("app1")).boot_id
    for name, text in {
        "boot": boot_id,
        "pid": 2**22 + 1,
        "result": 3,
        "output": "no space left",
        "drained": "",
    }.items():
        (folder / name).write_text(f"{text}\n")
    state = CommandState(boot_id=boot_id, has_record=True, exit_code=3)
    assert await port.read_state("app1", command.id) == (state, "no space left\n")
    await port.remove_record(command)
    assert not folder.exists()


@pytest.mark.parametrize(
    ("length", "beginning", "end"),
    [(6000, "error: ", "x no space left"), (50_000, "error: ", "x…"), (5e6, CUT_LINE_NOTE, "")],
)
async def test_a_long_line_is_shown_in_part(port: Commands, length: float, beginning: str, end: str) -> None:
    line = f"printf 'error: password=Planted1 '; head -c {length:.0f} /dev/zero | tr '\\0' x; echo ' no space left'"
    command = make_command("sh", "-c", f"{line}; echo giving up; exit 1")
    await run_to_end(port, command)
    monitor = CommandEnded(command).make_monitor(SimpleNamespace(get_command_port=lambda: port), 60)
    output = (await monitor.evaluate(None, 0, sessions_ended=False)).output
    first, last = output.splitlines()
    assert (first.startswith(beginning), first.endswith(end), last) == (True, True, "giving up"), output
    assert "Planted1" not in output
