"""Counts clients in real files with the shell of this machine."""

import shutil
import time
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest
from msgspec.structs import replace

from console import api
from console.cluster.merging.unmanaged import make_assumed_entry
from plugins._logs.clients import new_lines
from plugins._logs.clients.access_log import AccessLog
from plugins._logs.clients.client_counter import ClientCounter
from plugins._logs.clients.new_lines import NewLineReader
from plugins._logs.clients.server_counter import UNREAD_PROBLEM, ServerCounter
from plugins._logs.file_reads import make_tail_argv
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner

SERVERS = ("app1", "app2")


def make_line(
    status: int = 200, age_s: float = 0, *, path: str = "/page", agent: str = "Mozilla/5.0", referrer: str = "-"
) -> str:
    at = datetime.now(timezone(-timedelta(hours=3, minutes=30))) - timedelta(seconds=age_s)
    return f'10.0.0.1 - - [{at:%d/%b/%Y:%H:%M:%S %z}] "GET {path} HTTP/1.1" {status} 12 "{referrer}" "{agent}"\n'


def make_check(age_s: float = 0) -> str:
    return make_line(age_s=age_s, path="/health")


def append(path: Path, *lines: str) -> None:
    with path.open("a") as file:
        file.writelines(lines)


def rotate(log: Path, *, is_renamed: bool) -> None:
    if is_renamed:
        log.rename(log.with_suffix(".1"))
    log.write_text("")


def open_log(path: Path) -> AccessLog:
    return AccessLog(CommandRunner(LocalShell(), 30), str(path), "/health", ["Zabbix"])


async def start_counter(path: Path) -> ServerCounter:
    append(path, make_line(500), make_check())
    counter = ServerCounter(open_log(path))
    await counter.read()
    return counter


