"""Which rule of sudo applies, and which line to add, from the output of sudo 1.9.13 and sudo-rs 0.2.5."""

import getpass
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import (
    DENIAL_PATTERN,
    SudoEnvironment,
    format_sudoers_rule,
    make_sudoers_line,
    needs_password,
)

VISUDO = shutil.which("visudo", path=f"{os.environ['PATH']}:/usr/sbin")
SUDO, SUDO_RS = "Sudo version 1.9.13p3", "sudo-rs 0.2.5"

HEAD = "Matching Defaults entries for ops on db1:\n    env_reset, use_pty\n\nUser ops may run ...:\n"


def entry(options: str, *commands: str) -> str:
    told = f"    Options: {options}\n" if options else ""
    return f"\nSudoers entry:\n    RunAsUsers: root\n{told}    Commands:\n" + "".join(f"\t{c}\n" for c in commands)


FREE = "!authenticate"
STOP = "/usr/bin/systemctl stop mongod.service"


@pytest.mark.parametrize(
    ("rules", "asks"),
    [
        (entry(FREE, STOP), False),
        (entry("", STOP), True),
        (entry(FREE, "ALL"), False),
        (entry("", "ALL"), True),
        (entry("", "ALL") + entry(FREE, STOP), False),
        (entry(FREE, STOP) + entry("", "ALL"), True),  # the last match applies
        (entry(FREE, "/usr/bin/systemctl"), False),  # without arguments it allows any
        (entry(FREE, '/usr/bin/systemctl ""'), True),  # and this allows none
        (entry(FREE, "/usr/bin/systemctl stop *"), False),
        (entry(FREE, "/usr/bin/systemctl start *"), True),
        (entry(f"setenv, {FREE}", STOP), False),
        (entry(FREE, "/usr/bin/*"), False),
        (entry("authenticate", STOP), True),
        ("", True),
        (entry(FREE, r"/usr/bin/systemctl ^(start|stop) mongod\.service$"), False),
        (entry(FREE, r"/usr/bin/systemctl ^start mongod\.service$"), True),
        (entry(FREE, r"^/usr/bin/system.*$"), False),
        (entry(FREE, r"/usr/bin/systemctl ^[$"), True),
        pytest.param(entry(FREE, f"/usr/bin/systemctl ^{'(' * 2000}$"), True, id="deeply-nested"),
        (entry(FREE, "/usr/bin/systemctl ^a{99999999999}$"), True),
    ],
)
def test_the_last_rule_that_matches_decides_whether_a_password_is_asked_for(rules: str, asks: bool) -> None:
    assert needs_password(STOP, HEAD + rules) is asks


def test_what_sudoers_escapes_is_the_character_itself() -> None:
    rules = HEAD + entry(FREE, r"/usr/bin/dd of\=/etc/nginx/conf.d/.app.conf conv\=fsync", r"/usr/bin/id -u\:x")
    assert not needs_password("/usr/bin/dd of=/etc/nginx/conf.d/.app.conf conv=fsync", rules)
    assert not needs_password("/usr/bin/id -u:x", rules)
    assert needs_password("/usr/bin/dd of=/etc/shadow conv=fsync", rules)


def test_the_rule_to_add_is_one_that_sudoers_takes() -> None:
    argv = ("systemctl", "set-property", "mongod.service", "MemoryMax=infinity")
    assert format_sudoers_rule(argv) == r"NOPASSWD: systemctl set-property mongod.service MemoryMax\=infinity"
    assert format_sudoers_rule(("cat", "a#b")) == r"NOPASSWD: cat a\#b"  # otherwise the rest of the line is a comment


def test_a_default_of_the_user_counts_where_no_rule_says_otherwise() -> None:
    free = HEAD.replace("use_pty", "!authenticate")
    assert not needs_password(STOP, free + entry("", STOP))
    assert needs_password(STOP, free + entry("authenticate", STOP))


def test_root_needs_no_password() -> None:
    assert not needs_password(STOP, HEAD.replace("ops", "root") + entry("", "ALL"))


def test_an_escaped_wildcard_is_the_character_itself() -> None:
    rules = HEAD + entry(
        FREE, r"/usr/bin/env a\*b", r"/usr/bin/env a\[x\]b", r"/usr/bin/env a\\b", r"/usr/bin/env \^a$"
    )
    for allowed in ("a*b", "a[x]b", "a\\b", "^a$"):
        assert not needs_password(f"/usr/bin/env {allowed}", rules)
    for other in ("axb", "ab", "a"):
        assert needs_password(f"/usr/bin/env {other}", rules)


