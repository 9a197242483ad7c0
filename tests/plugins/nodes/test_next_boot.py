"""What hosts, units and containers report about their next boot."""

import shutil
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from console import api
from plugins._shared.containers.next_boot import ContainerBoot
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins.keepalived.configuration_check import run_test
from plugins.linux.reboot import LinuxBoot
from plugins.linux.reboot.mounts import Mounts, MountTables, judge_boot_devices, judge_mounts
from plugins.systemd.next_boot import NAMED_PATHS_SCRIPT
from tests.plugins.nodes.host_files import RootedShell, add_program, write_file
from tests.plugins.nodes.real_units import SITE_FILE, open_host
from tests.plugins.shared.scripted_shell import ScriptedShell
from tests.plugins.support.sudo_rules import WITH_ROOTS, needs_root, needs_visudo

MOUNTED = "mounted /srv xfs /dev/sdb - rw,relatime,inode64\n"
LINE = f"{MOUNTED}fstab /srv xfs /dev/sdb required"
WANTED = "WantedBy=local-fs.target\nFragmentPath="
ENABLED = "UnitFileState=enabled\nWantedBy=multi-user.target\n"


def make_host(shell: api.Shell) -> LinuxBoot:
    shells = SimpleNamespace(on=lambda host: shell)
    lines = (api.NodeLine(name="db1", address="db1"),)
    return LinuxBoot(api.Context(name="facts", shells=shells, hosts={"db1": "db1"}, lines=lines), "db1")


def parse_mounts(lines: str, unit: str = "", started_us: int = 900) -> Mounts:
    output = f"""mounted / ext4 /dev/sda -\nmounted /run tmpfs - -\n{lines}
Id=systemd-journald.socket\nActiveEnterTimestampMonotonic=500\n
Id=srv.mount\nWhere=/srv\nActiveEnterTimestampMonotonic={started_us}\n{unit}"""
    return MountTables().parse(api.Completed(status=0, stdout=output, stderr=""))


@pytest.mark.parametrize(
    ("mounts", "is_passed", "detail"),
    [
        (parse_mounts("mounted /srv/d xfs /dev/sdb -\n"), True, "only the root file system"),
        (parse_mounts(MOUNTED), False, "is not mounted by /etc/fstab"),
        (parse_mounts(f"{MOUNTED}fstab /srv xfs /dev/sdb required\n"), True, "is in /etc/fstab"),
        (parse_mounts(f"{MOUNTED}fstab /srv xfs /dev/sdc required\n"), False, "with /dev/sdc, while /dev/sdb"),
        (parse_mounts(f"{MOUNTED}fstab /srv xfs missing optional\n"), False, "its device does not exist"),
        (parse_mounts("fstab /srv xfs /dev/sdb optional\n"), False, "is not mounted now"),
        (parse_mounts(MOUNTED, f"{WANTED}/etc/systemd/system/srv.mount"), True, "mounted by srv.mount"),
        (parse_mounts(MOUNTED, "FragmentPath=/etc/systemd/system/srv.mount"), False, "not mounted by"),
        (
            parse_mounts(MOUNTED, f"{WANTED}/run/systemd/generator/srv.mount\nSourcePath=/etc/fstab"),
            False,
            "not mounted by",
        ),
        (parse_mounts("fstab /srv xfs missing optional\n"), True, "only the root file system"),
        (
            parse_mounts(
                f"{MOUNTED}mounted /run/media/d xfs /dev/sdb -\nfstab /srv none bind:/run/media/d/a required\n"
            ),
            False,
            "/run/media/d is not mounted by",
        ),
        (parse_mounts(MOUNTED, started_us=100), True, "before systemd starts"),
        (parse_mounts(MOUNTED, "WantedBy=backup.service\nFragmentPath=/etc/srv.mount"), False, "not mounted by"),
        (parse_mounts(f"{MOUNTED}fstab /srv ext4 /dev/sdb optional\n"), False, "type ext4, and its device has xfs"),
        (parse_mounts(f"{MOUNTED}fstab /srv auto /dev/sdb required\n"), True, "is in /etc/fstab"),
        (parse_mounts(f"{MOUNTED}fstab /srv xfs unknown required\n"), None, "cannot be looked up"),
        (parse_mounts(f"{LINE} defaults,noatime,inode64,x-systemd.device-timeout=9\n"), True, "is in /etc/fstab"),
        (parse_mounts(f"{LINE} defaults,noatme\n"), None, "its option noatme"),
        (parse_mounts(f"{LINE} ro\n"), False, "read-only"),
        (parse_mounts("mounted /srv zfs - -\n"), None, "ZFS"),
    ],
)
async def test_a_mount_needs_something_that_restores_it(mounts: Mounts, is_passed: bool | None, detail: str) -> None:
    host = CommandRunner(ScriptedShell({"systemctl": "Id=backup.service"}), 5)
    result = await judge_mounts(host, mounts, ["/srv/data", "/run/web.pid"])
    assert (result.is_passed, detail in result.detail) == (is_passed, True), result