@pytest.fixture(params=["directly", "through sudo"])
def log(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Through sudo, only the command of its rule is available."""

    async def find_command(log: AccessLog) -> Sequence[str]:
        return make_tail_argv(log.path)

    if request.param == "through sudo":
        monkeypatch.setattr(AccessLog, "find_reading_command", find_command)
        monkeypatch.setattr(NewLineReader, "uses_sudo", True)
    return tmp_path / "access.log"


async def test_each_new_answer_is_counted_once(log: Path) -> None:
    counter = await start_counter(log)
    assert (counter.problem, counter.totals.answered) == (None, 0)
    same = make_line()
    append(log, same, same, *map(make_line, (101, 302, 404, 499, 500, 502)))
    await counter.read()
    append(log, same, make_line(504, age_s=60), make_line(503, path='/a\\"%20200%20\\"'))
    await counter.read()
    await counter.read()
    assert counter.totals == api.Traffic(succeeded=6, redirected=1, refused=1, abandoned=1, failed=4)


async def test_checks_probes_and_empty_connections_are_no_clients(log: Path) -> None:
    counter = await start_counter(log)
    agents = ("watchkeeper", "watchkeeper-probe", "watchkeeper-probe-series", "watchkeeper-test-1a-2", "Zabbix 7")
    append(log, *(make_line(agent=agent) for agent in (*agents, "Apache (internal dummy connection)")))
    append(log, make_line(503, path="/health?x=1"), make_check().replace(" HTTP/1.1", ""))
    append(log, make_line(408).replace("GET /page HTTP/1.1", "-"), make_line(path="/healthy"))
    await counter.read()
    assert counter.totals == api.Traffic(succeeded=1)


@pytest.mark.parametrize("is_renamed", [True, False])
async def test_a_rotation_repeats_nothing(log: Path, is_renamed: bool) -> None:
    append(log, *[make_line(500, age_s=3)] * 50)
    counter = await start_counter(log)
    rotate(log, is_renamed=is_renamed)
    await counter.read()
    append(log, make_line(), make_line())
    await counter.read()
    assert (counter.problem, counter.totals) == (None, api.Traffic(succeeded=2))


async def test_a_log_that_returns_brings_no_old_errors(log: Path) -> None:
    counter = await start_counter(log)
    shutil.move(log, log.with_suffix(".1"))
    await counter.read()
    assert "No such file" in counter.problem or "cannot open" in counter.problem
    log.with_suffix(".1").rename(log)
    await counter.read()
    assert (counter.problem, counter.totals.answered) == (None, 0)


async def test_the_lines_of_a_slow_buffer_are_never_counted(log: Path) -> None:
    append(log, make_check(age_s=60))
    counter = ServerCounter(open_log(log))
    await counter.read()
    assert "it is buffered" in counter.problem
    append(log, *(make_line(500, age_s) for age_s in range(59, -1, -1)))
    await counter.read()
    await counter.read()
    assert ("it is buffered" in counter.problem, counter.totals.answered) == (True, 0)
    append(log, make_line())
    await counter.read()
    assert (counter.problem, counter.totals) == (None, api.Traffic(succeeded=1))


@pytest.mark.parametrize(
    "line",
    ['{"status":500,"uri":"/","agent":"curl"}\n', make_line(500).partition(' "-"')[0] + "\n", "\0\xff secret\n"],
    ids=["json", "without agent", "binary"],
)
async def test_another_format_is_not_measured(log: Path, line: str) -> None:
    append(log, line)
    counter = ServerCounter(open_log(log))
    await counter.read()
    append(log, *[line] * 30)
    await counter.read()
    await counter.read()
    assert (counter.problem, counter.totals.answered) == (f"{log} is not in the combined format", 0)


async def test_of_too_many_lines_the_newest_are_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(new_lines, "MAX_BYTES_PER_READ", 10 * len(make_line()) + 5)
    counter = await start_counter(tmp_path / "log")
    append(tmp_path / "log", *[make_line()] * 100, *[make_line(500)] * 10)
    await counter.read()
    assert counter.totals == api.Traffic(failed=10)


async def test_times_are_read_in_any_month(tmp_path: Path) -> None:
    for at in (datetime(2028, 2, 29, 23, 59, 59, tzinfo=UTC), datetime(2030, 12, 31, tzinfo=UTC)):
        (tmp_path / "log").write_text(make_line(age_s=time.time() - at.timestamp() - 0.5))
        assert (await NewLineReader(open_log(tmp_path / "log")).read()).newest_time == at.timestamp()


def make_view(app2: api.Admin = api.Admin.READY) -> api.BalancerView:
    first, second = (make_assumed_entry("lb", name, name) for name in SERVERS)
    servers = first, replace(second, admin=app2)
    return api.BalancerView(balancer="lb", health=api.Health.UP, servers=servers)


def make_client_counter(folder: Path) -> ClientCounter:
    return ClientCounter({name: open_log(folder / name) for name in SERVERS})


BUSY = range(30, -1, -1)


@pytest.mark.parametrize(
    ("peer_ages_s", "own_lines", "has_no_clients"),
    [
        pytest.param(BUSY, lambda: map(make_check, BUSY), True, id="only checks"),
        pytest.param(BUSY, lambda: [make_check(30), make_line(agent="watchkeeper")], True, id="checks of a console"),
        pytest.param(BUSY, lambda: [make_check(30), make_line(age_s=4), make_check()], False, id="a client"),
        pytest.param(
            BUSY,
            lambda: [make_check(30), make_line(agent="watchkeeper", referrer="watchkeeper-probe")],
            False,
            id="a probe",
        ),
        pytest.param(BUSY, lambda: map(make_check, (3, 0)), False, id="just rotated"),
        pytest.param(BUSY, lambda: map(make_check, (90, 40)), False, id="buffered"),
        pytest.param([2] * 100, lambda: map(make_check, BUSY), False, id="one page on the peer"),
        pytest.param(range(400, 300, -1), lambda: map(make_check, (500, 0)), False, id="no recent clients at all"),
    ],
)
async def test_a_server_has_no_clients_only_if_the_logs_show_it(
    tmp_path: Path, peer_ages_s: Sequence[int], own_lines: Callable[[], Iterable[str]], has_no_clients: bool
) -> None:
    append(tmp_path / "app1", *(make_line(age_s=age_s) for age_s in peer_ages_s), make_check())
    append(tmp_path / "app2", *own_lines())
    counter = make_client_counter(tmp_path)
    view = await api.wait_until(
        lambda: counter.add_counters(make_view()), 30, holds=lambda read: UNREAD_PROBLEM not in read.facts.log_problem
    )
    assert [entry.has_no_clients for entry in view.servers] == [False, has_no_clients]
    assert not (await counter.add_counters(make_view(), ["app"])).servers[1].has_no_clients
    await counter.add_counters(make_view(api.Admin.DRAIN))
    assert not (await counter.add_counters(make_view())).servers[1].has_no_clients, "it has only just returned"


@pytest.mark.parametrize(
    ("own_lines", "has_no_clients", "reason"),
    [
        pytest.param(lambda: map(make_check, range(90, 30, -2)), True, "", id="only checks until the last flush"),
        pytest.param(lambda: map(make_check, (900, 600)), False, "it is buffered", id="no flush for long"),
        pytest.param(list, False, "it is buffered", id="no flush yet"),
        pytest.param(lambda: [make_line(age_s=40)], False, "it is buffered", id="clients until the last flush"),
        pytest.param(
            lambda: (make_line(503, age_s, path="/health") for age_s in range(90, 30, -2)),
            False,
            "it is buffered",
            id="drained at the last flush",
        ),
        pytest.param(lambda: ["\x1f\x8b\x08\0\n"], False, "not in the combined format", id="gzip"),
    ],
)
async def test_a_buffered_log_shows_no_clients_or_leaves_a_doubt(
    tmp_path: Path, own_lines: Callable[[], Iterable[str]], has_no_clients: bool, reason: str
) -> None:
    append(tmp_path / "app1", *(make_line(age_s=age_s) for age_s in range(100, -1, -1)))
    append(tmp_path / "app2", *own_lines())
    counter = make_client_counter(tmp_path)
    view = await api.wait_until(
        lambda: counter.add_counters(make_view()), 30, holds=lambda read: UNREAD_PROBLEM not in read.facts.log_problem
    )
    busy, buffered = view.servers
    assert (busy.has_no_clients, busy.unseen_clients_reason) == (False, "")
    assert (buffered.has_no_clients, bool(buffered.unseen_clients_reason)) == (has_no_clients, bool(reason))
    assert reason in buffered.unseen_clients_reason
    assert not (await counter.add_counters(make_view(), ["app"])).servers[1].unseen_clients_reason


async def test_a_flush_with_a_recent_probe_ends_the_doubt(tmp_path: Path) -> None:
    append(tmp_path / "app1", make_line())
    append(tmp_path / "app2", make_check(60))
    counter = make_client_counter(tmp_path)

    async def read_reason() -> str:
        return (await counter.add_counters(make_view())).servers[1].unseen_clients_reason

    assert "buffered" in await api.wait_until(read_reason, 30, holds=lambda reason: "buffered" in reason)
    append(tmp_path / "app2", make_line(agent="watchkeeper-probe"))
    assert not await api.wait_until(read_reason, 30, holds=lambda reason: not reason)


async def test_without_any_client_a_buffered_log_leaves_no_doubt(tmp_path: Path) -> None:
    append(tmp_path / "app1", make_check())
    append(tmp_path / "app2", make_check(60))
    view = await make_client_counter(tmp_path).add_counters(make_view())
    assert not view.servers[1].unseen_clients_reason


async def test_one_missing_log_hides_no_errors_but_makes_successes_incomplete(tmp_path: Path) -> None:
    append(tmp_path / "app1", make_check())
    counter = make_client_counter(tmp_path)
    await api.wait_until(lambda: counter.add_counters(make_view()), 30, holds=lambda view: bool(view.facts.backends))
    append(tmp_path / "app1", make_line(500))
    view = await api.wait_until(
        lambda: counter.add_counters(make_view()), 30, holds=lambda view: bool(view.servers[0].errors)
    )
    [backend] = view.facts.backends
    assert (backend.errors, backend.has_response_counters, view.servers[1].requests) == (1, False, None)
    assert view.facts.log_problem.startswith("app2: ")
    assert (await counter.add_counters(make_view(api.Admin.MAINT))).facts.backends[0].has_response_counters
    await counter.close()


async def test_another_site_in_the_log_is_left_out_by_its_name(tmp_path: Path) -> None:
    path = tmp_path / "access.log"
    path.write_text(f"shop.example.com:443 {make_line()}blog.example.com:443 {make_line(500)}")
    log = AccessLog(CommandRunner(LocalShell(), 20.0, host="app1"), str(path), "/health", ["blog.example.com:443 "])
    lines = await NewLineReader(log).read()
    assert (lines.known_count, lines.served, lines.failed) == (2, 1, 0)


@pytest.mark.parametrize("was_counted", [True, False])
async def test_a_server_without_work_may_be_silent_if_its_log_was_counted(tmp_path: Path, was_counted: bool) -> None:
    path = tmp_path / "access.log"
    counter = await start_counter(path)
    append(path, *[make_line()] * was_counted)
    await counter.read()
    counter.complete_until_s -= 100
    counter.excuse_silence()
    await counter.read()
    append(path, make_line(500))
    await counter.read()
    assert (counter.problem is None, counter.totals.failed) == (was_counted, was_counted)
