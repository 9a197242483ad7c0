"""Adds the target of a confirmed plan to the cluster file."""

import asyncio

from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.journal import events
from console.change.values.events import EventKind
from console.config.clusterfile import ClusterFileError
from console.config.editing import save_node


async def save_new_node(run: Run, cluster: LiveCluster) -> None:
    """Write the node before the first step, so that an interrupted run can be resumed. Raises RunRefused."""
    node = run.plan.new_node
    if node is None or node.unwritable_file_reason:
        return
    edit = events.FileEdited(message=f"add {node.name} to {node.cluster_file_path}", lines=node.toml_text)
    await cluster.journal.write(edit, target=node.name, reason=run.confirmation.reason)
    try:
        await asyncio.to_thread(save_node, node, spare=True)
    except ClusterFileError as error:
        raise RunRefused(str(error)) from None
    await run.emit(EventKind.STEP_VERIFIED, None, f"{node.name} was added to {node.cluster_file_path}")


async def clear_spare_flag(run: Run) -> str:
    """Remove `spare` after the last step, so that a loss of the node is reported; return what to add to the outcome."""
    if (node := run.plan.new_node) and not node.unwritable_file_reason:
        try:
            await asyncio.to_thread(save_node, node)
        except ClusterFileError as error:
            return f"; delete `spare = true` for {node.name} in the cluster file ({error})"
    return ""
