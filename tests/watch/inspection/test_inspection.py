"""Raw documents and logs of a node: problems are reported, secrets hidden, and sizes limited."""

import asyncio
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.secrets import hide_secrets
from console.base.system.error import OperatorError
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols import RawDocument, ShellError
from console.watch.inspection import logs, raw
from console.watch.inspection.raw import redact_document, truncate_document
from console.watch.instances.plugin_instances import PluginInstances
from tests.memory import cluster_file

pytestmark = pytest.mark.virtual_time


@pytest.fixture
def file() -> ClusterFile:
    return ClusterFile.decode(
        cluster_file("telling"), Path("memory.toml"), PluginLoader((find_bundled_dir("plugins"),))
    )


async def test_a_node_gives_all_documents_and_a_tier_only_its_own(file: ClusterFile) -> None:
    reach = PluginInstances.from_file(file)
    member, host = (await raw.read_raw_output(reach, file.layout, "db1")).documents
    assert json.loads(member.text)["address"].startswith("db1:")
    [only] = (await raw.read_raw_output(reach, file.layout, "db1", tier="node")).documents
    assert json.loads(only.text)["node"] == json.loads(host.text)["node"] == "db1"


async def test_an_unknown_name_is_reported_with_the_nearest(file: ClusterFile) -> None:
    with pytest.raises(OperatorError, match="there is no 'dbl'; did you mean 'db"):
        await raw.read_raw_output(PluginInstances.from_file(file), file.layout, "dbl")


class Breaks:
    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        raise RuntimeError("broken plugin")


class Hangs:
    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        await asyncio.Event().wait()
        return ()


@pytest.mark.parametrize(
    ("health", "problem"),
    [
        (None, "the cluster file has no plugin that reads it"),
        (object(), "its plugin has no raw output"),
        (Breaks(), "its plugin failed: RuntimeError: broken plugin"),
        (Hangs(), "no answer within 10 s"),
    ],
)
async def test_a_source_that_fails_is_reported_and_the_others_are_read(
    file: ClusterFile, health: object, problem: str
) -> None:
    reach = replace(PluginInstances.from_file(file), health=health)
    first, host = (await raw.read_raw_output(reach, file.layout, "app1")).documents
    assert first.problem == problem
    assert host.text


def test_known_secrets_and_values_with_secret_names_are_hidden() -> None:
    text = (
        '{"token": "s3cr3t", "tokens_left": 4, "password":"x y"}\nSet-Cookie: id=1; path=/\nAuthorization: Bearer abc\n'
    )
    found = redact_document(
        RawDocument(title="t s3cr3t", text=text + "plain s3cr3t", problem="at s3cr3t"), ["s3cr3t", ""]
    )
    assert found.title == "t ***"
    assert found.problem == "at ***"
    for secret in ("s3cr3t", "x y", "id=1", "abc"):
        assert secret not in found.text
    assert '"tokens_left": 4' in found.text


def test_hiding_secrets_is_fast_on_any_text() -> None:
    slow = "a-" * 32 * 1024  # takes minutes if the pattern restarts at every dash; then the test times out
    assert redact_document(RawDocument(title="t", text=slow + " my-token: x"), ()).text == slow + " my-token: ***"


def test_the_longer_secret_is_hidden_where_one_contains_the_other() -> None:
    assert hide_secrets("abcdef abc", ["abc", "abcdef"]) == "*** ***"


def test_an_endless_document_is_cut_with_a_note() -> None:
    assert truncate_document(RawDocument(title="t", text="a\n" * 10)).problem == ""
    long = truncate_document(RawDocument(title="t", text="a\n" * 100_000))
    assert len(long.text.splitlines()) == raw.MAX_LINES
    assert long.problem.startswith("cut after 5000 lines")
    assert len(truncate_document(RawDocument(title="t", text="a" * 10**7)).text) == raw.MAX_CHARACTERS


class Service:
    def __init__(self, text: str = "", problem: Exception | None = None) -> None:
        self.text, self.problem = text, problem

    async def log(self, lines: int) -> str:
        if self.problem:
            raise self.problem
        return self.text

    def log_command(self, lines: int) -> str:
        return f"tail -n {lines} its.log"


async def read(file: ClusterFile, service: object, lines: int = 200, hide: tuple[str, ...] = ()) -> logs.LogTail:
    reach = replace(PluginInstances.from_file(file), services={"app1": service})
    return await logs.read_log(reach, "app1", lines, secrets=hide)


async def test_a_log_is_its_last_lines_without_secrets(file: ClusterFile) -> None:
    found = await read(file, Service("a\nb t0k\nc"), lines=2, hide=("t0k", ""))
    assert (found.lines, found.command, found.problem) == (("b ***", "c"), "tail -n 2 its.log", "")
    many = await read(file, Service("x\n" * 5000), lines=10**6)
    assert len(many.lines) == logs.MAX_LINES


@pytest.mark.parametrize(
    ("service", "problem"),
    [
        (object(), "the service plugin of app1 cannot read logs"),
        (Service(problem=ShellError("app1: no way to it")), "app1: no way to it"),
        (Service(problem=KeyError("x")), "its plugin failed: KeyError: 'x'"),
    ],
)
async def test_an_unreadable_log_has_a_reason(file: ClusterFile, service: object, problem: str) -> None:
    assert (await read(file, service)).problem == problem


async def test_a_node_without_a_service_shows_which_setting_to_add(file: ClusterFile) -> None:
    assert (
        "app4 has no `service` in the cluster file"
        in (await logs.read_log(PluginInstances.from_file(file), "app4")).problem
    )


def test_new_lines_are_those_after_the_last_known_line() -> None:
    assert logs.find_new_lines((), ("a", "b")) == (("a", "b"), True)
    assert logs.find_new_lines(("a", "b"), ("a", "b")) == ((), True)
    assert logs.find_new_lines(("a", "b", "c"), ("b", "c", "d")) == (("d",), True)
    assert logs.find_new_lines(("a", "b"), ("x", "y")) == (("x", "y"), False)
