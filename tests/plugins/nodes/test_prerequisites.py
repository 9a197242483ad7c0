"""What a start needs beyond a valid configuration, and what the test of that configuration would write."""

import os
import stat
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from plugins._shared.containers.mongod_files import find_file_fault
from plugins._shared.host.local import LocalShell
from plugins._shared.host.needs import Need, find_unmet_needs
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.side_effects import describe_side_effect
from plugins.keepalived.configuration_check import run_test
from plugins.systemd import listeners, php_fpm, unit_files
from tests.plugins.nodes.host_files import UnprivilegedShell, add_program, run_below, write_file

COMMANDS = CommandRunner(LocalShell(), 30)


@pytest.mark.parametrize(
    ("drop_in", "defect"),
    [
        ("[Service]\nExecStart=\nExecStart=/bin/true\nEnvironmentFile=-/absent\nExecStartPre=-/absent", ""),
        ("[Service]\nUser=absent\nUser=root\nEnvironmentFile=/etc/%i", ""),
        ("ExecStart=/bin/true", ""),
        ("[Service]\nExecStart=/bin/true", "its files on disk have more than one ExecStart"),
        ("[Service]\nUser=absent", "absent (User) does not exist"),
        ("[Service]\nExecStartPre=+/etc/passwd a", "/etc/passwd (ExecStartPre) is missing or not executable"),
        ("[Unit]\nConditionPathExists=/absent/file", "/absent/file (ConditionPathExists) does not exist"),
    ],
)
async def test_a_drop_in_counts_before_it_is_loaded(tmp_path: Path, drop_in: str, defect: str) -> None:
    (tmp_path / "a.service").write_text("[Service]\nExecStart=/bin/sh -c true\n")
    (tmp_path / "a.service.d").mkdir()
    (tmp_path / "a.service.d/override.conf").write_text(drop_in)
    argv = ["sh", "-c", unit_files.SCRIPT, "sh", "a.service", f"{tmp_path}/a.service", unit_files.LINE_PATTERN]
    settings = unit_files.parse_settings(await COMMANDS.read(argv))
    unmet = await find_unmet_needs(COMMANDS, list(unit_files.list_needs(settings)), "")
    assert "".join([*unit_files.list_start_defects(settings), unmet.detail if unmet else ""]) == defect


async def test_a_path_in_a_closed_folder_is_not_checked(tmp_path: Path) -> None:
    (tmp_path / "closed").mkdir(0o600)
    needs = [Need("path", f"{tmp_path}/closed/site.env", "EnvironmentFile")]
    unmet = await find_unmet_needs(CommandRunner(UnprivilegedShell(), 30), needs, "")
    assert (unmet.is_passed, "site.env" in unmet.detail) == (None, True)


@pytest.mark.parametrize(
    ("mode", "ss", "results"), [(0o644, "true", []), (0o000, "true", [None]), (0o644, "exit 127", [None])]
)
async def test_sockets_pass_only_if_they_were_compared(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, mode: int, ss: str, results: list[bool | None]
) -> None:
    add_program(tmp_path, "ss", ss, monkeypatch)
    add_program(tmp_path, "systemctl", "echo Id=web.service", monkeypatch)
    (tmp_path / "a.conf").write_text("listen 80;")
    (tmp_path / "a.conf").chmod(mode)
    test = SimpleNamespace(list_files=AsyncMock(return_value=[f"{tmp_path}/*.conf"]))
    fault = await listeners.find_socket_fault(CommandRunner(UnprivilegedShell(), 30), "web.service", test, ())
    assert ([fault.is_passed] if fault else []) == results


async def test_only_sockets_that_certainly_apply_are_found(tmp_path: Path) -> None:
    (tmp_path / "a.conf").write_text("""
        server { listen 80; listen 10.0.0.1:81 ssl; } # listen 1;
        ;listen = 2
        listen.backlog = 3
        listen stats
        bind 10.0.0.9:4 transparent
        <IfModule ssl_module>
            Listen 5
        </IfModule>
        bind :82,*:83
        listen = /run/php/fpm.sock
        chroot /var/lib/haproxy
    """)
    lines = await COMMANDS.read(["sh", "-c", listeners.SCRIPT, "sh", f"{tmp_path}/*.conf"])
    assert [f"{each.ip}:{each.port}" for each in listeners.parse_listeners(lines)] == [
        ":80",
        "10.0.0.1:81",
        ":82",
        "*:83",
    ]
    assert [need.name for need in listeners.parse_folders(lines)] == ["/run/php", "/var/lib/haproxy"]


