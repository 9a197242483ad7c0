"""The behaviours of every plugin for shells and for host facts."""

from asyncio import StreamReader, StreamWriter
from collections.abc import Sequence

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Health
from console.contract.behaviour import Suite, expect, expect_raw_output
from console.ports.protocols import Completed, HostFacts, Shell, ShellError, Shells, TellsRaw


class ShellSubject(Immutable, kw_only=True):
    """The shells of a cluster, and one host that answers."""

    port: Shells
    host: str

    @property
    def shell(self) -> Shell:
        """The shell of the host."""
        return self.port.on(self.host)

    async def restore(self) -> None:
        """Nothing to restore."""


SHELL: Suite[ShellSubject] = Suite("shell")


@SHELL.behaviour()
async def arguments_are_passed_unchanged_without_shell_expansion(subject: ShellSubject) -> None:
    words = ["a b", "$HOME", "`id`", ";", "'", '"', "*", "\\", "ä", ""]
    done = await subject.shell.run(["printf", "%s\\n", *words])
    expect(done.status == 0, f"expected status 0, got {done.status}: {done.stderr}")
    expect(done.stdout.split("\n")[:-1] == words, f"expected {words}, got {done.stdout!r}")


@SHELL.behaviour()
async def a_failed_command_returns_its_exit_status_stdout_and_stderr(subject: ShellSubject) -> None:
    done = await subject.shell.run(["sh", "-c", "echo out; echo err >&2; exit 7"])
    result = (done.status, done.stdout.strip(), done.stderr.strip())
    expect(result == (7, "out", "err"), f"expected (7, 'out', 'err'), got {result}")


@SHELL.behaviour()
async def a_command_that_exceeds_its_timeout_is_killed_and_reported(subject: ShellSubject) -> None:
    try:
        done = await subject.shell.run(["sleep", "60"], timeout_s=0.5)
    except ShellError as problem:
        expect("sleep" in str(problem), f"expected the name of the command in the error: {problem}")
    else:
        expect(False, f"expected an error, got status {done.status}")


@SHELL.behaviour()
async def an_unknown_command_returns_exit_status_127(subject: ShellSubject) -> None:
    done = await subject.shell.run(["no-such-command-here"])
    expect(done.status == 127, f"expected status 127, got {done.status}")


@SHELL.behaviour()
async def a_very_long_output_is_truncated(subject: ShellSubject) -> None:
    done = await subject.shell.run(["head", "-c", "4000000", "/dev/zero"], timeout_s=20)
    expect(0 < len(done.stdout) < 4_000_000, f"expected a truncated output, got {len(done.stdout)} characters")


@SHELL.behaviour()
async def a_missing_socket_is_reported(subject: ShellSubject) -> None:
    try:
        await subject.shell.open_unix("/no/such/socket")
    except ShellError as problem:
        expect("/no/such/socket" in str(problem), f"expected the path in the error: {problem}")
    else:
        expect(False, "expected an error")


class FactsSubject(Immutable, kw_only=True):
    """A plugin for host facts, and a host that answers."""

    port: HostFacts
    node: str
    shell: Shell

    async def restore(self) -> None:
        """Nothing to restore."""


FACTS: Suite[FactsSubject] = Suite("facts")


@FACTS.behaviour()
async def a_host_reports_its_size_and_load(subject: FactsSubject) -> None:
    view = await subject.port.look(subject.node, subject.shell)
    expect(view.health is Health.UP, f"expected up, got {view.health}: {view.reason}")
    expect((view.cpus or 0) >= 1, f"expected cpus, got {view.cpus}")
    for name in ("memory_bytes", "disk_bytes"):
        whole, used = getattr(view, name), getattr(view, name.replace("_bytes", "_used_bytes"))
        expect(whole and used is not None and 0 <= used <= whole, f"expected {name} and its use, got {whole}, {used}")
    expect(view.load1 is not None and view.load1 >= 0, f"expected a load, got {view.load1}")


class _Silent:
    """An unreachable host."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        raise ShellError("host unreachable")

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        raise ShellError("host unreachable")


@FACTS.behaviour()
async def an_unreachable_host_is_unknown_with_the_reason(subject: FactsSubject) -> None:
    view = await subject.port.look(subject.node, _Silent())
    expect(view.health is Health.UNKNOWN, f"expected unknown, got {view.health}")
    expect("unreachable" in view.reason, f"expected the reason, got {view.reason!r}")


@FACTS.behaviour(needs=(TellsRaw,))
async def a_host_returns_its_raw_output(subject: FactsSubject) -> None:
    await expect_raw_output(subject.port, subject.node)
