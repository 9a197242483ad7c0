"""Everything that is imported from private parts of Textual: check these names when its version changes."""

from textual._compositor import ChopsUpdate, CompositorUpdate, LayoutUpdate
from textual._context import active_message_pump
from textual.keys import _character_to_key as character_to_key

__all__ = ["ChopsUpdate", "CompositorUpdate", "LayoutUpdate", "active_message_pump", "character_to_key"]
