"""What a host says about its package manager, and about a command that was started there."""

from collections.abc import Sequence

from console.api import CommandHost, CommandState, Completed
from plugins._shared.host.facts import Fact
from plugins._shared.host.scripts import load_script

STATE_SCRIPT = load_script(__file__, "read_state.sh")
UPDATE_COMMANDS = {
    "apt-get": (
        "sh -c 'apt-get update -o APT::Update::Error-Mode=any"
        " && apt-get upgrade -y --with-new-pkgs -o Dpkg::Options::=--force-confold'"
    ),
    "dnf": "dnf upgrade -y --refresh --setopt='*.skip_if_unavailable=False'",
    "yum": "yum clean expire-cache && yum update -y --setopt='*.skip_if_unavailable=False'",
    "zypper": "zypper --non-interactive refresh && zypper --non-interactive update",
}
"""The command that updates all packages, for each package manager.

Each reads new lists, installs kernels too, asks nothing, keeps edited files, and fails at an unread repository.
"""
CUT_MARK = "[cut] "
"""The mark that the supervisor writes where it has dropped the beginning of a long output."""
CUT_LINE_NOTE = "(a line of more than 1 MiB is not shown)"
SYSTEM_SCRIPT = """
cat /proc/sys/kernel/random/boot_id && echo "$WATCHKEEPER_LAB_NODE" || exit
grep -qs '^PLATFORM_ID="*platform:al20' /etc/os-release && exit
for name; do command -v "$name" || true; done"""
"""Prints the boot ID, the name of the lab's node, and the paths of the installed package managers.

Amazon Linux 2023 gets no proposal: it is locked to its release, so only `--releasever` finds its updates.
"""


class HostFact(Fact[CommandHost]):
    """The facts about a host that runs commands, except for the rights of the operator."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", SYSTEM_SCRIPT, "sh", *UPDATE_COMMANDS

    def parse(self, result: Completed) -> CommandHost:
        boot_id, lab_node, *paths = result.stdout.splitlines()
        update_command = UPDATE_COMMANDS[paths[0].rpartition("/")[2]] if paths else ""
        return CommandHost(boot_id=boot_id, update_command=update_command, is_lab=bool(lab_node))


class StateFact(Fact[tuple[CommandState, str]]):
    """The state of the command with this folder, and the whole lines that have the last bytes of its output."""

    folder: str
    output_bytes: int

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", STATE_SCRIPT, "sh", self.folder, str(self.output_bytes)

    def parse(self, result: Completed) -> tuple[CommandState, str]:
        head, _, output = result.stdout.partition("\n\n")
        values = dict(line.split(" ", 1) for line in head.splitlines())
        ending = values.get("result", "")
        state = CommandState(
            boot_id=values["boot"],
            is_booting="booting" in values,
            has_record="record" in values,
            is_running="process" in values and not ending,
            exit_code=None if ending in ("", "timeout") else int(ending),
            has_timed_out=ending == "timeout",
        )
        if output.startswith(CUT_MARK):  # masking cannot recognize a line without its beginning
            output = f"{CUT_LINE_NOTE}\n{output.partition('\n')[2]}"
        return state, output
