"""The plugin's scripts in a real shell, on a file that keepalived 2.2.7 has written; systemctl and ip are replaced."""

import asyncio
import os
import shutil
import socket
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from console import api
from plugins._shared.host.local import LocalShell
from plugins.keepalived import Keepalived
from plugins.keepalived.data_file import parse_routers

DATA = Path(__file__).with_name("keepalived.data").read_text()
UNIT = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nExecStart={ path=/usr/sbin/keepalived ; }\n"


class Host(LocalShell):
    """Keeps everything that leaves the host."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.output = folder, ""
        dump = "echo >>signals; cp source new; mv new data"
        self.write("systemctl", f'#!/bin/sh\ncd {folder}; if [ "$1" = show ]; then cat unit; else {dump}; fi')
        self.write("ip", "#!/bin/sh\necho '2: e0    inet 192.0.2.100/24 scope global secondary e0'")
        for name, text in (("unit", UNIT), ("source", DATA), ("signals", "")):
            self.write(name, text)

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)
        (self.folder / name).chmod(0o700)

    def on(self, host: str) -> Host:
        return self

    async def run(self, argv: Sequence[str], **options: float) -> api.Completed:
        result = await super().run(["env", f"PATH={self.folder}:{os.defpath}", *argv], **options)
        self.output += result.stdout + result.stderr
        return result

    def make_plugin(self, **settings: object) -> Keepalived:
        defaults = {"addresses": ["192.0.2.100/24", "2001:DB8::1"], "data_file": str(self.folder / "data")}
        return Keepalived(Keepalived.Settings(**defaults | settings, sudo=False), api.Context(name="lb1", shells=self))


async def test_the_routers_are_read(tmp_path: Path) -> None:
    view = await Host(tmp_path).make_plugin().look()
    assert (view.describe(), view.starts_at_boot) == ("holds 192.0.2.100", True)
    front, grouped, _ = view.routers
    assert front == api.VirtualRouter(
        name="front",
        addresses=view.addresses,
        router_id=51,
        priority=150,
        preempts=False,
        check_weights=(-20, 0, 5),
        effective_priority=153,
        other_weight=3,
        failing_checks=("tp",),
    )
    assert (grouped.preempts, grouped.check_weights, grouped.advertisement_interval_s) == (True, (0,), 0.5)


@pytest.mark.parametrize(
    ("own", "group", "weights", "has_reversed_check"),
    [
        ("   Tracked scripts :\n     lb weight 60 reverse\n", "", (), True),
        ("   Tracked scripts :\n     lb weight -60\n     paused weight 0 reverse\n", "", (-60,), True),
        ("   Tracked processes :\n     lb, weight -5 reverse\n", "", (), True),
        ("", "   Tracked process :\n     lb, weight 0\n", (0,), False),
        ("   Tracked scripts :\n     lb weight -5\n", "   Tracked scripts :\n     lb weight -20\n", (-20,), False),
        ("", "   Tracked files :\n     lb, weight 3 reverse\n", (-253,), False),
    ],
    ids=["reverse", "beside another", "reversed process", "process of the group", "group overrides", "file"],
)
def test_checks_count_as_in_keepalived(
    own: str, group: str, weights: tuple[int, ...], has_reversed_check: bool
) -> None:
    instance = " VRRP Instance = a\n   Sync group = g\n   State = BACKUP\n   Virtual Router ID = 1\n   Priority = 100\n"
    text = f"{instance}   Advert interval = 1 sec\n{own} VRRP Sync Group = g, BACKUP\n{group}--< Interfaces >--\n"
    [router] = parse_routers(text)
    assert (router.check_weights, router.has_reversed_check) == (weights, has_reversed_check)


@pytest.mark.parametrize("password", ["vrrp4711", "State x", "a dev b", "weight 1"])
async def test_the_password_stays_on_the_host(tmp_path: Path, password: str) -> None:
    host = Host(tmp_path)
    host.write("source", DATA.replace("vrrp4711", password))
    assert (await host.make_plugin().look()).routers
    assert [text for text in (password, "Password", "secret") if text in host.output] == []


class LoggingHost(Host):
    """Its log has the lines that a test gives to `log`."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.is_followed = asyncio.Event()
        self.is_disconnected = asyncio.Event()
        self.write("journalctl", "#!/bin/sh\necho Started")

    async def follow(self, command: api.HostCommand, take_line: Callable[[str], None]) -> None:
        self.log = take_line
        self.is_followed.set()
        await self.is_disconnected.wait()