@pytest.mark.parametrize(
    ("says", "refused"),
    [
        ("sudo: a password is required", True),
        ("sudo: a terminal is required to read the password; either use the -S option or configure askpass", True),
        ("Sorry, user ops is not allowed to execute '/usr/bin/id' as root on db1.", True),
        ("Sorry, user ops may not run sudo on db1.", True),
        ("sudo-rs: interactive authentication is required", True),
        ("sudo-rs: I'm sorry ops. I'm afraid I can't do that", True),
        ("sudo-rs: Sorry, user ops may not run sudo on db1.", True),
        ("systemctl: Operation not allowed", False),
        ("env: 'sudo': No such file or directory", False),
    ],
)
def test_a_refusal_is_recognized_by_the_words_of_both_programs(says: str, refused: bool) -> None:
    assert (DENIAL_PATTERN.search(f"warning\n{says}\n") is not None) is refused


@pytest.mark.parametrize(
    ("arguments", "by_sudo", "by_sudo_rs"),
    [
        (["stop", "mongod.service"], "stop mongod.service", "stop mongod.service"),
        (["of=/etc/a,b:c", "x#y"], r"of\=/etc/a\,b\:c x\#y", r"of\=/etc/a\,b\:c x\#y"),
        (["a*b", "[x]?"], r"a\\*b \\[x\\]\\?", "a*b [x]?"),
        (["a\\b"], r"a\\\\b", r"a\\b"),
        (["^a$"], r"\\^a$", "^a$"),
        ([], '""', '""'),
    ],
)
def test_a_line_allows_its_command_and_no_other(arguments: list[str], by_sudo: str, by_sudo_rs: str) -> None:
    """Each line was tested with the real program: it allowed the command, and refused a different one."""
    start = "ops ALL=(root) NOPASSWD: /usr/bin/env "
    assert SudoEnvironment("ops", SUDO, "/usr/bin/env").format_sudoers_line(arguments) == start + by_sudo
    assert SudoEnvironment("ops", SUDO_RS, "/usr/bin/env").format_sudoers_line(arguments) == start + by_sudo_rs


def test_a_regular_expression_is_used_where_sudo_takes_one() -> None:
    for version, allowed in ((SUDO, "^x( y)+$"), ("Sudo version 1.9.5p2", "x y"), (SUDO_RS, "x y"), ("", "x y")):
        assert (
            SudoEnvironment("ops", version, "/bin/env")
            .format_sudoers_line(["x", "y"], "x( y)+")
            .endswith(f"/bin/env {allowed}")
        )


@pytest.mark.skipif(VISUDO is None, reason="visudo is not installed (sudo)")
@pytest.mark.parametrize("user", ["ops", "DOM\\ops", "ops@example.com", "first last", "machine$"])
@pytest.mark.parametrize(
    ("arguments", "pattern"),
    [
        ([], ""),
        (["a*b", "[x]?", "^a$", "x#y", "a\\b", "of=/etc/a,b:c", "%u %g", '"', "'", "!x", "ä"], ""),
        (["set-property"], r"set-property a-b@1:2\.service( (MemoryMax|CPUQuota)=[a-z0-9.%]*)+"),
    ],
)
def test_visudo_accepts_every_line(tmp_path: Path, user: str, arguments: list[str], pattern: str) -> None:
    path = tmp_path / "sudoers"
    path.write_text(SudoEnvironment(user, SUDO, "/usr/bin/systemctl").format_sudoers_line(arguments, pattern) + "\n")
    path.chmod(0o440)
    assert VISUDO
    done = subprocess.run([VISUDO, "-c", "-f", str(path)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, path.read_text() + done.stderr


@pytest.mark.skipif(shutil.which("sudo") is None, reason="sudo is not installed")
async def test_user_program_and_version_are_those_of_the_host() -> None:
    found = await make_sudoers_line(CommandRunner(LocalShell(), 30), ["env", "x"])
    assert found.startswith(f"{getpass.getuser()} ALL=(root) NOPASSWD: /")
    assert found.endswith("/env x")
