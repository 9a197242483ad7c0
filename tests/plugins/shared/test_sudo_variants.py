"""The printed rules work with the real sudo and sudo-rs, with `requiretty`, and with Rust coreutils.

`sudo-rs` and `coreutils` are the programs of the Debian packages sudo-rs and rust-coreutils.
"""

import shutil
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from console import api
from console.ports.file_edits import announce_after_edit
from plugins._shared.containers.service import inspect_container, make_inspect_argv
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.host.textfile import TextFile
from plugins.keepalived import Keepalived
from plugins.keepalived.scripts import compare_scripts
from plugins.nginx.configuration import ConfigManager
from tests.plugins.support.log_reading import Follower
from tests.plugins.support.sudo_rules import UserShell, needs_root, needs_visudo

pytestmark = [needs_visudo, needs_root, pytest.mark.thorough]

KEEPALIVED_DATA = Path(__file__).parents[1] / "keepalived/keepalived.data"
UNIT = "LoadState=loaded\nActiveState=active\nExecStart={ path=/usr/sbin/keepalived ; }"
STAND_INS = {
    "docker": """echo '[{"State": {}, "HostConfig": {}}]'""",
    "ip": "echo '1: lo    inet 127.0.0.1/8 scope host lo'",
    "nginx": "echo '# configuration file FOLDER/private/file:'; cat FOLDER/private/file; echo",
    "systemctl": f"cd FOLDER; if [ $1 = show ]; then echo '{UNIT}'; else cp {KEEPALIVED_DATA} new; mv new data; fi",
}
REPLACED_COREUTILS = ("cat", "cp", "dd", "head", "id", "mv", "readlink", "rm", "seq", "sleep", "stat", "tr", "truncate")
CONFIG = "http { upstream app { server 127.0.0.1:1; } }\n"


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder of root with stand-ins for the services in `bin`, and `private/file`."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        folder = Path(name)
        (folder / "bin").mkdir()
        (folder / "private").mkdir(mode=0o700)
        (folder / "private/file").write_text(CONFIG)
        for program, script in STAND_INS.items():
            (folder / "bin" / program).write_text(f"#!/bin/sh\n{script.replace('FOLDER', name)}\n")
        for path in (folder, folder / "bin", *(folder / "bin").iterdir()):
            path.chmod(0o755)
        yield folder


def find_program(name: str) -> Path:
    return Path(shutil.which(name) or pytest.skip(f"{name} is not installed"))


def make_shell(folder: Path, sudo: str = "sudo", *, rust_coreutils: bool = False) -> UserShell:
    shutil.copy(find_program(sudo), folder / "sudo")
    (folder / "sudo").chmod(0o4755)
    mounts = {"/usr/bin/sudo": folder / "sudo", "/usr/local/sbin": folder / "bin"}
    if rust_coreutils:
        mounts |= {f"/usr/bin/{name}": find_program("coreutils") for name in REPLACED_COREUTILS}
    return UserShell(folder, mounts)


def join_rules(permissions: Sequence[api.Permission]) -> str:
    assert [permission.problem for permission in permissions if permission.problem] == []
    return "\n".join(dict.fromkeys(permission.text for permission in permissions))


class Host:
    """Every part that has a space in an argument for sudo."""

    def __init__(self, folder: Path, shell: UserShell) -> None:
        self.path = folder / "private/file"
        self.commands = CommandRunner(shell, 30.0, sudo=True, host="lb1")
        self.file = TextFile("lb1", shell, str(self.path), sudo=True)
        self.nginx = ConfigManager("lb1", shell, ["nginx"], "/run/nginx.pid", sudo=True, deadline_s=30.0)
        settings = Keepalived.Settings(addresses=["192.0.2.100"], data_file=str(folder / "data"), deadline_s=30.0)
        self.keepalived = Keepalived(settings, api.Context(name="lb1", shells=shell))

    async def print_rules(self) -> str:
        inspect = SudoCommand(await make_inspect_argv(self.commands, "docker", "php"))
        return join_rules(
            [
                *await self.commands.list_permissions([inspect, *await self.file.list_sudo_commands()]),
                *await self.nginx.list_permissions(api.Use.READ_ONLY, []),
                *await self.keepalived.permissions(api.Use.OPERATOR),
            ]
        )

    async def use_everything(self) -> None:
        assert "State" in await inspect_container(self.commands, "docker", "php")
        view = await self.keepalived.look()
        assert (view.reason, view.forbidden, view.routers[0].priority) == ("", "", 150)
        changed_at_s = (await self.nginx.read()).changed_at_s
        assert changed_at_s == {str(self.path): pytest.approx(self.path.stat().st_ctime, abs=1)}
        assert await self.file.find_write_problem() is None
        await self.file.replace(CONFIG, "# new\n")
        assert self.path.read_text() == "# new\n"


