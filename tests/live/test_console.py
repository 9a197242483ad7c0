"""The command line on a real cluster, as a script uses it."""

import json
import re
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from console import lab as labs
from console.change.journal import JOURNAL_FILE, Journal
from console.lab.control import read_servers
from console.lab.layout import list_initial_nodes
from console.lab.record import load_record_in
from tests.conftest import RunningLab
from tests.live.shell import Shell, events

pytestmark = pytest.mark.live


@pytest.fixture
def shell(lab: RunningLab, tmp_path: Path) -> Iterator[Shell]:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    opened = Shell(lab, tmp_path)
    yield opened
    for run in list_unfinished_runs(tmp_path):  # it would block changes to its target
        opened("journal", "close", run, "--reason", "after a test")
    for server in list_servers_not_ready(lab):
        opened("run", "ready", server, "--reason", "after a test", "--yes")


def list_unfinished_runs(state_dir: Path) -> list[str]:
    if not (state_dir / JOURNAL_FILE).exists():
        return []
    with closing(Journal.open(state_dir, "lab", read_only=True)) as journal:
        return [run.run_id for run in journal.list_unfinished_runs()]


def list_servers_not_ready(lab: RunningLab) -> set[str]:
    layout = load_record_in(lab.status.dir).layout
    rows = (row for balancer in list_initial_nodes("balancer") for row in read_servers(layout, balancer))
    return {row["svname"] for row in rows if row["status"].startswith(("DRAIN", "MAINT"))}


def test_status_has_the_three_tiers_with_the_documented_keys(shell: Shell) -> None:
    document = shell.status()
    assert [server["health"] for server in document["app_servers"]] == ["up", "up", "up"]
    assert [balancer["health"] for balancer in document["balancers"]] == ["up", "up"]
    assert {pool["balancer"] for pool in document["app_servers"][0]["pools"]} == {"lb1", "lb2"}
    assert {pool["backend"] for pool in document["app_servers"][0]["pools"]} == {"app", "web"}
    replica_set = document["replica_set"]
    assert (replica_set["votes"], replica_set["majority"]) == (3, 2)
    assert sorted(m["state"] for m in replica_set["members"]) == ["PRIMARY", "SECONDARY", "SECONDARY"]
    assert replica_set["primary"] in ("db1", "db2", "db3")
    assert all(member["lag_s"] is not None and member["lag_s"] < 10 for member in replica_set["members"])
    assert [node["health"] for node in document["nodes"]] == ["up"] * 10
    assert all(node["cpus"] and node["memory_bytes"] for node in document["nodes"])
    assert document["tolerates"] == {"app_servers": 2, "balancers": 1, "members": 1}
    assert not [finding for finding in document["findings"] if finding["severity"] == "critical"]
    datetime.fromisoformat(document["at"])


def test_a_healthy_lab_fails_no_requirement(shell: Shell) -> None:
    code, out, _ = shell("check", "--json")
    assert code == 0
    critical = [f for f in json.loads(out)["findings"] if f["severity"] == "critical"]
    assert critical == []


def test_a_healthy_lab_fails_no_test_of_readiness(shell: Shell) -> None:
    code, out, _ = shell("readiness")
    assert code == 0, out
    assert "configuration: passed" in out


def test_a_drain_and_ready_fail_no_request_and_reach_all_balancers(shell: Shell) -> None:
    before = shell.failed_requests()
    code, out, _ = shell("run", "drain", "app2", "--reason", "kernel", "--yes", "--json")
    assert code == 0
    assert [event["kind"] for event in events(out) if event["kind"] != "doing"] == [*["proved"] * 5, "done"]
    assert shell.admins("app2") == {"maint"}
    code, out, _ = shell("run", "ready", "app2", "--reason", "kernel done", "--yes", "--json")
    assert code == 0
    assert shell.admins("app2") == {"ready"}
    time.sleep(1.5)  # the report is written once a second
    assert shell.failed_requests() == before


def test_a_plan_names_sticky_sessions_only_if_it_keeps_them(shell: Shell) -> None:
    assert json.loads(shell("plan", "drain", "app2", "--json")[1])["notes"] == []
    [note] = json.loads(shell("plan", "drain", "app2", "--sticky", "keep", "--json")[1])["notes"]
    assert re.match(r"Clients with a sticky session in web on lb\d", note)


