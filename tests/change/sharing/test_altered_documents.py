"""An altered shared document executes nothing, also if its checksums were made to fit."""

import zlib
from collections.abc import Callable
from compression import zstd
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.planning.planner import make_plan
from console.change.runbook.execution import RunbookRun
from console.change.sharing.content import (
    MAX_UNCOMPRESSED_BYTES,
    PlanInput,
    SharedRunContent,
    compress_json,
    decompress_json,
)
from console.change.sharing.packing import VERSION_LINE, ZSTD_MAGIC, unpack_content
from console.change.takeover.transfer import TakeoverRefused
from console.watch.team.summaries import compute_digest, decode_summary, encode_summary
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import CLUSTER, kill_run, open_console, stop_patch, take_over
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


def alter_content(edit: Callable[[bytes], bytes], *, with_checksum: bool = True) -> None:
    documents = world(CLUSTER).lease_store.documents
    document, at = documents["run/0"]
    content = edit(document.content)
    summary = encode_summary(replace(decode_summary(document.summary), content_digest=compute_digest(content)))
    documents["run/0"] = replace(document, content=content, summary=summary if with_checksum else document.summary), at


def replace_text(packed: bytes, old: str, new: str) -> bytes:
    """In the records of a content, or in one plan input."""
    if not packed.startswith(ZSTD_MAGIC):
        return zlib.compress(zlib.decompress(packed).replace(old.encode(), new.encode()))
    lines = zstd.ZstdDecompressor().decompress(packed).decode().splitlines(keepends=True)
    edited = [line.replace(old, new) if line.startswith('{"record"') else line for line in lines]
    assert edited != lines
    return zstd.compress("".join(edited).encode())


@pytest.mark.parametrize(
    ("old", "new", "with_checksum", "message"),
    [
        ("kernel", "colonel", False, "altered or damaged"),
        ('action = \\"start\\"', 'action = \\"restart\\"', True, "no runbook with the same content"),
        ('"action":"stop"', '"action":"remove-server"', True, "does not run remove-server app1"),
        ('"target":"app1"', '"target":"app2"', True, "does not run stop app2"),
        ('"at-deadline":"ask"', '"at-deadline":"continue"', True, "other defaults than yours"),
        ('"targets":["app1"]', '"targets":["app1","app9"]', True, "lacks app9"),
        ('"kind":"step.result"', '"kind":"approval.given"', True, "altered or damaged"),
        ('"run":null', '"run":"../x"', True, "altered or damaged"),
        ('"servers":{', '"servers":1,"x":{', True, "altered or damaged"),
    ],
)
async def test_an_altered_runbook_is_refused(
    tmp_path: Path, old: str, new: str, with_checksum: bool, message: str
) -> None:
    await stop_patch(tmp_path)
    alter_content(lambda content: replace_text(content, old, new), with_checksum=with_checksum)
    world(CLUSTER).command_log.clear()
    async with open_console(tmp_path, "bob") as bob:
        with pytest.raises(TakeoverRefused, match=message):
            await take_over(bob)
        assert (list(bob.journal.read_records()), world(CLUSTER).command_log) == ([], [])


async def test_a_shared_reversal_is_not_used(tmp_path: Path) -> None:
    await stop_patch(tmp_path)
    alter_content(lambda content: replace_text(content, '"action":"start"', '"action":"remove-server"'))
    async with open_console(tmp_path, "bob") as bob:
        run = await RunbookRun.resume(bob, Says(), await take_over(bob))
        run.roll_back("bob")
        _, events = await followed(run)
    assert [event.plan.title for event in events if event.plan] == ["Start app1"]


@pytest.mark.parametrize(
    ("action", "target", "old", "new", "message"),
    [
        ("maint", "app2", '"server":"app2"', '"server":"app1"', "would change app1 instead of app2"),
        ("remove-server", "app2", "app2:8080", "other.invalid:8080", "would use 'other.invalid'"),
        ("remove-member", "db3", "db3:27017", "other.invalid:27017", "other.invalid"),
    ],
)
async def test_an_altered_state_cannot_direct_steps_to_another_machine(
    tmp_path: Path, action: str, target: str, old: str, new: str, message: str
) -> None:
    def edit(packed: bytes) -> bytes:
        content = unpack_content(packed)
        [(run, packed_input)] = content.plan_inputs.items()
        given = decompress_json(replace_text(packed_input, old, new), PlanInput)
        plan = make_plan(bob.plugins, given.snapshot, action, target, given.parameters)
        return compress_json(
            replace(content, plan_inputs={run: compress_json(PlanInput.from_plan(plan, given.snapshot))})
        )

    await kill_run(tmp_path, action, target)
    async with open_console(tmp_path, "bob") as bob:
        alter_content(edit)
        with pytest.raises(TakeoverRefused, match=message):
            await take_over(bob)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("app1", "app2", "altered or damaged"),
        ("{", "[", "altered or damaged"),
        ('"version":2', '"version":3', "needs a newer Watchkeeper"),
    ],
)
async def test_an_unreadable_summary_is_reported_and_does_not_block_its_owner(
    tmp_path: Path, old: str, new: str, message: str
) -> None:
    id, documents = await stop_patch(tmp_path), world(CLUSTER).lease_store.documents
    document, at = documents["run/0"]
    documents["run/0"] = replace(document, summary=document.summary.replace(old, new)), at
    async with open_console(tmp_path, "ann") as ann:
        assert ann.team.list_runs() == []
        assert message in ann.team.list_problems()[0]
        await followed(await RunbookRun.resume(ann, Says(), id))
        assert [work.main_change.outcome for work in ann.team.list_runs()] == ["done"]
        assert bool(ann.team.list_problems()) == ("newer" in message), "only a damaged document is replaced"


async def test_a_repeated_id_cannot_hide_the_end_of_a_change(tmp_path: Path) -> None:
    def edit(packed: bytes) -> bytes:
        content = unpack_content(packed)
        records = (replace(r, id=content.records[-1].id) if r.kind == "plan.finished" else r for r in content.records)
        return compress_json(replace(content, records=tuple(records)))

    await stop_patch(tmp_path)
    alter_content(edit)
    async with open_console(tmp_path, "bob") as bob:
        with pytest.raises(TakeoverRefused, match="altered or damaged"):
            await take_over(bob)


def test_plan_inputs_that_are_compressed_twice_are_limited_in_total() -> None:
    large = zlib.compress(b" " * MAX_UNCOMPRESSED_BYTES, level=1)
    packed = compress_json(SharedRunContent((), {str(number): large for number in range(100)}))
    assert list(unpack_content(packed).plan_inputs) == [str(number) for number in range(99, 91, -1)]


@pytest.mark.parametrize(("line_bytes", "count"), [(MAX_UNCOMPRESSED_BYTES, 1), (2**20, 40)])
def test_lines_that_unpack_beyond_the_limit_are_refused(line_bytes: int, count: int) -> None:
    packed = zstd.compress(VERSION_LINE + (b"{}" + b" " * line_bytes + b"\n") * count)
    with pytest.raises(ValueError, match="altered or damaged"):
        unpack_content(packed)
