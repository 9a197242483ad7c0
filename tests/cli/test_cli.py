"""The command line on a cluster in memory: output, exit codes and imports."""

import json
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file

pytestmark = pytest.mark.virtual_time


@pytest.fixture
def memory(tmp_path: Path) -> str:
    path = tmp_path / "memory.toml"
    path.write_text(cluster_file("cli"))
    return str(path)


def test_the_topology_shows_the_request_path_and_the_impact_of_losing_a_domain(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(tmp_path, "topology", "--cluster", memory, "--json")
    found = json.loads(out)
    assert code == 0
    assert {one["health"] for one in found["app_servers"]} == {"up"}
    assert sum(one["takes_writes"] for one in found["members"]) == 1
    assert all(one["says"] for one in found["domains"])
    code, out, _ = watchkeeper(tmp_path, "topology", "--cluster", memory)
    assert code == 0
    assert sum(line.startswith("application server ") for line in out.splitlines()) == len(found["app_servers"])


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("status",), "Give one with --cluster FILE"),
        (("status", "--cluster", "prod"), "No cluster 'prod': no such file or name; available: lab"),
        (("status", "--cluster", "lab"), "To start it: `watchkeeper lab up`"),
        (("status", "--cluster", "/nowhere/prod.toml"), "cannot be read: No such file"),
        (("lab", "kill", "db1"), "To start it: `watchkeeper lab up`"),
        (("plan", "drian", "app1"), "did you mean 'drain'?"),
        (("stauts",), "No such command 'stauts'; did you mean 'status'?"),
        (("drain", "app1", "--yes"), "No such command 'drain'. To run this action: `watchkeeper run drain app1 --yes`"),
        (("drian", "app1"), "No such command 'drian'; did you mean 'drain'?"),
    ],
)
def test_a_usage_error_is_exit_code_2_and_one_sentence_on_stderr(
    tmp_path: Path, words: tuple[str, ...], says: str
) -> None:
    code, out, err = watchkeeper(tmp_path, *words)
    assert (code, out) == (2, "")
    assert says in err


def test_an_invalid_cluster_file_is_reported_with_the_path_of_the_mistake(tmp_path: Path, memory: str) -> None:
    text = Path(memory).read_text().replace('world = "cli"', 'wrold = "cli"', 1)
    Path(memory).write_text(text)
    code, _, err = watchkeeper(tmp_path, "config", "check", "--cluster", memory)
    assert code == 2
    assert "$.replica_set.wrold: unknown key; did you mean 'world'?" in err


def test_options_are_accepted_before_and_after_the_command(tmp_path: Path, memory: str) -> None:
    for words in (("--cluster", memory, "status", "--json"), ("status", "--json", "--cluster", memory)):
        code, out, _ = watchkeeper(tmp_path, *words)
        assert code == 0
        assert json.loads(out)["cluster"] == "cli"


@pytest.mark.basic
def test_status_has_the_documented_keys(tmp_path: Path, memory: str) -> None:
    document = json.loads(watchkeeper(tmp_path, "status", "--json", "--cluster", memory)[1])
    keys = "cluster at environment tolerates app_servers balancers replica_set nodes findings lease lease_reason holds"
    assert set(document) == {*keys.split(), "verdict", "switching_primary", "service", "probes", "holds_reason"}
    assert set(document["app_servers"][0]) == set(
        ["name", "address", "domain", "health", "reason", "latency_ms", "response_ms", "age_s", "pools"]
    )
    pool = "balancer backend admin status check serving backup agent_check weight sessions queue fault saturated"
    pool += " unresolved state_source symptom outcomes"
    assert set(document["app_servers"][0]["pools"][0]) == set(pool.split())
    assert set(document["balancers"][0]) == set(
        ["name", "plugin", "managed", "health", "reason", "version", "uptime_s", "age_s", "failover"]
    )
    assert set(document["replica_set"]) == set(
        ["name", "term", "config_version", "primary", "votes", "majority", "members"]
    )
    member = "name address domain state health reason votes priority lag_s ping_ms sync_source progress version age_s"
    assert set(document["replica_set"]["members"][0]) == {*member.split(), "hidden", "delay_s"}
    node = "name address roles domain cpus memory_bytes disk_bytes load1 health reason age_s"
    assert set(document["nodes"][0]) == set(node.split())


