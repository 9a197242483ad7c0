"""Leaves out work of Textual that has no effect without a terminal. tests/screens runs without these shortcuts."""

from typing import Any

import pytest
from textual._compositor import Compositor
from textual._context import active_app
from textual.pilot import Pilot

from console.tui.terminal.internals import is_idle

render_update, wait_for_screen = Compositor.render_update, Pilot._wait_for_screen


def _render_widgets_only(compositor: Compositor, full: bool = False, **options: Any) -> object:
    """Changed widgets draw their content, so that errors and outdated caches show. No frame is made from it."""
    if full or not active_app.get().is_headless:
        return render_update(compositor, full, **options)
    changed, compositor._dirty_regions = compositor._dirty_regions, set()
    for widget, (region, clip) in list(compositor.visible_widgets.items()):
        visible = region.intersection(clip)
        has_text = not widget.children or widget._border_title or widget._border_subtitle
        if has_text and visible and any(map(visible.overlaps, changed)):
            widget.render_lines(visible.translate(-region.offset))
    return None


async def _wait_for_busy_screen(pilot: Pilot[Any]) -> bool:
    """Textual sends a message to every widget and waits for the answers, even if all are idle."""
    app = pilot.app
    if app.screen_stack and all(map(is_idle, (app, *app.screen.walk_children(with_self=True)))):
        return True
    return await wait_for_screen(pilot)


def skip_unused_work(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Compositor, "render_update", _render_widgets_only)
    patch.setattr(Pilot, "_wait_for_screen", _wait_for_busy_screen)