def test_the_last_serving_server_cannot_be_drained(shell: Shell) -> None:
    assert shell("run", "drain", "app1", "--reason", "test", "--yes")[0] == 0
    code, out, _ = shell("run", "drain", "app2", "--reason", "test", "--yes")
    assert code == 3
    assert "Type app2 to confirm" in out
    assert shell("run", "drain", "app2", "--reason", "test", "--confirm", "app2")[0] == 0
    code, out, _ = shell("run", "drain", "app3", "--reason", "test", "--confirm", "lab", "--json")
    assert code == 3
    [refused] = events(out)
    assert refused["kind"] == "refused"
    assert "of app3: 0 (expected: at least 1; put a drained server back first: " in refused["says"]
    assert shell.admins("app3") == {"ready"}


def test_a_step_down_elects_a_new_primary_and_loses_no_write(shell: Shell) -> None:
    old = shell.status()["replica_set"]
    code, out, _ = shell("run", "step-down", "--reason", "test", "--yes", "--json")
    assert code == 0, out
    new = shell.status()["replica_set"]
    assert new["primary"] != old["primary"]
    assert new["term"] > old["term"]
    time.sleep(2)
    assert labs.read_traffic_report(shell.lab.name, shell.lab.state_dir)["lost"] == 0


def test_the_loss_of_a_primary_and_the_new_one_are_reported(shell: Shell, broken_lab: RunningLab) -> None:
    listener = shell.start("events", "--json", "--for", "40")
    assert listener.stdout
    assert listener.stderr
    listener.stderr.readline()
    heard: list[dict[str, Any]] = []
    reader = threading.Thread(target=lambda: heard.extend(json.loads(line) for line in listener.stdout or ()))
    reader.start()
    primary = shell.status()["replica_set"]["primary"]
    killed_s = time.time()
    broken_lab.kill(primary)
    deadline_s = time.monotonic() + 30
    while time.monotonic() < deadline_s:
        if any(e["kind"] == "primary" and e["after"] not in (None, primary) for e in list(heard)):
            break
        time.sleep(0.05)
    listener.terminate()
    reader.join(10)
    listener.communicate(timeout=10)
    down = next(e for e in heard if e["subject"] == primary and e["after"] == "down")
    assert datetime.fromisoformat(down["at"]).timestamp() - killed_s < 5
    assert any(e["kind"] == "primary" and e["after"] not in (None, primary) for e in heard)


def test_a_run_killed_with_sigkill_is_listed_as_unfinished(shell: Shell) -> None:
    shell("run", "ready", "app2", "--reason", "test", "--yes")
    run = shell.start("run", "drain", "app2", "--reason", "kernel", "--yes", "--json")
    assert run.stdout
    run.stdout.readline()
    run.send_signal(signal.SIGKILL)
    run.communicate(timeout=10)
    code, out, _ = shell("journal", "unfinished")
    assert code == 0
    assert "drain app2" in out
    assert "unfinished before its first step" in out
    assert shell("journal", "verify")[0] == 0


def test_sigterm_finishes_the_current_step_and_starts_no_other(shell: Shell) -> None:
    run = shell.start("run", "maint", "app3", "--reason", "kernel", "--yes", "--json")
    assert run.stdout
    first = run.stdout.readline()
    assert json.loads(first)["kind"] == "doing"
    run.send_signal(signal.SIGTERM)
    out, _ = run.communicate(timeout=30)
    last = events(out)[-1]
    assert run.returncode == 130
    assert last["kind"] == "failed"
    assert "stopped by SIGTERM after step" in last["says"]
    assert len(shell.admins("app3")) == 1
    assert f"run {last['run']}: maint app3" in shell("journal", "unfinished")[1]


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("run", "drain", "ap2", "--reason", "x", "--yes"), "did you mean 'app2'?"),
        (("run", "drian", "app2", "--reason", "x", "--yes"), "did you mean 'drain'?"),
        (("run", "drain", "app2", "--reason", "x", "--yes", "--deadline", "soon"), "--deadline: expected a duration"),
        (("run", "drain", "--reason", "x", "--yes"), "Missing argument 'TARGET'"),
        (("run", "drain", "app2", "--yes"), "--reason"),
        (("run", "drain", "app2", "--reason", "x"), "give --yes. This plan is safe"),
    ],
)
def test_a_usage_error_is_exit_code_2_and_one_sentence(shell: Shell, words: tuple[str, ...], says: str) -> None:
    code, _, err = shell(*words)
    assert code == 2
    assert says in err