def test_a_missing_device_stops_the_boot_unless_it_is_optional() -> None:
    assert judge_boot_devices(parse_mounts("fstab /old xfs missing required\n")).is_passed is False
    assert judge_boot_devices(parse_mounts("fstab /old xfs missing optional\n")).is_passed
    assert judge_boot_devices(parse_mounts("fstab /old xfs unknown required\n")).is_passed is None


def test_a_mount_that_no_service_uses_can_stop_the_boot() -> None:
    assert judge_boot_devices(parse_mounts(f"{MOUNTED}fstab /srv ext4 /dev/sdb required\n")).is_passed is False
    assert judge_boot_devices(parse_mounts(f"{LINE} noatme\n")).is_passed is None
    efi = "mounted /efi vfat /dev/sda1 - rw,fmask=0077,dmask=0077\nfstab /efi vfat /dev/sda1 required umask=0077\n"
    assert judge_boot_devices(parse_mounts(efi)).is_passed


@pytest.mark.parametrize(
    ("crypttab", "root_device", "is_passed"),
    [
        ("", "/dev/zero", None),
        ("other UUID=1 /keys/other luks", "/dev/zero", None),
        ("data UUID=1 none luks", "/dev/zero", None),
        ("data UUID=1 /keys/data luks,noauto", "/dev/zero", None),
        ("data UUID=1 /keys/data luks", "/dev/zero", True),
        ("data UUID=1 none tpm2-device=auto", "/dev/zero", True),
        ("", "/dev/null", True),
    ],
)
async def test_an_encrypted_volume_needs_its_key_at_boot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, crypttab: str, root_device: str, is_passed: bool | None
) -> None:
    """/dev/null stands for a logical volume on the encrypted volume `data`."""
    add_program(tmp_path, "lsblk", '[ "$4" != /dev/null ] || printf "lvm db\\ncrypt data\\ndisk sdb\\n"', monkeypatch)
    add_program(tmp_path, "systemctl", "true", monkeypatch)
    write_file(tmp_path / "run/systemd/system/any")
    write_file(tmp_path / "proc/self/mounts", f"{root_device} / ext4 rw 0 0\n/dev/null /srv xfs rw 0 0\n")
    write_file(tmp_path / "etc/fstab", "/dev/null /srv xfs defaults 0 2\n//nas/a /nas cifs password=sEcret 0 0\n")
    write_file(tmp_path / "etc/crypttab", crypttab)
    host = CommandRunner(RootedShell(tmp_path), 30)
    mounts = await host.read_fact(MountTables())
    assert (await judge_mounts(host, mounts, ["/srv/data"])).is_passed is is_passed
    assert "sEcret" not in str(mounts)


