"""Loads a disk plugin, and plans with what it reads."""

from typing import Any

import msgspec
from msgspec.structs import replace

from console import api
from console.change.actions.sizes.disk import DiskChange, plan_disk_resize
from console.cluster.snapshot import Node
from tests.cluster.pictures import calm
from tests.contract.nodes import PLUGINS


def make_disk(plugin: str, shells: Any, path: str = "/data", **table: object) -> Any:
    provider = PLUGINS.load(plugin, "disk")
    settings = msgspec.convert({"node_sudo": False, **table}, provider.Settings, dec_hook=lambda kind, text: kind(text))
    lines = (api.NodeLine(name="node", address="node", data_path=path),)
    return provider(settings, api.Context(name="node", shells=shells, lines=lines))


async def plan_growth(disk: api.DiskPort, size_bytes: int) -> DiskChange:
    inspection = api.Inspection(
        request=api.InspectionRequest(api.InspectionTopic.DISK, "node"), answer=await disk.read_layers()
    )
    node = Node(name="node", address="node", has_disk_config=True)
    return plan_disk_resize(replace(calm(), inspections=(inspection,)), node, size_bytes)


async def grow(disk: api.DiskPort, size_bytes: int) -> None:
    """Send all operations of the plan. Raises Refused, also for a failed check."""
    change = await plan_growth(disk, size_bytes)
    if failed := [check.describe() for check in change.checks if check.result == "failed"]:
        raise api.Refused("; ".join(failed))
    for step in change.steps:
        await disk.grow(step.op.layer, step.op.size_bytes)
