"""The printed lines for sudoers allow every command that a plugin runs with sudo, as a real sudo decides."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import pytest

from console.cli.contract.behaviour import poll_until
from console.cluster.snapshot import Admin, Health, Size
from console.lab import programs
from console.ports.plugins import Context
from console.ports.protocols import Completed, LineChange, Permission, ShellError, Use
from plugins._shared.host.local import LocalShell
from plugins.haproxy import HAProxy
from plugins.nginx import Nginx
from plugins.nginx.configuration import ConfigManager
from tests.contract.fake_vendors.docker import NAME, Docker
from tests.contract.fake_vendors.host import GIB, ReplayHost, said
from tests.contract.fake_vendors.systemd import UNIT, Systemd
from tests.contract.nginx_process import draining_nginx, nginx_process, nodes_at
from tests.contract.nodes import made
from tests.live.sites.processes import free_ports
from tests.plugins.support.inline_keys import remove_key_masking
from tests.plugins.support.sudo_rules import WITH_ROOTS, check, needs_root, needs_visudo, refused

pytestmark = needs_visudo
PROGRAM = "/usr/bin/env"
"""Stands for every program of a replayed host: sudo allows only programs that exist."""


def text(permissions: Sequence[Permission], where: str = "sudoers") -> str:
    """The lines for one kind of place."""
    assert not [one.problem for one in permissions if one.problem]
    return "\n".join(one.text for one in permissions if one.where.startswith(where))


def with_sudo(host: ReplayHost) -> ReplayHost:
    """The host, whose sudo allows everything."""
    host._programs["sh"] = lambda _: said(f"nobody\nSudo version 1.9.13p3\n{PROGRAM}\n")
    host._programs["id"] = lambda _: said("nobody\n")
    host._programs["sudo"] = lambda words: said("ALL") if "-l" in words else host._programs[words[1]](words[2:])
    return host


def by_sudo(host: ReplayHost) -> list[list[str]]:
    """The commands that ran with sudo."""
    return [[PROGRAM, *argv[3:]] for argv in host.ran if argv[:2] == ["sudo", "-n"] and argv[2] != "-l"]


SIZES = (Size(cpus=1.5), Size(memory_bytes=2 * GIB), Size(memory_bytes=3 * GIB, cpus=2.0))


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("plugin", "host", "table"),
    [
        ("systemd", Systemd, {"unit": UNIT}),
        ("docker", Docker, {"container": NAME}),
        ("podman", lambda: Docker(podman="5.4.0"), {"container": NAME}),
        ("podman", lambda: Docker(podman="5.1.0"), {"container": NAME}),
    ],
    ids=["systemd", "docker", "podman", "older podman"],
)
async def test_each_use_may_do_what_it_needs_and_no_more(
    tmp_path: Path, plugin: str, host: Callable[[], ReplayHost], table: dict[str, Any]
) -> None:
    there = with_sudo(host())
    service, size = (made(plugin, port, {**table, "sudo": True}, there) for port in ("service", "size"))
    rules = {use: text([*await service.permissions(use), *await size.permissions(use)]) for use in Use}
    there.ran.clear()

    await service.look()
    await size.look()
    with suppress(ShellError):  # the replayed docker has no logs
        await service.log(50)
    reads = by_sudo(there)
    there.ran.clear()
    await service.turn("stop")
    await service.turn("start")
    restarts = [one for one in by_sudo(there) if one not in reads]
    there.ran.clear()
    for wanted in SIZES:
        await size.resize(wanted)
    resizes = [one for one in by_sudo(there) if one not in reads]
    assert restarts
    assert resizes

    def may_not(use: Use, commands: list[list[str]]) -> int:
        return len(refused(check(tmp_path, rules[use]), "nobody", commands))

    assert [may_not(use, reads) for use in Use] == [0, 0, 0]
    assert [may_not(use, restarts) for use in Use] == [len(restarts), 0, 0]
    assert [may_not(use, resizes) for use in Use] == [len(resizes), len(resizes), 0]


@pytest.mark.parametrize("plugin", ["docker", "podman"])
@pytest.mark.parametrize(
    ("allowed", "table", "expected"),
    [
        (["-t 60"], {}, "-t 60"),
        ([], {}, "-t 60"),
        (["-t 60"], {"stop_s": 300}, "-t 300"),
    ],
)
async def test_a_container_is_stopped_only_if_sudo_allows_its_timeout(
    tmp_path: Path, plugin: str, allowed: list[str], table: dict[str, int], expected: str
) -> None:
    commands = ["start", *(f"stop {options}" for options in allowed)]
    sudoers = check(tmp_path, "\n".join(f"nobody ALL=(root) NOPASSWD: {PROGRAM} {words} {NAME}" for words in commands))
    host = with_sudo(Docker(podman="5.4.0") if plugin == "podman" else Docker())

    def sudo(words: list[str]) -> Completed:
        if words[1:] == ["-l", "-l"]:
            return said("Options: !authenticate")
        if words[1] == "-l":
            return said(status=len(refused(sudoers, "nobody", [[PROGRAM, *words[3:]]])))
        return host._programs[words[1]](words[2:])

    host._programs["sudo"] = sudo
    service = made(plugin, "service", {"container": NAME, "sudo": True, **table}, host)
    view = await service.look()
    assert service.command("stop") == f"sudo -n {plugin} stop {expected} {NAME}"
    if expected in allowed:
        assert not view.forbidden
        await service.turn("stop")
        assert refused(sudoers, "nobody", by_sudo(host)[-1:]) == []
    else:
        assert f"stop {expected} {NAME}" in view.forbidden


class Root(LocalShell):
    """This machine, with a sudo that allows everything, and a haproxy.cfg that cannot be read without it."""

    def __init__(self) -> None:
        self.ran: list[list[str]] = []

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        argv = remove_key_masking(argv)
        if argv[0] in ("cat", "stat", "readlink") and "haproxy.cfg" in argv[-1]:
            return Completed(status=1, stdout="", stderr="Permission denied")
        if argv[0] != "sudo":
            return await super().run(argv, timeout_s=timeout_s, stdin=stdin)
        words = list(argv[2:])
        if words[0] == "-l":
            return said(" ".join(words[1:]) or "Options: !authenticate")
        self.ran.append([shutil.which(words[0], path=WITH_ROOTS) or words[0], *words[1:]])
        return await super().run(words, timeout_s=timeout_s, stdin=stdin)

    def on(self, host: str) -> Root:
        return self

    async def close(self) -> None:
        """Nothing to close."""


CONFIG = """\
defaults
    mode http
    timeout connect 1s
    timeout client 1s
    timeout server 1s