async def test_the_stamp_changes_with_a_key_but_not_with_logs_and_data(tmp_path: Path) -> None:
    host = make_host(LocalShell())
    key = tmp_path / "site [1].key"
    log = tmp_path / "error.log"
    key.write_text("old")
    log.touch()
    paths = [str(path) for path in (key, log, tmp_path)]
    stamp = await host.read_file_stamp(paths)
    log.write_text("a line")
    (tmp_path / "collection.wt").touch()
    assert await host.read_file_stamp(paths) == stamp
    key.write_text("new")
    assert await host.read_file_stamp(paths) != stamp


@pytest.mark.parametrize(
    ("path", "closed", "is_hidden"),
    [
        ("keys/live/site/key.pem", "", False),
        ("keys/live/site/key.pem", "keys/live/site/key.pem", False),
        ("keys/live/site/key.pem", "keys/live/site", True),
        ("keys/live/site/key.pem", "keys/live", True),
        ("keys/live/site/key.pem", "site.conf", True),
        ("link.pem", "keys/live", True),
        ("log/nginx/error.log", "log/nginx", False),
    ],
)
async def test_a_key_in_a_closed_folder_can_change_unseen(
    tmp_path: Path, path: str, closed: str, is_hidden: bool
) -> None:
    write_file(tmp_path / "usr/keys/live/site/key.pem")
    write_file(tmp_path / "usr/log/nginx/error.log")
    write_file(tmp_path / "usr/site.conf", f"ssl_certificate_key {tmp_path}/usr/{path};")
    (tmp_path / "usr/link.pem").symlink_to("keys/live/site/key.pem")
    if closed:
        (tmp_path / "usr" / closed).chmod(0)
    shell = RootedShell(tmp_path)
    named = await shell.run(["sh", "-c", NAMED_PATHS_SCRIPT, "sh", f"{tmp_path}/usr/site.conf"])
    paths = [f"{tmp_path}{line}" for line in named.stdout.splitlines()]
    assert await make_host(shell).has_hidden_files(paths) is is_hidden


@pytest.mark.parametrize(
    ("policy", "answers", "is_passed"),
    [
        ("unless-stopped", {"systemctl": ENABLED}, True),
        ("always", {"show docker": "UnitFileState=disabled\nRequiredBy=a.service", "show": "Id=a.service"}, False),
        ("always", {"systemctl": "UnitFileState=disabled"}, False),
        ("always", {"systemctl": "UnitFileState="}, None),
        ("on-failure", {}, False),
        ("", {"grep": "/etc/systemd/system/multi-user.target.wants/web.service"}, None),
    ],
)
async def test_a_container_needs_a_policy_and_an_engine(
    policy: str, answers: dict[str, str], is_passed: bool | None
) -> None:
    async def inspect() -> dict[str, Any]:
        return {"HostConfig": {"RestartPolicy": {"Name": policy}}}

    boot = ContainerBoot(CommandRunner(ScriptedShell(answers), 5), "docker", "web", inspect)
    assert (await boot.verify_autostart()).is_passed is is_passed


@pytest.mark.parametrize(
    ("policy", "start", "stop", "is_passed"),
    [
        ("always", "restart-policy=always", "restart-policy=always", True),
        ("unless-stopped", "restart-policy=always", "restart-policy=always", False),
        ("unless-stopped", "restart-policy=always --filter restart-policy=unless-stopped", "", True),
        ("unless-stopped", "should-start-on-boot=true", "--service", True),
        ("unless-stopped", "should-start-on-boot=true", "--filter should-start-on-boot=true", False),
        ("always", "should-start-on-boot=true", "--filter should-start-on-boot=true", True),
        ("always", "label=boot", "", None),
    ],
)
async def test_the_unit_of_podman_must_select_the_policy(
    policy: str, start: str, stop: str, is_passed: bool | None
) -> None:
    async def inspect() -> dict[str, Any]:
        return {"HostConfig": {"RestartPolicy": {"Name": policy}}}

    unit = f"{ENABLED}ExecStart={{ argv[]=podman start --all --filter {start} ; }}\n"
    unit += f"ExecStop={{ argv[]=podman stop --all {stop} ; }}\n"
    boot = ContainerBoot(CommandRunner(ScriptedShell({"systemctl": unit}), 5), "podman", "web", inspect)
    assert (await boot.verify_autostart()).is_passed is is_passed


