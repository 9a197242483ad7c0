"""The processes of a program on a Linux host and their connections, from what every user may read in /proc."""

from collections.abc import Sequence
from ipaddress import ip_address
from itertools import pairwise

from console.api import MALFORMED, Completed, Immutable, split
from plugins._shared.host.facts import Fact, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure
from plugins._shared.host.scripts import load_script

END_OF_LIST_MARKER = "end of list"
LIST_PROCESSES_SCRIPT = load_script(__file__, "list_processes.sh")
TCP_ESTABLISHED = "01"
UID_COLUMN = 7
INODE_COLUMN = 9
"""Both are columns of /proc/net/tcp, counted from 0."""


class ProcessListError(ReadError):
    """The host answers, but does not show its processes; the message has the reason."""


class HostProcess(Immutable, kw_only=True):
    """One running process."""

    pid: int
    namespace_pid: int
    """The ID that it reports itself, which differs in a container."""
    parent_pid: int
    uid: str
    arguments: tuple[str, ...]

    @property
    def title(self) -> str:
        """The command line, or the title that the process has set."""
        return " ".join(self.arguments).strip()

    @property
    def in_container(self) -> bool:
        """Whether it runs in a container, so that its paths may not be those of the host."""
        return self.pid != self.namespace_pid

    def get_option_values(self, option: str) -> list[str]:
        """All values of an option in its command line."""
        return find_option_values(self.arguments, option)


class Processes(Fact[list[HostProcess]]):
    """The processes whose name matches a regular expression. Its read can raise ProcessListError."""

    name_pattern: str

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", LIST_PROCESSES_SCRIPT, "sh", self.name_pattern

    def parse(self, result: Completed) -> list[HostProcess]:
        if not result.stdout.rstrip().endswith(END_OF_LIST_MARKER):
            raise ProcessListError(
                describe_failure(result) if result.stderr.strip() else "the list of processes is incomplete"
            )
        fields: dict[str, dict[str, str]] = {}
        for line in result.stdout.split("\n"):
            if line.startswith("/proc/"):
                pid, _, rest = line.removeprefix("/proc/").partition("/")
                key, _, value = rest.removeprefix("status:").partition(":")
                fields.setdefault(pid, {}).setdefault(key, value.strip())
        try:
            return [_parse(pid, status) for pid, status in fields.items() if not status["State"].startswith(("Z", "X"))]
        except MALFORMED as problem:
            raise ProcessListError(f"unexpected content of /proc: a value is missing or invalid ({problem})") from None


def _parse(pid: str, fields: dict[str, str]) -> HostProcess:
    return HostProcess(
        pid=int(pid),
        namespace_pid=int(fields.get("NSpid", pid).split()[-1]),
        parent_pid=int(fields["PPid"]),
        uid=fields["Uid"].split()[-1],
        arguments=tuple(filter(None, fields.get("cmdline", "").split("\0"))),
    )


def find_option_values(arguments: Sequence[str], option: str) -> list[str]:
    """The values of an option in a command line."""
    return [value for argument, value in pairwise(arguments) if argument == option]


async def resolve_paths(commands: CommandRunner, paths: Sequence[str]) -> dict[str, str]:
    """Each absolute path without symbolic links, as far as they can be read. Raises ProcessListError or ReadError."""
    absolute = sorted({path for path in paths if path.startswith("/")})
    script = 'for path; do readlink -f "$path" || printf "%s\\n" "$path"; done'
    lines = (await commands.run(["sh", "-c", script, "sh", *absolute])).stdout.splitlines()
    if len(lines) != len(absolute):
        raise ProcessListError("the paths of the processes cannot be resolved")
    return dict(zip(absolute, lines, strict=True))


async def count_connections(
    commands: CommandRunner, processes: Sequence[HostProcess], addresses: Sequence[str]
) -> int | None:
    """The TCP connections of these processes to these addresses; None: unknown. Raises ReadError.

    Without the permission to list their open files, all connections of their user are counted.
    """
    if not processes:
        return 0
    patterns = [_make_pattern(address) for address in addresses]
    if not all(patterns):
        return None
    tables = [f"/proc/{processes[0].pid}/net/{name}" for name in ("tcp", "tcp6")]
    result = await commands.run(["grep", "-shE", "|".join(["local_address", *patterns]), *tables])
    if "local_address" not in result.stdout or TRUNCATION_MARK in result.stdout:
        return None
    rows = [row for row in map(str.split, result.stdout.splitlines()) if len(row) > INODE_COLUMN and row[0] != "sl"]
    if not rows:
        return 0
    files = await commands.run(["ls", "-l", *(f"/proc/{process.pid}/fd" for process in processes)])
    if files.status or files.stderr or TRUNCATION_MARK in files.stdout:
        users = {process.uid for process in processes}
        return sum(row[UID_COLUMN] in users for row in rows)
    targets = set(files.stdout.split())
    return sum(f"socket:[{row[INODE_COLUMN]}]" in targets for row in rows)


def _make_pattern(address: str) -> str:
    """Matches connections to this address in /proc/net/tcp; for a host name, to its port; empty without a port."""
    host, port = split(address)
    if port is None:
        return ""
    try:
        packed = ip_address(host).packed
    except ValueError:
        return f":{port:04X} {TCP_ESTABLISHED} "
    # The kernel prints groups of four bytes in the byte order of the host.
    swapped = b"".join(packed[start : start + 4][::-1] for start in range(0, len(packed), 4))
    return f"({swapped.hex().upper()}|{packed.hex().upper()}):{port:04X} {TCP_ESTABLISHED} "
