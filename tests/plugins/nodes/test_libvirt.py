"""virsh with libvirt's test driver: the usage of a machine, and the error for a slow shutdown."""

import asyncio
from pathlib import Path

import pytest

from console.api import Refused, Size
from console.ports.protocols import Unclear
from tests.contract.fake_vendors.host import ReplayHost, said
from tests.contract.libvirt import CONNECT, VirshHost, virsh
from tests.contract.nodes import made

TABLE = {"domain": "test", "host": "kvm1", "connect": CONNECT}


async def test_the_cpus_that_a_machine_uses_are_measured_between_two_looks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("plugins.libvirt.MIN_SAMPLE_INTERVAL_S", 0.2)
    async with virsh() as (host, _):
        size = made("libvirt", "size", TABLE, host)
        assert (await size.look()).cpus_used is None
        await asyncio.sleep(0.5)
        assert (await size.look()).cpus_used > 0


async def test_a_machine_that_does_not_shut_down_is_reported_with_the_time_it_had(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with virsh() as (host, _):
        run = VirshHost.run

        async def unmoved(self: VirshHost, argv: list[str], **rest: object) -> object:
            return await run(self, [*argv[:4], "domstate", "test"] if "shutdown" in argv else argv, **rest)  # type: ignore[arg-type]

        monkeypatch.setattr(VirshHost, "run", unmoved)
        service = made("libvirt", "service", {**TABLE, "deadline_s": 1.0}, host)
        with pytest.raises(Unclear, match=r"test: still running 1 s after `stop`"):
            await service.turn("stop")


@pytest.mark.parametrize(("failing", "error"), [("setmem", Refused), ("setvcpus", Unclear)])
async def test_a_resize_is_refused_only_if_nothing_has_changed(failing: str, error: type[Exception]) -> None:
    host = ReplayHost({"virsh": lambda argv: said(status=1 if failing in argv else 0)})
    with pytest.raises(error, match="kvm1: exit status 1"):
        await made("libvirt", "size", TABLE, host).resize(Size(cpus=64, memory_bytes=2**30))


@pytest.mark.parametrize(
    ("cpu", "most", "note", "commands"),
    [
        ("", Size(), "", ["setvcpus --maximum", "setmaxmem", "setmem", "setvcpus"]),
        (
            '<topology sockets="1" cores="2" threads="1"/>',
            Size(cpus=2),
            "The CPU topology of db1",
            ["setmaxmem", "setmem", "setvcpus"],
        ),
        (
            '<numa><cell id="0" cpus="0-1" memory="4" unit="GiB"/></numa>',
            Size(cpus=2, memory_bytes=2**32),
            "The NUMA cells of db1",
            ["setmem", "setvcpus"],
        ),
    ],
    ids=["free", "topology", "NUMA"],
)
async def test_a_maximum_that_the_definition_fixes_is_a_limit_and_stays(
    tmp_path: Path, cpu: str, most: Size, note: str, commands: list[str]
) -> None:
    parts = f'<name>db1</name><memory unit="GiB">4</memory><vcpu>2</vcpu><os><type>hvm</type></os><cpu>{cpu}</cpu>'
    (path := tmp_path / "db1.xml").write_text(f'<domain type="test">{parts}</domain>')
    smaller = Size(cpus=1, memory_bytes=2**31)
    async with virsh() as (host, _):
        await host.run(["virsh", "--quiet", "--connect", CONNECT, "define", str(path)])
        size = made("libvirt", "size", {**TABLE, "domain": "db1", "live": False}, host)
        view = await size.look()
        assert (view.most, "".join(view.notes).partition(" limit")[0]) == (most, note)
        lines = [line.split()[4:] for line in size.resize_command(smaller).splitlines()]
        assert [" ".join([words[0], *words[3:-1]]) for words in lines] == commands
        await size.resize(smaller)
        assert (await size.look()).size == smaller


async def test_sudo_rules_without_dumpxml_still_allow_a_resize() -> None:
    answers = {
        "-l": "Sudoers entry:\n Options: !authenticate\n Commands:\n  ALL",
        "dominfo": "Id: -\nState: shut off\nMax memory: 1024 KiB\nUsed memory: 1024 KiB",
        "vcpucount": "maximum config 2\ncurrent config 2",
    }
    host = ReplayHost({"sudo": lambda argv: said(answers.get(argv[-2], ""), status=int("dumpxml" in " ".join(argv)))})
    view = await made("libvirt", "size", {**TABLE, "live": False, "sudo": True}, host).look()
    assert (view.size.cpus, view.forbidden) == (2, "")
    assert view.notes[0].startswith("Not checked: a CPU topology")
