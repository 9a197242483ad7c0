"""The simulated storage of a node."""

from msgspec.structs import replace

from console import api

from .world import MemoryPort


class MemoryDisk(MemoryPort):
    """A disk with one partition and a file system; each layer can only fill the one below."""

    async def read_layers(self) -> api.DiskFacts:
        return self.world.files[self.name].disk

    async def grow(self, layer: api.Layer, size_bytes: int) -> None:
        self.world.command_log.append(self.grow_command(layer, size_bytes))
        files = self.world.files[self.name]
        if (found := files.disk.find_layer(layer)) is None:
            raise api.Refused(f"{files.disk.path} is no longer on {layer}")
        layers = list(files.disk.layers)
        position = layers.index(found)
        room_bytes = layers[position - 1].size_bytes - found.offset_bytes if position else size_bytes
        layers[position] = replace(found, size_bytes=max(found.size_bytes, room_bytes))
        files.disk = replace(files.disk, layers=tuple(layers), usable_bytes=layers[-1].size_bytes)

    def grow_command(self, layer: api.Layer, size_bytes: int) -> str:
        return f"{self.name}: grow {layer}"