@pytest.mark.live
@pytest.mark.parametrize(
    ("text", "is_passed"), [("global_defs {\n}\n", True), ("global_def {\n}\n", False), ("", None)]
)
async def test_the_messages_of_keepalived_decide(tmp_path: Path, text: str, is_passed: bool | None) -> None:
    program = shutil.which("keepalived", path=WITH_ROOTS) or pytest.skip("keepalived is not installed")
    file = tmp_path / "keepalived.conf"
    if text:
        file.write_text(text)
    result = await run_test(CommandRunner(LocalShell(), 30), [program, "-t", "-f", str(file)])
    assert result.is_passed is is_passed, result


@needs_root
@needs_visudo
@pytest.mark.live
async def test_nginx_is_not_tested_as_root_if_that_would_create_a_file() -> None:
    with open_host("nginx-debian") as host:
        await host.grant()
        host.run("chmod -R a+rX private")
        host.append(SITE_FILE, "# access_log FOLDER/old.log;\nproxy_set_header Token /sEcret/x;\n")
        boot = host.service.make_service_boot()
        assert await boot.replace_writing_test() is None
        paths = await boot.list_used_paths()
        assert {f"{host.folder}/private/key", f"{host.folder}/{SITE_FILE}"} <= set(paths)
        assert "sEcret" not in str(paths)

        host.append(SITE_FILE, "server { listen unix:FOLDER/new.sock; access_log FOLDER/new.log; }\n")
        assert f"would create {host.folder}/new.log" in (await boot.replace_writing_test()).detail
        host.append(SITE_FILE, host.unit.fault)
        assert (await boot.replace_writing_test()).is_passed is False
        assert not (host.folder / "new.log").exists()


@pytest.mark.parametrize(
    ("files", "following"),
    [
        (["boot/vmlinuz-6.9.0-1"], "6.9.0-1"),
        (["boot/vmlinuz-6.9.0-1", "boot/vmlinuz-6.19.0-1"], "6.19.0-1"),
        (["boot/vmlinuz-7.0.0-1"], "7.0.0-1"),
        (["boot/vmlinuz-7.0.0-1", "run/systemd/container"], "6.9.0-1"),
        ([], ""),
    ],
)
async def test_a_reboot_starts_the_newest_kernel(tmp_path: Path, files: list[str], following: str) -> None:
    write_file(tmp_path / "proc/sys/kernel/osrelease", "6.9.0-1\n")
    for name in files:
        write_file(tmp_path / name)
    kernels = await make_host(RootedShell(tmp_path)).read_kernels()
    assert (kernels.running, kernels.next) == ("6.9.0-1", following)


async def test_an_update_asks_for_a_reboot(tmp_path: Path) -> None:
    host = make_host(RootedShell(tmp_path))
    assert await host.find_reboot_reason() is None
    write_file(tmp_path / "run/reboot-required")
    assert "an update" in await host.find_reboot_reason()


@pytest.mark.parametrize(
    ("enforces", "configured", "arguments", "results"),
    [
        ("0", "enforcing", "", [False]),
        ("", "enforcing", "", [None]),
        ("1", "enforcing", "", []),
        ("0", "permissive", "", []),
        ("0", "enforcing", "ro enforcing=0", []),
    ],
)
async def test_selinux_must_not_begin_to_enforce_at_boot(
    tmp_path: Path, enforces: str, configured: str, arguments: str, results: list[bool | None]
) -> None:
    write_file(tmp_path / "etc/selinux/config", f"# SELINUX=enforcing\nSELINUX={configured}\n")
    write_file(tmp_path / "proc/cmdline", arguments)
    if enforces:
        write_file(tmp_path / "sys/fs/selinux/enforce", enforces)
    fault = await make_host(RootedShell(tmp_path)).find_security_fault()
    assert ([fault.is_passed] if fault else []) == results