def test_a_plan_without_a_target_is_a_usage_error(tmp_path: Path, memory: str) -> None:
    code, _, err = watchkeeper(tmp_path, "plan", "drain", "--cluster", memory)
    assert (code, "Missing argument 'TARGET'" in err) == (2, True)


@pytest.mark.basic
def test_a_plan_has_the_documented_keys(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(tmp_path, "plan", "drain", "app2", "--json", "--cluster", memory)
    document = json.loads(out)
    assert code == 0
    assert {"title", "hash", "fingerprint", "impact", "preflight", "steps"} <= set(document)
    assert {"grade", "says", "before", "after"} <= set(document["impact"])
    assert set(document["preflight"][0]) == {"says", "ok", "warning", "value", "limit", "result", "unread"}
    assert set(document["steps"][0]) == {"does", "command", "only_if", "proof", "undo", "rollback", "patience_s"}


@pytest.mark.basic
def test_a_run_prints_events_and_writes_journal_records(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(
        tmp_path, "run", "drain", "app2", "--reason", "kernel", "--yes", "--json", "--cluster", memory
    )
    assert code == 0
    events = [json.loads(line) for line in out.splitlines()]
    assert set(events[0]) == {"at", "run", "kind", "step", "says"}
    assert events[-1]["kind"] == "done"
    code, out, _ = watchkeeper(tmp_path, "journal", "show")
    assert code == 0
    assert "kernel" in out
    code, out, _ = watchkeeper(tmp_path, "journal", "show", "--changes")
    assert (code, len(out.splitlines())) == (0, 1)
    assert "  drain app2  done  " in out
    assert watchkeeper(tmp_path, "journal", "verify")[0] == 0
    assert len(watchkeeper(tmp_path, "journal", "export")[1].splitlines()) == 18


def test_a_plan_hash_runs_only_that_plan(tmp_path: Path, memory: str) -> None:
    made = json.loads(watchkeeper(tmp_path, "plan", "drain", "app2", "--json", "--cluster", memory)[1])
    same = ("run", "drain", "app2", "--reason", "x", "--yes", "--cluster", memory, "--plan")
    assert watchkeeper(tmp_path, *same, "0" * 16)[0] == 3
    assert watchkeeper(tmp_path, *same, made["hash"])[0] == 0


@pytest.mark.parametrize("command", ["run drain app2", "run drain app2 --sticky keep", "runbook run drain app1 app2"])
def test_a_drain_reports_sticky_clients_only_if_it_keeps_them(tmp_path: Path, memory: str, command: str) -> None:
    name = tomllib.loads(Path(memory).read_text())["name"]
    code, out, err = watchkeeper(tmp_path, *command.split(), "--reason=x", f"--confirm={name}", "--cluster", memory)
    assert (code, "Sticky clients can still reach app2" in " ".join((out + err).split())) == (0, "keep" in command)


def test_the_last_json_line_of_a_drain_reports_its_sticky_clients(tmp_path: Path, memory: str) -> None:
    drain = ("run", "drain", "app2", "--sticky=keep")
    _, out, _ = watchkeeper(tmp_path, *drain, "--reason=x", "--yes", "--json", "--cluster", memory)
    *earlier, last = (json.loads(line).get("note") for line in out.splitlines())
    assert (set(earlier), last) == ({None}, "Sticky clients can still reach app2. To move them, run `maint app2`.")


@pytest.mark.thorough
def test_the_connection_test_has_straight_columns_on_shared_machines(tmp_path: Path) -> None:
    text = re.sub(r'address = "[a-z]+(\d)"', r'\g<0>\nssh = "pw\1"', cluster_file("columns"))
    (path := tmp_path / "shared.toml").write_text(text.replace('name = "db1"', 'name = "database1"'))
    arguments = ("--cluster", str(path), "config", "test")
    rows = [json.loads(line) for line in watchkeeper(tmp_path, *arguments, "--json")[1].splitlines()]
    width = len("app1, lb1, database1")
    out = watchkeeper(tmp_path, *arguments)[1]
    assert max(len(row["subject"]) for row in rows) == width
    assert [row for row in rows if f"{row['subject']:<{width}} {row['what']:<13} " not in out] == []


def test_without_a_terminal_the_console_prints_one_status(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(tmp_path, "--cluster", memory)
    assert code == 0
    assert "can lose: " in out


HOSTILE = "c\x1b]52;c;eA==\x07[/b]\x9b31m\u202egnp\x7f"
"""Sets the clipboard, closes a tag of rich, colours by a C1 character, turns the direction of the text."""
SHOWN = "c\\x1b]52;c;eA==\\x07[/b]\\x9b31m\\u202egnp\\x7f"


@pytest.mark.parametrize(
    "words",
    [
        "status",
        "status --json",
        "check",
        "topology",
        "readiness",
        "timeline",
        "advise --for 0.2",
        "events --for 0.2",
        "plan drain app2",
        "run set-weight app2 --weight 50 --reason {} --yes",
        "run drain {} --reason x --yes",
        "runbook run {}",
        "runbook run failover-drill --dry-run --reason {}",
        "journal show",
        "journal export",
        "journal close {} --reason x",
        "raw {}",
        "hosts",
        "config check",
        "{}",
    ],
)
def test_escape_sequences_in_data_are_printed_as_text(tmp_path: Path, memory: str, words: str) -> None:
    name = json.dumps(HOSTILE)
    Path(memory).write_text(Path(memory).read_text().replace('name = "cli"', f"name = {name}", 1))
    if words.startswith("journal"):
        watchkeeper(tmp_path, "run", "ready", "app2", "--reason", HOSTILE, "--yes", "--cluster", memory)
    filled = [word.format(HOSTILE) for word in words.split()]
    _, out, err = watchkeeper(tmp_path, "--cluster", memory, *filled)
    text = out + err
    assert text
    assert [one for one in text if one != "\n" and not one.isprintable()] == []


def test_the_name_of_a_cluster_is_shown_with_its_control_characters(tmp_path: Path, memory: str) -> None:
    Path(memory).write_text(Path(memory).read_text().replace('name = "cli"', f"name = {json.dumps(HOSTILE)}", 1))
    assert SHOWN in watchkeeper(tmp_path, "status", "--cluster", memory)[1]


def test_escape_sequences_in_the_cluster_file_are_printed_as_text(tmp_path: Path, memory: str) -> None:
    wrong = '\n[[nodes]]\nname = "x[/b]\\u001b]52;c;Y\\u0007"\naddress = "x"\nroles = ["app"]\n'
    Path(memory).write_text(cluster_file("cli") + wrong)
    for words in (("status",), ("check",), ("status", "--json")):
        _, out, err = watchkeeper(tmp_path, *words, "--cluster", memory)
        assert "\x1b" not in out + err
        assert "x[/b]" in out


@pytest.mark.thorough
def test_files_are_private_and_core_dumps_are_disabled(tmp_path: Path) -> None:
    code = (
        "import os, resource, sys; os.umask(0); sys.argv = ['watchkeeper', 'plugins']\n"
        "from console.cli import main\n"
        "try: main()\n"
        "except SystemExit: print(os.umask(0), resource.getrlimit(resource.RLIMIT_CORE), 'TEXTUAL_LOG' in os.environ)"
    )
    environment = {**os.environ, "TEXTUAL_LOG": str(tmp_path / "log"), "HOME": str(tmp_path)}
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, env=environment)
    assert done.stdout.splitlines()[-1] == f"{0o077} (0, 0) False"


def test_the_schema_is_json_and_plugins_are_listed(tmp_path: Path) -> None:
    assert "ClusterTable" in json.dumps(json.loads(watchkeeper(tmp_path, "config", "schema")[1]))
    plugins = json.loads(watchkeeper(tmp_path, "plugins", "--json")[1])
    assert plugins["haproxy"]["from"] == "bundled"
    assert "servers join and leave" in plugins["haproxy"]["provides"]["balancer"]
    assert "step down" in plugins["mongodb"]["provides"]["replica_set"]
    assert not [name for name, told in plugins.items() if told["problem"]]


def test_advise_prints_headroom_and_advice_as_text_and_json(tmp_path: Path, memory: str) -> None:
    code, out, err = watchkeeper(tmp_path, "advise", "--cluster", memory, "--for", "6")
    assert code == 0
    assert "watching cli for 6 s" in err
    assert "application servers in service" in out
    assert "No traffic was seen" in out
    code, out, _ = watchkeeper(tmp_path, "advise", "--cluster", memory, "--for", "0", "--json")
    document = json.loads(out)
    assert (code, document["cluster"], document["watched_s"]) == (0, "cli", 0.0)
    assert document["peak"] == {"requests_s": None, "sessions": None}
    assert document["headroom"][0] == {
        "what": "application servers in service",
        "now": "3",
        "one_less": "2",
        "holds": True,
    }
    assert document["advice"][-1]["says"] == "No peak has been seen yet: it is unknown whether this is enough."


def test_users_must_be_a_number_above_0(tmp_path: Path, memory: str) -> None:
    code, out, err = watchkeeper(tmp_path, "advise", "--cluster", memory, "--users", "none")
    assert (code, out) == (2, "")
    assert "--users" in err


def killed_run(tmp_path: Path, memory: str, change: str = "drain app2 --yes") -> str:
    """The id of a change that was killed with SIGKILL after its first output."""
    environment = {**os.environ, "WATCHKEEPER_STATE_DIR": str(tmp_path / "state"), "HOME": str(tmp_path)}
    words = ("run", *change.split(), "--reason", "kernel", "--json", "--cluster", memory)
    run = subprocess.Popen(
        [sys.executable, "-m", "console", *words], stdout=subprocess.PIPE, text=True, env=environment
    )
    assert run.stdout
    first = json.loads(run.stdout.readline())
    run.kill()
    run.communicate(timeout=10)
    return str(first["run"])


@pytest.mark.parametrize(
    ("words", "code", "says"),
    [
        ("run drain app2", 2, "Not confirmed: give --yes and --reason TEXT. This plan is safe: "),
        ("run restart db2 --reason x", 2, "Not confirmed: give --yes. This plan is graded WARNING: "),
        ("run add-secondary db4 --votes 1 --reason x", 2, "give --confirm db4. This plan is graded CAUTION: "),
        ("run add-secondary", 2, "add-secondary needs a target; there are: db4"),
        ("run drain app9", 2, "no application server 'app9'; did you mean 'app"),
        ("run add-server app2", 3, "Add app2 to the backends: refused: "),
        ("journal resume zzz", 2, "no run 'zzz' on cli in this journal"),
        ("journal undo zzz", 2, "no run 'zzz' on cli in this journal"),
    ],
)
def test_a_change_without_confirmation_names_the_missing_options_or_the_mistake(
    tmp_path: Path, memory: str, words: str, code: int, says: str
) -> None:
    found, out, err = watchkeeper(tmp_path, *words.split(), "--cluster", memory)
    assert (found, out) == (code, "")
    assert says in err


def test_a_plan_shows_the_options_that_confirm_it(tmp_path: Path, memory: str) -> None:
    for words, options in (("drain app2", "--yes"), ("remove-member db2", "--confirm db2"), ("add-server app2", "")):
        _, out, _ = watchkeeper(tmp_path, "plan", *words.split(), "--cluster", memory)
        last = out.splitlines()[-1]
        assert last == f"options for `run`: {options} --reason TEXT" if options else last.startswith("plan ")


@pytest.mark.parametrize("way", ["resume", pytest.param("undo", marks=pytest.mark.thorough)])
def test_a_killed_run_is_reported_at_the_next_start_and_can_be_resumed_or_rolled_back(
    tmp_path: Path, memory: str, way: str
) -> None:
    run = killed_run(tmp_path, memory)
    code, out, _ = watchkeeper(tmp_path, "journal", "unfinished")
    assert (code, f"run {run}: drain app2" in out) == (0, True)
    code, out, _ = watchkeeper(tmp_path, "plan", "ready", "app2", "--cluster", memory)
    assert (code, f"`watchkeeper journal resume {run}` resumes it" in out, "options for" in out) == (3, True, False)
    code, out, err = watchkeeper(tmp_path, "run", "ready", "app2", "--reason", "x", "--yes", "--cluster", memory)
    assert code == 3
    assert f"interrupted: run {run}: drain app2" in err
    assert f"`watchkeeper journal resume {run}` resumes it" in out
    code, _, err = watchkeeper(tmp_path, "journal", way, run, "--reason", "x", "--cluster", memory)
    assert (code, "Not confirmed: give --yes" in err) == (2, True)
    code, out, err = watchkeeper(tmp_path, "journal", way, run, "--reason", "x", "--yes", "--json", "--cluster", memory)
    assert code == 0, out + err
    events = [json.loads(line) for line in out.splitlines()]
    assert "drain app2 on every load balancer: not applied: " in events[0]["says"]
    assert events[-1]["kind"] == "done"
    assert watchkeeper(tmp_path, "journal", "unfinished")[1] == ""
    assert watchkeeper(tmp_path, "journal", "verify")[0] == 0


@pytest.mark.thorough
def test_a_degraded_run_is_resumed_with_the_name_of_the_cluster(tmp_path: Path, memory: str) -> None:
    run = killed_run(tmp_path, memory, "add-secondary db4 --votes 1 --confirm db4")
    words = ("journal", "resume", run, "--reason", "x", "--cluster", memory, "--confirm")
    code, out, err = watchkeeper(tmp_path, *words, "other")
    assert (code, "`--confirm db4`" in out + err) == (3, True)
    assert watchkeeper(tmp_path, *words, "cli")[0] == 0


def test_a_plan_accepts_again(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(tmp_path, "plan", "step-down", "--again", "--cluster", memory)
    assert (code, "options for `run`" in out) == (0, True)


@pytest.mark.thorough
def test_characters_that_the_output_cannot_encode_are_replaced(tmp_path: Path) -> None:
    path = tmp_path / "restart.toml"
    stage = '[[stages]]\nname = "healthy"\ncheck = "every app server serves"\n'
    path.write_text(f'title = "Перезапуск"\npurpose = "Example."\n{stage}', "utf-8")
    variables = {**os.environ, "HOME": str(tmp_path), "PYTHONIOENCODING": "latin-1"}
    argv = [sys.executable, "-m", "console", "runbook", "show", str(path)]
    assert b"??????????" in subprocess.run(argv, env=variables, capture_output=True, check=True).stdout


def test_a_killed_run_can_be_closed_with_a_reason(tmp_path: Path, memory: str) -> None:
    run = killed_run(tmp_path, memory)
    code, out, err = watchkeeper(tmp_path, "journal", "close", run, "--reason", "looked at", "--cluster", memory)
    assert code == 0, err
    assert "step 1: drain app2 on every load balancer: not applied: " in out
    assert watchkeeper(tmp_path, "journal", "unfinished")[1] == ""
    assert "looked at" in watchkeeper(tmp_path, "journal", "show")[1]


def test_an_unknown_run_is_exit_code_2(tmp_path: Path, memory: str) -> None:
    for verb in ("resume", "undo"):
        words = ("journal", verb, "ffff", "--reason", "x", "--yes", "--cluster", memory)
        code, _, err = watchkeeper(tmp_path, *words)
        assert (code, "no run 'ffff' on cli" in err) == (2, True)


def test_an_invalid_time_is_exit_code_2(tmp_path: Path, memory: str) -> None:
    words = ("run", "drain", "app2", "--reason", "x", "--yes", "--until", "soon", "--cluster", memory)
    code, _, err = watchkeeper(tmp_path, *words)
    assert (code, "--until: expected a duration" in err) == (2, True)


@pytest.mark.parametrize("words", [("--persist",), ("--persist", "yes"), ("--persist=yes",)])
def test_persist_needs_no_value(tmp_path: Path, memory: str, words: tuple[str, ...]) -> None:
    code, out, err = watchkeeper(tmp_path, "plan", "maint", "app2", "--cluster", memory, "--json", *words)
    assert code == 0, err
    assert "disable app2 in the configuration" in [step["does"] for step in json.loads(out)["steps"]]


def test_without_persist_nothing_is_written_to_the_configuration(tmp_path: Path, memory: str) -> None:
    code, out, _ = watchkeeper(tmp_path, "plan", "maint", "app2", "--cluster", memory, "--json", "--persist", "no")
    assert code == 0
    assert not [step for step in json.loads(out)["steps"] if "configurations" in step["does"]]
