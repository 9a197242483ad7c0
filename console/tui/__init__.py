"""Entry point of the interactive console; textual is imported only when the console starts."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from console.cluster.text import printable
from console.ports.config.clusterfile import ClusterFile
from console.ports.plugins import bundled
from console.tui.selected import select

if TYPE_CHECKING:
    from console.fleet import Fleet
    from console.session import Session


def run_console(
    file: ClusterFile,
    state_dir: Path,
    *,
    read_only: bool,
    theme: str | None,
    mouse: bool = True,
    in_ascii: bool = False,
    config_dir: Path,
    faults: Mapping[str, Callable[[str], None]] | None = None,
    fleet: "Callable[[], Fleet] | None" = None,
    opens: str = "dashboard",
) -> int:
    """Run the console for a cluster until the user quits, and return the exit code.

    An unknown `theme` ends it at once; an unknown theme from the cluster file or an earlier session is only reported.
    `faults` are commands that break and heal the nodes of a lab; with them, a tour is offered. `fleet` reads the other
    clusters that can be opened; `opens` is the first view.
    """
    if "SSH_CONNECTION" in os.environ:
        # Textual reads these at import. Over a slow connection, fewer frames leave room for what the user types.
        os.environ.setdefault("TEXTUAL_FPS", "30")
        os.environ.setdefault("TEXTUAL_ANIMATIONS", "none")
    from console.tui.app import Console
    from console.tui.failsafe import log_errors
    from console.tui.terminal.glyphs import ASCII, CharacterSet
    from console.tui.themes import SIXTEEN, ThemeLibrary, remembered

    shelf = ThemeLibrary.of([bundled("themes"), config_dir / "themes"])
    if theme:
        try:
            shelf.find(theme)
        except ValueError as mistake:
            print(printable(f"watchkeeper: {mistake}"), file=sys.stderr)  # noqa: T201 - there is no screen yet
            return 2

    log_errors(state_dir)
    tour = None
    if faults is not None:
        from console.tui.tour import Tour

        tour = Tour(faults)
    wanted: ClusterFile | None = file
    while wanted is not None:
        # When the fleet view is shown first, the user has not chosen this cluster yet.
        session = partial(_opened, wanted, state_dir, read_only or opens == "fleet")
        name = wanted.table.name
        select(wanted.path, config_dir)
        chosen, mistakes = shelf.first(theme, wanted.table.theme, remembered(config_dir, name))
        library = replace(shelf, failures=(*shelf.failures, *mistakes))
        app = Console(name, session, state_dir, library, config_dir=config_dir, tour=tour)
        app.fleet, app.opens = fleet, opens
        app.repertoire = ASCII if in_ascii else CharacterSet.of(os.environ)
        if chosen:
            app.theme = chosen
        elif app.console.color_system == "standard":
            app.theme = SIXTEEN
        # With the mouse on, GNU screen (STY) holds back esc until the next key is pressed.
        app.run(mouse=mouse and "STY" not in os.environ)
        wanted, opens = app.wanted, "dashboard"
    return app.return_code or 0


@asynccontextmanager
async def _opened(file: ClusterFile, state_dir: Path, read_only: bool) -> "AsyncIterator[Session]":
    """Open a session; its modules are imported in a thread, so that the first frame does not wait."""
    session = await asyncio.to_thread(_session)
    async with session.open(file, state_dir, read_only=read_only) as opened:
        yield opened


def _session() -> "type[Session]":
    from console.session import Session

    return Session