@pytest.mark.parametrize(("sudo", "rust_coreutils"), [("sudo", False), ("sudo-rs", False), ("sudo-rs", True)])
async def test_the_printed_rules_allow_what_is_run(folder: Path, sudo: str, rust_coreutils: bool) -> None:
    shell = make_shell(folder, sudo, rust_coreutils=rust_coreutils)
    host = Host(folder, shell)
    shell.install(await host.print_rules())
    if sudo == "sudo-rs":  # without regular expressions, the rule names the files that `nginx -T` has just shown
        with pytest.raises(ReadError, match=f"add to sudoers: `nobody .* {host.path}`"):
            await host.nginx.read()
        shell.install(await host.print_rules())
    await Host(folder, shell).use_everything()


@pytest.mark.parametrize("sudo", ["sudo", "sudo-rs"])
async def test_the_printed_rules_allow_an_edit_in_place_and_the_command_after_it(folder: Path, sudo: str) -> None:
    shell = make_shell(folder, sudo)
    host = Host(folder, shell)
    (folder / "link").hardlink_to(host.path)
    with announce_after_edit(["echo", "commit"]):
        shell.install(join_rules(await host.commands.list_permissions(await host.file.list_sudo_commands())))
    await host.file.replace(CONFIG, CONFIG * 2)
    await host.file.replace(CONFIG * 2, "# new\n")
    assert (folder / "link").read_text() == "# new\n"
    await host.commands.change(["echo", "commit", "a new kernel, at last"])
    with pytest.raises(api.Refused):
        await host.commands.change(["id"])


@pytest.mark.parametrize("sudo", ["sudo", "sudo-rs"])
async def test_keepalived_is_read_only_with_the_printed_rule(folder: Path, sudo: str) -> None:
    shell = make_shell(folder, sudo)
    rules = join_rules(await Host(folder, shell).keepalived.permissions(api.Use.OPERATOR))
    assert rules.count("grep") - rules.count("`grep`") == 1
    shell.install(rules.replace("|Effective", ""))
    view = await Host(folder, shell).keepalived.look()
    assert (view.routers, "`watchkeeper config roles` prints" in view.reason) == ((), True)
    shell.install(rules)
    view = await Host(folder, shell).keepalived.look()
    assert (view.reason, view.forbidden, view.can_take_over) == ("", "", True)
    assert view.routers[0].effective_priority == 153


async def test_a_script_of_keepalived_in_a_closed_folder_is_not_checked(folder: Path) -> None:
    (folder / "keepalived.conf").write_text(f'script "sh {folder}/private/file"')
    commands = CommandRunner(make_shell(folder), 30.0)
    found = await compare_scripts(commands, [f"{folder}/keepalived.conf"], commands)
    assert found.notes == [f"keepalived needs {folder}/private/file, which this user cannot reach"]


async def test_a_dry_run_names_the_missing_rule_and_the_rules_fit_both_sudos(folder: Path) -> None:
    rules = await Host(folder, make_shell(folder)).print_rules()
    shell = make_shell(folder, "sudo-rs")
    shell.install(rules)
    assert await Host(folder, shell).file.find_write_problem() is None
    shell.install("\n".join(line for line in rules.splitlines() if "/truncate " not in line))
    assert "NOPASSWD: /usr/bin/truncate --reference" in await Host(folder, shell).file.find_write_problem()


@pytest.mark.parametrize("argument", ["a b", "*", "a?", ""])
async def test_no_rule_is_proposed_that_sudo_rs_would_misread(folder: Path, argument: str) -> None:
    commands = CommandRunner(make_shell(folder, "sudo-rs"), 30.0, sudo=True)
    (permission,) = await commands.list_permissions([SudoCommand(["echo", argument])])
    assert not permission.text
    for problem in (permission.problem, await commands.find_sudo_problem([["echo", argument]])):
        assert f"sudo-rs cannot allow the argument {argument!r}" in problem


async def test_requiretty_gets_the_line_that_corrects_it(folder: Path) -> None:
    shell = make_shell(folder)
    shell.install("Defaults requiretty")
    host = Host(folder, shell)
    for problem in (await host.commands.find_sudo_problem([["true"]]), await host.file.find_write_problem()):
        assert problem.endswith("add to sudoers: `Defaults:nobody !requiretty`")
    rules = await host.print_rules()
    shell.install(f"Defaults requiretty\n{rules}")
    assert await host.print_rules() == rules
    await Host(folder, shell).use_everything()


async def test_a_closed_log_in_the_log_folder_of_ubuntu_gets_advice_that_lasts(folder: Path) -> None:
    """A group may write to /var/log there, so no sudo rule is safe."""
    logs = folder / "log"
    logs.mkdir()
    shutil.chown(logs, group="daemon")
    logs.chmod(0o775)
    (logs / "php8.3-fpm.log").touch(mode=0o600)
    log = Follower("/var/log/php8.3-fpm.log", shell=UserShell(folder, {"/var/log": logs}))
    notes = " ".join(permission.note for permission in await log.list_permissions())
    assert "sudo chgrp adm /var/log/php8.3-fpm.log" in notes
    assert "`create 0640 root adm`" in notes
