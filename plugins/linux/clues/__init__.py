"""What a host reports besides its logs. The readers are imported on first use, because only a fault needs them."""

from collections.abc import Sequence

from console.api import Clue, Context
lazy from plugins.linux.clues import host


async def read_host_clues(context: Context, node: str, period_s: float, paths: Sequence[str] = ()) -> list[Clue]:
    """Return the clues of a node's host, read with one command and without sudo.

    `paths` are those of the application. Raises ReadError.
    """
    return host.list_clues(await host.read_report(context, node, period_s, paths))