frontend web
    bind unix@/nonexistent/web.sock
    default_backend app
backend app
    server app1 127.0.0.1:1
"""


@needs_root
@pytest.mark.live
async def test_haproxy_cfg_is_read_checked_and_replaced(tmp_path: Path) -> None:
    path = tmp_path / "haproxy.cfg"
    path.write_text(CONFIG)
    shell = Root()
    settings = HAProxy.Settings(
        socket="ssh://lb1/run/none.sock",
        config=str(path),
        sudo=True,
        checker=(programs.find_haproxy(), "-c", "-f", "{config}"),
    )
    balancer = HAProxy(settings, Context(name="lb1", shells=shell))
    rules = text(await balancer.permissions(Use.OPERATOR))
    assert text(await balancer.permissions(Use.READ_ONLY)) == ""
    assert any("allow ANY command as root" in item.note for item in await balancer.permissions(Use.OPERATOR))
    shell.ran.clear()
    change = LineChange("app", "app1", "server app1 127.0.0.1:1", "server app1 127.0.0.1:1 disabled")
    await balancer.write_lines([change])
    assert "disabled" in path.read_text()
    assert len(shell.ran) > 10
    user = rules.split()[0]
    assert refused(check(tmp_path, rules), user, [*shell.ran, ["/usr/bin/cat", "/etc/shadow"]]) == [
        "/usr/bin/cat /etc/shadow"
    ]


@needs_root
@pytest.mark.live
async def test_nginx_is_read_changed_and_reloaded(tmp_path: Path) -> None:
    addresses = [f"127.0.0.1:{port}" for port in free_ports(4)]
    with nginx_process(draining_nginx(), addresses[:3]) as process:
        shell = Root()
        settings = msgspec.structs.replace(process.settings, host="lb1", sudo=True, upstreams=["app"])
        nginx = Nginx(settings, Context(name="lb1", shells=shell, lines=nodes_at(addresses)))
        await poll_until(nginx.look, lambda view: view.health is Health.UP, "nginx is up")
        rules = {use: text(await nginx.permissions(use)) for use in Use}
        shell.ran.clear()
        fresh = Nginx(settings, Context(name="lb1", shells=shell, lines=nodes_at(addresses)))
        await fresh.look()
        reads = [argv for argv in shell.ran if "-T" in argv or "%.9Z %n" in argv]  # without the dry run of a change
        assert reads
        shell.ran.clear()
        await fresh.set_admin("app", "app1", Admin.MAINT)
        assert " down;" in process.app.read_text()
    user = rules[Use.READ_ONLY].split()[0]
    assert refused(check(tmp_path, rules[Use.READ_ONLY]), user, reads) == []
    denied = refused(check(tmp_path, rules[Use.READ_ONLY]), user, shell.ran)
    assert {Path(command.split()[0]).name for command in denied} == {"mkdir", "dd", "nginx"}
    assert refused(check(tmp_path, rules[Use.OPERATOR]), user, shell.ran) == []


@pytest.mark.parametrize(
    ("option", "reason"),
    [
        ("!authenticate", None),
        ("authenticate", "sudo does not allow this user to run '/usr/sbin/nginx -s reload' without a password"),
    ],
)
async def test_nginx_is_read_only_if_its_reload_needs_a_password(option: str, reason: str | None) -> None:
    rules = f"Sudoers entry:\n    Options: {option}\n    Commands:\n\t/usr/sbin/nginx -s reload\n"
    host = Systemd()
    host._programs["sudo"] = lambda words: said(rules if words[2:] == ["-l"] else " ".join(words[2:]))
    configuration = ConfigManager("lb1", host, ["/usr/sbin/nginx"], "/run/nginx.pid", sudo=True, deadline_s=5.0)
    assert await configuration.find_write_problem([]) == reason
