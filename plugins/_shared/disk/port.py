"""What all disk plugins do inside the node; each adds how the volume itself is enlarged."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Protocol

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, make_node_runner
from plugins._shared.host.services import list_containers, list_units
from plugins._shared.host.sudo import SudoCommand, escape_regex
from plugins._shared.mongod_service import find_mongod_service

from .commands import make_grow_argvs, make_read_size_argv
from .layout import FIND_MOUNT_COMMAND, LIST_DEVICES_COMMAND, list_disks_of_size, parse_layout
from .measurements import PARSER_BY_LAYER_KIND

COMMAND_TIMEOUT_S = 100.0
LIST_MISSING_PROGRAMS_SCRIPT = (
    'PATH=$PATH:/usr/sbin:/sbin; for name; do command -v "$name" >/dev/null || echo "$name"; done'
)
MIN_TMP_BYTES = 2**20
MIN_TMP_INODES = 20
FULL_TMP_REASON = "/tmp is full, and growpart needs 1 MiB there: delete files, or run `mount -t tmpfs tmpfs /tmp`"
PLACEHOLDER_SIZE_BYTES = 2**40
"""The size in commands that only ask sudo for permission."""


class Volume(Protocol):
    """A disk, as seen from outside the node."""

    async def read_size(self) -> int | None:
        """Return its size in bytes, or None if only the node knows that.

        Raises ReadError, also if it may not be enlarged.
        """

    async def grow(self, size_bytes: int) -> None:
        """Enlarge the volume to this size. Raises Refused or Unclear."""

    def format_command(self, size_bytes: int) -> str:
        """What `grow` would send."""

    async def list_permissions(self) -> tuple[api.Permission, ...]:
        """Return the permissions that `grow` needs. A problem is part of the result, and is not raised."""


class CommandVolume:
    """A volume that one command enlarges."""

    def __init__(
        self,
        commands: CommandRunner,
        make_grow_argv: Callable[[int], list[str]],
        read_argvs: Sequence[list[str]] = (),
        sudo_note: str = "",
    ) -> None:
        self._commands = commands
        self._make_grow_argv = make_grow_argv
        self._example_argvs = [*read_argvs, make_grow_argv(PLACEHOLDER_SIZE_BYTES)]
        self._sudo_note = sudo_note

    async def read_size(self) -> int | None:
        await _require_sudo(self._commands, self._example_argvs)
        return None

    async def grow(self, size_bytes: int) -> None:
        await self._commands.change(self._make_grow_argv(size_bytes))

    def format_command(self, size_bytes: int) -> str:
        return f"{self._commands.host_label}: {self._commands.format_command(self._make_grow_argv(size_bytes))}"

    async def list_permissions(self) -> tuple[api.Permission, ...]:
        rules = [_make_sudo_rule(argv, self._sudo_note) for argv in self._example_argvs]
        return await self._commands.list_permissions(rules)


class NodeDisk:
    """The storage below the data directory of one node; without a volume, only free space is used."""

    skips_layers_below_lvm = False

    def __init__(self, context: api.Context, volume: Volume | None, *, sudo: bool, device: str = "") -> None:
        self._commands = make_node_runner(context, COMMAND_TIMEOUT_S, sudo=sudo)
        self._node = next(line for line in context.lines if line.name == context.name)
        self._volume = volume
        self._device = device
        if not self._node.data_path.startswith("/") and (self._node.data_path or "member" not in self._node.roles):
            raise ValueError(f"set `data_path` of {context.name} to the absolute path of a directory on this disk")

    async def read_layers(self) -> api.DiskFacts:
        with self._refuse_on_error():
            facts = await self._read_layout()
            await self._require_commands(facts)
            lowest, *upper = [await self._measure(found) for found in facts.layers]
            if self._volume is None:
                task = "enlarge it, or set `grow` in its `disk` table,"
                if self.skips_layers_below_lvm:
                    task = "add space to its volume group"
                lowest = replace(lowest, max_bytes=lowest.size_bytes + lowest.free_bytes, limit_reason=f"{task} first")
                return replace(facts, layers=(lowest, *upper))
            volume_bytes = await self._volume.read_size()
            lowest = await self._limit_unclear_disk(lowest, volume_bytes)
            return replace(facts, layers=(lowest, *upper), hypervisor_disk_bytes=volume_bytes)

    async def grow(self, layer: api.Layer, size_bytes: int) -> None:
        facts = await self.read_layers()
        if (found := facts.find_layer(layer)) is None:
            raise api.Refused(f"{facts.path} on {self._node.name} is no longer on {layer}: make a new plan")
        if found.size_bytes >= size_bytes:
            return
        if found.max_bytes is not None and size_bytes > found.max_bytes:
            raise api.Refused(f"cannot enlarge {layer} of {self._node.name}: {found.limit_reason}")
        # A hypervisor, or the command of a site, might also cut off a larger volume.
        has_grown = layer.kind is api.LayerKind.DISK and await self._grow_volume(layer, size_bytes)
        for position, argv in enumerate(make_grow_argvs(layer, size_bytes)):
            statuses = (0, 1) if argv[0] == "growpart" else (0,)  # 1: no change
            await self._commands.change(argv, statuses=statuses, is_first=not has_grown and position == 0)

    def grow_command(self, layer: api.Layer, size_bytes: int) -> str:
        lines = [
            f"{self._node.name}: {self._commands.format_command(argv)}" for argv in make_grow_argvs(layer, size_bytes)
        ]
        if layer.kind is api.LayerKind.DISK and self._volume:
            lines = [*lines, self._volume.format_command(size_bytes), *lines]
        return "\n".join(lines)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        if use is not api.Use.ADMINISTRATOR:
            return ()
        outside = await self._volume.list_permissions() if self._volume else ()
        try:
            with self._refuse_on_error():
                argvs = _list_argvs(await self._read_layout())
        except api.Refused as problem:
            where = f"sudoers on {self._commands.host} (edit it with visudo)"
            unknown = f"the rules for its disk are unknown: {problem}"
            return (*outside, api.Permission(where=where, problem=unknown, host=self._commands.host))
        return (*outside, *await self._commands.list_permissions([_make_sudo_rule(argv) for argv in argvs]))

    async def _grow_volume(self, disk: api.Layer, size_bytes: int) -> bool:
        """Let the kernel read the disk's size again, and enlarge the volume if it is still smaller.

        Returns whether it was enlarged.
        """
        for argv in make_grow_argvs(disk, size_bytes):
            await self._commands.change(argv)
        facts = await self.read_layers()
        if self._volume is None or max(facts.layers[0].size_bytes, facts.hypervisor_disk_bytes or 0) >= size_bytes:
            return False
        await self._volume.grow(size_bytes)
        return True

    async def _find_path(self) -> str:
        """Return the data directory: `data_path`, or else the one in mongod's configuration on the host.

        That needs no login to the database, and also works while a full disk keeps mongod from starting.
        """
        if self._node.data_path:
            return self._node.data_path
        shell = self._commands.shell
        services = [*await list_units(shell), *(await list_containers(shell))[0]]
        _, paths, notes = await find_mongod_service(shell, services, self._node.port)
        if "data_path" not in paths:
            raise api.Refused(f"its data directory was not found: {next(iter(notes), 'set `data_path` of the node')}")
        return paths["data_path"]

    async def _read_layout(self) -> api.DiskFacts:
        path = await self._find_path()
        mounts = await self._commands.read([*FIND_MOUNT_COMMAND, path], statuses=(0, 1))
        if not mounts.strip():
            fix = "set `data_path` to a directory on the same file system that this user can reach"
            raise api.Refused(f"findmnt does not find {path}: {fix}")
        devices = await self._commands.read(LIST_DEVICES_COMMAND)
        return parse_layout(path, mounts, devices, skips_layers_below_lvm=self.skips_layers_below_lvm)

    async def _require_commands(self, facts: api.DiskFacts) -> None:
        """Raise unless the commands for all layers are installed and allowed, before the first layer is enlarged."""
        argvs = _list_argvs(facts)
        programs = sorted({argv[0] for argv in argvs})
        if missing := await self._commands.read(["sh", "-c", LIST_MISSING_PROGRAMS_SCRIPT, "sh", *programs]):
            raise api.Refused(f"install {api.clean(api.join_names(missing.split()))} on {self._commands.host}")
        await _require_sudo(self._commands, argvs)

    async def _measure(self, found: api.LayerSize) -> api.LayerSize:
        if not (argv := make_read_size_argv(found.layer)):
            return found
        found = PARSER_BY_LAYER_KIND[found.layer.kind](found, await self._commands.read(argv, privileged=True))
        if found.layer.kind is api.LayerKind.PARTITION and not await self._has_room_for_growpart():
            return replace(found, max_bytes=found.size_bytes, limit_reason=FULL_TMP_REASON)
        return found

    async def _has_room_for_growpart(self) -> bool:
        """Whether /tmp has room for the files of growpart.

        They go there because sudo removes TMPDIR. As root, growpart can also use the reserved blocks.
        """
        output = await self._commands.read(["stat", "--file-system", "--format=%f %S %c %d", "/tmp/"])
        free_blocks, block_bytes, inodes, free_inodes = map(int, output.split())
        return free_blocks * block_bytes >= MIN_TMP_BYTES and (not inodes or free_inodes >= MIN_TMP_INODES)

    async def _limit_unclear_disk(self, disk: api.LayerSize, volume_bytes: int | None) -> api.LayerSize:
        """Return the disk with a limit at its present size if the hypervisor's drive may be another device.

        Only its size shows which device that drive is, unless the setting `device` says it.
        """
        name = disk.layer.name
        reason = ""
        if self._device:
            if (await self._commands.read(["readlink", "-m", "--", self._device])).strip() != name:
                reason = f"its `disk` table names another device, {self._device}: correct it"
        elif volume_bytes:
            disks = list_disks_of_size(await self._commands.read(LIST_DEVICES_COMMAND), volume_bytes)
            if set(disks) - {name}:
                fix = f'if the drive is {name}, add device = "{name}" to `disk`'
                reason = f"another disk has the size of the drive: {fix}"
        return replace(disk, max_bytes=disk.size_bytes, limit_reason=reason) if reason else disk

    @contextmanager
    def _refuse_on_error(self) -> Iterator[None]:
        try:
            yield
        except api.ShellError as problem:
            raise api.Refused(str(problem)) from None
        except api.MALFORMED as problem:
            raise api.Refused(f"unexpected answer about its storage: {api.clean(str(problem))}") from None


async def _require_sudo(commands: CommandRunner, argvs: list[list[str]]) -> None:
    """Raises ReadError unless sudo allows all these commands."""
    if denial := await commands.find_sudo_problem(argvs):
        raise ReadError(f"{denial} on {commands.host}; `watchkeeper config roles --use administrator` prints all rules")


def _make_sudo_rule(argv: list[str], note: str = "") -> SudoCommand:
    """The rule for a command, with any number in the place of PLACEHOLDER_SIZE_BYTES."""
    pattern = escape_regex(" ".join(argv[1:]))
    placeholder = str(PLACEHOLDER_SIZE_BYTES)
    return SudoCommand(argv, pattern.replace(placeholder, "[0-9]+") if placeholder in pattern else "", note=note)


def _list_argvs(facts: api.DiskFacts) -> list[list[str]]:
    groups = (
        (make_read_size_argv(found.layer), *make_grow_argvs(found.layer, PLACEHOLDER_SIZE_BYTES))
        for found in facts.layers
    )
    return [argv for group in groups for argv in group if argv]