@pytest.mark.parametrize(
    ("name", "mode", "detail"), [("key", 0o400, ""), ("key", 0o644, "644"), ("old", 0o400, "exist")]
)
async def test_the_key_of_a_container_is_tested_on_the_host(tmp_path: Path, name: str, mode: int, detail: str) -> None:
    (tmp_path / "mongod.conf").write_text("storage.dbPath: /in/\nsecurity:\n  keyFile: /in/key\n#  CAFile: /in/ca\n")
    (tmp_path / name).touch()
    (tmp_path / name).chmod(mode)
    container = {"State": {}, "Config": {"User": "mongodb"}}
    result = await find_file_fault(COMMANDS, container, ["-f", "/in/mongod.conf"], lambda path: f"{tmp_path}{path[3:]}")
    assert (result.is_passed is False and detail in result.detail) if detail else result is None


@pytest.mark.parametrize(
    ("text", "is_newer", "effect"),
    [
        ("access_log off; access_log FOLDER/$host.log; error_log syslog:server=a;", True, None),
        ("access_log logs/new.log;", True, "might create"),
        ("slowlog = FOLDER/$pool.log", True, "might create"),
        ("slowlog = FOLDER/$pool.log", False, None),
        ("proxy_temp_path FOLDER/new/;", False, "would create"),
        (f"user {os.getuid() + 1};\nevents {{}}\nproxy_cache_path FOLDER keys_zone=a:1m;", False, "would give"),
    ],
)
async def test_a_test_that_may_write_is_found(tmp_path: Path, text: str, is_newer: bool, effect: str | None) -> None:
    async def are_newer(paths: Sequence[str]) -> bool:
        return is_newer

    (tmp_path / "a.conf").write_text(text.replace("FOLDER", str(tmp_path)))
    found = await describe_side_effect(COMMANDS, [f"{tmp_path}/a.conf"], are_newer)
    assert (found and " ".join(found.split()[2:4])) == effect


@pytest.mark.parametrize("comment", ["", ";"])
async def test_php_needs_the_owner_of_its_socket_and_its_driver(
    tmp_path: Path, comment: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    add_program(tmp_path, "systemctl", '[ "$1" = show ]', monkeypatch)
    add_program(tmp_path, "ls", "echo mongodb.so", monkeypatch)
    os.mknod(tmp_path / "fpm.sock", stat.S_IFSOCK)
    (tmp_path / "fpm.sock").chmod(0o666)
    (tmp_path / "www.conf").write_text(f"listen = {tmp_path}/fpm.sock\n{comment}listen.owner = www-data\n")
    (tmp_path / "20.ini").write_text(f"{comment}extension=mongodb.so\n")
    for find in (php_fpm.find_socket_owner_fault, php_fpm.find_driver_fault):
        fault = await find(COMMANDS, "php.service", [f"{tmp_path}/www.conf", f"{tmp_path}/*.ini"])
        assert (fault is not None) == bool(comment)


async def test_only_root_can_prove_that_a_script_is_insecure() -> None:
    result = await run_test(COMMANDS, ["sh", "-c", "echo Disabling track script alive due to insecure >&2; exit 5"])
    assert result.is_passed is None


@pytest.mark.parametrize("is_newer", [True, False])
async def test_a_closed_folder_may_hide_a_new_log(tmp_path: Path, is_newer: bool) -> None:
    async def are_newer(paths: Sequence[str]) -> bool:
        return is_newer

    (tmp_path / "logs").mkdir(0o600)
    (tmp_path / "a.conf").write_text(f"access_log {tmp_path}/logs/site/new.log;")
    found = await describe_side_effect(CommandRunner(UnprivilegedShell(), 30), [f"{tmp_path}/a.conf"], are_newer)
    assert ("might create" in (found or "")) is is_newer


@pytest.mark.parametrize(
    ("value_by_file", "answer"),
    [
        ({"etc/sysctl.d/10-lb.conf": 0, "lib/sysctl.d/99-hardening.conf": 1}, "saved"),
        ({"etc/sysctl.d/10-lb.conf": 1, "lib/sysctl.d/99-hardening.conf": 0}, ""),
        ({"etc/sysctl.d/10-lb.conf": 0, "lib/sysctl.d/10-lb.conf": 1}, ""),
        ({"etc/sysctl.conf": 1}, ""),
        ({"etc/ufw/sysctl.conf": 1}, "/etc/ufw/sysctl.conf"),
    ],
)
async def test_only_what_the_boot_applies_saves_a_kernel_setting(
    tmp_path: Path, value_by_file: dict[str, int], answer: str
) -> None:
    for name, value in value_by_file.items():
        write_file(tmp_path / name, f"net.ipv4.ip_nonlocal_bind={value}\n")
    assert await run_below(tmp_path, listeners.SAVED_SETTING_SCRIPT) == answer


async def test_sysctl_conf_counts_through_a_link(tmp_path: Path) -> None:
    write_file(tmp_path / "etc/sysctl.conf", "net.ipv4.ip_nonlocal_bind = 1\n")
    (tmp_path / "etc/sysctl.d").mkdir()
    (tmp_path / "etc/sysctl.d/99-sysctl.conf").symlink_to("../sysctl.conf")
    assert await run_below(tmp_path, listeners.SAVED_SETTING_SCRIPT) == "saved"