@pytest.mark.parametrize("event", ["a message", "a lost session", "no message about a read"])
async def test_a_quiet_log_saves_signals_and_hides_no_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, event: str
) -> None:
    monkeypatch.setattr("plugins.keepalived.FAULT_STATE_CACHE_TTL_S", 0.0)
    plugin = (host := LoggingHost(tmp_path)).make_plugin()
    await plugin.look()
    await plugin.look()
    await host.is_followed.wait()
    host.log("Printing VRRP data")
    assert not plugin.is_unchanged  # a change could lie between the read and the first line
    await plugin.look()
    host.log("Printing VRRP data")
    host.write("signals", "")
    assert (await plugin.look()).can_hold_address("192.0.2.100")
    assert (tmp_path / "signals").read_text() == ""
    if event == "a message":
        host.log("(front) Entering FAULT STATE")
    elif event == "a lost session":
        host.is_disconnected.set()
    else:
        await plugin.look(thorough=True)
    host.write("source", DATA.replace("State = BACKUP", "State = FAULT"))
    assert not (await plugin.look()).can_hold_address("192.0.2.100")
    await plugin.close()


async def test_only_a_thorough_read_sends_another_signal(tmp_path: Path) -> None:
    plugin = (host := Host(tmp_path)).make_plugin()
    await plugin.look()
    host.write("source", DATA.replace("State = BACKUP", "State = FAULT"))
    assert [(await plugin.look(thorough=flag)).can_hold_address("192.0.2.100") for flag in (False, True)] == [
        True,
        False,
    ]


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        ("unit", UNIT.replace("keepalived", "haproxy"), "does not run keepalived"),
        ("unit", "LoadState=not-found\n", "check `unit`"),
        ("source", DATA[:1500], "incomplete"),
        ("source", DATA.replace("Router ID", "Router"), "has no line 'Virtual Router ID'"),
    ],
    ids=["other program", "no unit", "cut", "other format"],
)
async def test_what_cannot_be_read_is_no_standby(tmp_path: Path, file: str, text: str, expected: str) -> None:
    host = Host(tmp_path)
    host.write(file, text)
    view = await host.make_plugin().look()
    assert (expected in view.reason, view.routers) == (True, ())
    assert bool((tmp_path / "signals").read_text()) == (file == "source")


@pytest.mark.parametrize("settings", [{"addresses": []}, {"addresses": ["www"]}, {"unit": "-x"}, {"data_file": "a b"}])
def test_bad_settings_are_refused(tmp_path: Path, settings: dict[str, object]) -> None:
    with pytest.raises(ValueError, match="expected"):
        Host(tmp_path).make_plugin(**settings)


@pytest.mark.skipif(not shutil.which("ss"), reason="needs ss")
async def test_a_real_listener_is_found(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.9", 0)) as server:
        assert "127.0.0.9" in await Host(tmp_path).make_plugin().list_listeners(server.getsockname()[1])


@pytest.mark.parametrize(
    ("local", "expected"),
    [
        ("*:443", ("0.0.0.0", "::")),
        ("0.0.0.0%eth0:443", ("0.0.0.0",)),
        ("[2001:db8::1]:443", ("2001:db8::1",)),
        ("[::ffff:192.0.2.100]:443", ("192.0.2.100",)),
        ("0.0.0.0:4430", ()),
    ],
)
async def test_the_forms_of_listeners(tmp_path: Path, local: str, expected: tuple[str, ...]) -> None:
    host = Host(tmp_path)
    host.write("ss", f"#!/bin/sh\necho 'LISTEN 0 4096 {local} 0.0.0.0:*'")
    assert await host.make_plugin().list_listeners(443) == expected


async def test_unread_listeners_are_unknown(tmp_path: Path) -> None:
    host = Host(tmp_path)
    host.write("ss", "#!/bin/sh\nexit 127")
    assert await host.make_plugin().list_listeners(443) is None
