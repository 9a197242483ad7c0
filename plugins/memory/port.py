"""The common part of all ports of a world."""

import msgspec

from console.ports.plugins import Context
from console.ports.protocols import RawDocument
from plugins._shared.text import json_text

from .world import world


class Port:
    """One port of one world."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The settings of any table for this plugin."""

        world: str = "default"

    def __init__(self, settings: Settings, context: Context) -> None:
        self.world = world(settings.world)
        self.name = context.name

    def document(self, view: object) -> tuple[RawDocument, ...]:
        """The observation as a raw document, because a world in memory has no raw answers."""
        return (RawDocument(title=f"{type(view).__name__} of {self.name}", text=json_text(msgspec.to_builtins(view))),)

    async def close(self) -> None:
        """Nothing to close."""
