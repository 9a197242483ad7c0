"""A sudo password, with the real sshd, sudo and PAM."""

import shutil
from collections.abc import Iterator

import pytest

from console.api import Context, NodeLine
from console.watch.inspection.node_logs import read_node_logs
from plugins._logs.host import LogHost
from plugins._logs.jobs import Job
from plugins._shared.host.connection_filter import SED_PROGRAM
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import make_sudoers_line
from plugins._shared.host.textfile import TextFile
from plugins.linux.database_access.reader import read_access
from plugins.linux.installation import LinuxInstallation
from tests.plugins.support.log_reading import make_context, make_plugins
from tests.plugins.support.ssh_server import Network
from tests.plugins.support.sudo_host import FULL_SUDO, USER_ID, SudoHost, run_everywhere, run_sudo_host

pytestmark = pytest.mark.thorough
CAT_RULE = "ops ALL=(ALL) NOPASSWD: /usr/bin/cat"
NO_TIMESTAMP = "Defaults timestamp_timeout=0"
VARIANTS = [("sudo", ""), ("sudo", NO_TIMESTAMP), ("sudo-rs", "")]


@pytest.fixture(params=["sudo", "sudo-rs"])
def sudo_host(network: Network, request: pytest.FixtureRequest) -> Iterator[SudoHost]:
    with run_sudo_host(network, request.param) as host:
        yield host


