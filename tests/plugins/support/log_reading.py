"""Reads log files of this machine as those of a node."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from console.api import Completed, Context, LogExcerpt, NodeLine, Permission, Shell, Use
from console.watch.inspection.node_logs import read_node_logs
from console.watch.instances.plugin_instances import PluginInstances, make_log_reader
from plugins._shared.host.local import LocalShell


def make_context(shell: Any, *nodes: NodeLine) -> Context:
    shells: Any = SimpleNamespace(on=lambda _: shell)
    return Context(name=nodes[0].name, shells=shells, lines=nodes, hosts={node.name: node.name for node in nodes})


def make_plugins(context: Context, **ports: Any) -> PluginInstances:
    reader = make_log_reader(context)
    return PluginInstances(balancers={}, shell_name_by_node=context.hosts, get_log_reader=lambda: reader, **ports)


def format_errors(*messages: str, age_s: float = 0) -> str:
    at = datetime.now(UTC) - timedelta(seconds=age_s)
    return "".join(f"{at:%Y-%m-%dT%H:%M:%SZ} ERROR {message}\n" for message in messages)


class LabShell:
    """Like a node of the lab, it has none of this machine's own logs."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self.script = '"$@"'
        self.results: list[Completed] = []

    async def run(self, argv: Sequence[str], **options: Any) -> Completed:
        wrapper = ["env", "WATCHKEEPER_LAB_NODE=app1", "sh", "-c", self.script, "sh"]
        self.results.append(await self._shell.run([*wrapper, *argv], **options))
        return self.results[-1]


class Follower:
    """Each read continues the previous one."""

    def __init__(self, *paths: Path | str, shell: Shell | None = None, role: str = "app") -> None:
        self.shell = LabShell(shell or LocalShell())
        node = NodeLine(name="app1", address="app1", roles=(role,), log_files=tuple(map(str, paths)))
        self.context = make_context(self.shell, node)
        self.plugins = make_plugins(self.context)
        self.positions: dict[str, str] = {}

    async def read_excerpts(self, *, problems_only: bool = False) -> tuple[LogExcerpt, ...]:
        excerpts = await read_node_logs(
            self.plugins,
            "app1",
            period_s=900,
            problems_only=problems_only,
            positions=self.positions,
            secrets=["s3cret"],
        )
        self.positions |= {excerpt.location: excerpt.position for excerpt in excerpts}
        return excerpts

    async def read(self, *, problems_only: bool = False) -> list[str]:
        """The messages of a read that has neither a problem nor a gap."""
        excerpts = await self.read_excerpts(problems_only=problems_only)
        assert {(excerpt.problem, excerpt.complete_since) for excerpt in excerpts} == {("", None)}, excerpts
        return [entry.message for excerpt in excerpts for entry in excerpt.entries]

    async def list_permissions(self) -> list[Permission]:
        return await self.plugins.list_permissions(Use.READ_ONLY)