@pytest.mark.parametrize(
    ("sudo_host", "rules"),
    [*VARIANTS, ("sudo", CAT_RULE), ("sudo", f"{NO_TIMESTAMP}\nops ALL=(ALL) NOPASSWD: /usr/bin/sh")],
    indirect=["sudo_host"],
)
async def test_a_command_gets_its_input_and_never_the_password(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install(f"{FULL_SUDO}\n{rules}")
    commands = CommandRunner(sudo_host.connect().on("lb1"), 30, sudo=True)
    assert (await commands.run(["cat"], privileged=True, stdin="\none\ntwo")).stdout == "\none\ntwo"
    assert await commands.as_user("nobody").read(["id", "-un"], privileged=True) == "nobody\n"
    assert (await commands.run(["sh", "-c", "exit 7"], privileged=True)).status == 7
    script = f"for pid in $$ $PPID $(pgrep -U {USER_ID}); do cat /proc/$pid/cmdline /proc/$pid/environ; done"
    processes = (await commands.run(["sh", "-c", script], privileged=True)).stdout
    assert "sudo_setup" in processes
    assert "$hidden" not in processes + sudo_host.read_log()
    assert sudo_host.count_failures() == 0


@pytest.mark.parametrize(("sudo_host", "rules"), VARIANTS, indirect=["sudo_host"])
async def test_files_and_logs_of_root_can_be_used(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install(f"{FULL_SUDO}\n{rules}")
    path = sudo_host.write("closed", "before\n", 0o600)
    shell = sudo_host.connect().on("lb1")
    file = TextFile("lb1", shell, str(path), sudo=True)
    assert await file.find_write_problem() is None
    await file.replace("before\n", "after\n")
    logs = LogHost(shell, "lb1")
    assert (await logs.read_sudo_rules()).allows_everything
    [output] = await logs.run([Job('cat "$1"', [str(path)]).as_root()])
    assert output.text.endswith("after\n")
    assert path.read_text() == "after\n"


@pytest.mark.parametrize(("sudo_host", "rules"), VARIANTS, indirect=["sudo_host"])
async def test_files_that_only_the_application_may_read_are_compared(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install(f"{FULL_SUDO}\n{rules}")
    for name, text in {"key": "right", "same": "right", "other": "wrong", "config": "A=mongodb://127.0.0.1:1/"}.items():
        shutil.chown(sudo_host.write(name, text, 0o400), "nobody")
    settings = LinuxInstallation.Settings(
        directory=str(sudo_host.folder), key_files=("key", "same", "other"), connection_files=("config",)
    )
    shells = sudo_host.connect()
    installation = LinuxInstallation(settings, Context(name="app1", shells=shells))
    assert await shells.verify_sudo_password("app1")
    key, same, other = (await installation.look()).items
    assert (key.read_error, other.read_error) == ("", "")
    assert key.value == same.value != other.value
    [string] = (await read_access(shells.on("app1"), "app1", {}, [installation])).strings
    assert string.addresses == ("127.0.0.1:1",)
    assert sudo_host.count_failures() == 0


async def test_the_password_allows_only_what_the_rules_allow(sudo_host: SudoHost) -> None:
    sudo_host.install("ops ALL=(root) /usr/bin/id -u")
    logs = LogHost(sudo_host.connect().on("lb1"), "lb1")
    assert await logs.commands.read(["id", "-u"], privileged=True) == "0\n"
    assert not await logs.commands.is_allowed_by_sudo(["id", "-g"])
    assert not (await logs.read_sudo_rules()).allows_everything


@pytest.mark.parametrize("rules", [CAT_RULE, f"{FULL_SUDO}\nops ALL=(ALL) NOPASSWD: ALL"])
async def test_a_host_that_needs_no_password_does_not_get_it(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install(rules)
    shells = sudo_host.connect("a wrong password")
    assert not await shells.needs_sudo_password("lb1")
    assert (await shells.on("lb1").run(["sudo", "-n", "cat"], stdin=b"text")).stdout == "text"
    assert sudo_host.count_failures() == 0


async def test_a_user_without_rules_has_no_wrong_password(sudo_host: SudoHost) -> None:
    sudo_host.install("")
    shells = sudo_host.connect()
    assert not await shells.verify_sudo_password("lb1")
    assert not await shells.needs_sudo_password("lb1")


@pytest.mark.parametrize("rules", [FULL_SUDO, f"{FULL_SUDO}\n{CAT_RULE}"])
async def test_reading_without_the_password_causes_no_failed_login(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install_with_counted_failures(rules)
    shell = sudo_host.connect("").on("lb1")
    commands = CommandRunner(shell, 30, sudo=True)
    closed = sudo_host.write("closed.log", "text\n", 0o600)
    context = make_context(shell, NodeLine(name="app1", address="app1", roles=("app",), log_files=(str(closed),)))
    excerpts = await read_node_logs(make_plugins(context), "app1", period_s=900, problems_only=False)
    assert [excerpt.problem for excerpt in excerpts if excerpt.location == str(closed)] == ["Permission denied"]
    assert not await commands.is_allowed_by_sudo(["id"])
    assert (await commands.run(["id"], privileged=True)).status == 1
    assert (await commands.run(["cat"], privileged=True, stdin="text")).stdout == ("text" if CAT_RULE in rules else "")
    assert sudo_host.count_failures() == 0
    await shell.run(["nice", "sudo", "-n", "id"])
    assert sudo_host.count_failures() > 0, "the host must count an attempt that the console does not prevent"


@pytest.mark.parametrize("sudo_host", ["sudo"], indirect=True)
@pytest.mark.parametrize("login_shell", ["tcsh", "fish", "zsh"])
async def test_scripts_work_with_any_login_shell(sudo_host: SudoHost, login_shell: str) -> None:
    sudo_host.set_login_shell(shutil.which(login_shell) or pytest.skip(f"needs {login_shell}"))
    text = "one\n'two' !! \\\\ \\\n\\' $HOME\\"
    argv = ["sh", "-c", '! false\nprintf %s "$0"', text]
    shells = sudo_host.connect()
    commands = CommandRunner(shells.on("lb1"), 30, sudo=True)
    assert (await commands.shell.run(argv)).stdout == text
    assert (await commands.send_change(argv)).stdout == text
    assert await commands.read(argv, privileged=True) == text
    assert (await shells.read_machine("lb1", [])).connected_ip == "127.0.0.1"


async def test_a_wrong_password_is_tried_once_and_rules_without_one_still_work(sudo_host: SudoHost) -> None:
    shells = sudo_host.connect("a wrong password")
    assert await run_everywhere(shells) == {1}
    assert sudo_host.count_failures() == 1
    assert "`:sudo`" in (await shells.on("lb1").run(["sudo", "-n", "true"])).stderr
    sudo_host.install(f"{FULL_SUDO}\n{CAT_RULE}")
    assert (await shells.on("lb1").run(["sudo", "-n", "cat"], stdin=b"text")).stdout == "text"


async def test_the_rule_for_the_filter_gives_hosts_and_no_part_of_a_password(sudo_host: SudoHost) -> None:
    path = sudo_host.write("config", "", 0o400)
    shutil.chown(path, "nobody")
    shells = sudo_host.connect("")
    shell = shells.on("app1")
    sudo_host.install(
        await make_sudoers_line(CommandRunner(shell, 30), ["sed", "-nE", SED_PROGRAM, str(path)], run_as="nobody")
    )
    settings = LinuxInstallation.Settings(connection_files=(str(path),))
    plugins = [LinuxInstallation(settings, Context(name="app1", shells=shells))]
    for address in ("localhost:2", "127.0.0.1:2", "[::1]:1"):
        path.write_text(f"A=mongodb://app:secret@{address}/?serverSelectionTryOnce=false")
        [string] = (await read_access(shell, "app1", {"localhost:1": False}, plugins)).strings
        assert (string.addresses, string.waits_for_primary) == ((address,), True)

    path.write_text("URL=mongodb://localhost:1 PASSWORD=Winter@Exam..ple7")  # invalid in DNS, so no server is asked
    access = await read_access(shell, "app1", {"localhost:1": False}, plugins)
    assert (access.strings, [tested.address for tested in access.paths]) == ((), ["localhost:1"])


@pytest.mark.parametrize("sudo_host", ["sudo"], indirect=True)
@pytest.mark.parametrize("rules", [FULL_SUDO, f"{NO_TIMESTAMP}\nops ALL=(root) /usr/bin/id -u"])
async def test_a_command_is_one_entry_in_the_log_of_sudo(sudo_host: SudoHost, rules: str) -> None:
    sudo_host.install(rules)
    shells = sudo_host.connect()
    assert await shells.verify_sudo_password("lb1")
    sudo_host.write("sudo.log", "")
    assert await CommandRunner(shells.on("lb1"), 30, sudo=True).read(["id", "-u"], privileged=True) == "0\n"
    assert [line.partition("COMMAND=")[2] for line in sudo_host.read_log().splitlines()] == ["/usr/bin/id -u"]


@pytest.mark.parametrize("argv", [["false"], ["no-such-program"], ["cat", "/no/such/file"]])
async def test_a_command_that_fails_keeps_the_password(sudo_host: SudoHost, argv: list[str]) -> None:
    commands = CommandRunner(sudo_host.connect().on("lb1"), 30, sudo=True)
    assert (await commands.run(argv, privileged=True)).status == 1
    assert await commands.read(["id", "-u"], privileged=True) == "0\n"
