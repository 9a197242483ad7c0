"""Real partitions and file systems in image files."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from console import api
from console.cluster.sizing import MIB
from plugins._shared.disk.commands import make_grow_argvs, make_read_size_argv
from plugins._shared.disk.measurements import PARSER_BY_LAYER_KIND
from plugins._shared.host.local import LocalShell
from tests.plugins.disks.loop_device import attach_image, run
from tests.plugins.disks.planning import grow, make_disk, plan_growth


@contextmanager
def mount_xfs(folder: Path, table: str) -> Iterator[api.DiskPort]:
    """An image of 400 MiB at `data`."""
    image, mount = folder / "image", folder / "data"
    mount.mkdir()
    with attach_image(image, 400 * MIB, table) as device:
        run("mkfs.xfs", "-q", top := f"{device}p1" if table else device)
        run("mount", top, mount)
        try:
            command = ["sh", "-ec", f"truncate --size {{disk_bytes}} {image}; losetup --set-capacity {device}"]
            yield make_disk("command", SimpleNamespace(on=lambda _: LocalShell()), str(mount), grow=command)
        finally:
            run("umount", mount)


@pytest.mark.hosts
@pytest.mark.parametrize("table", ["", "label: gpt\n,", "label: dos\n,"], ids=["whole disk", "GPT", "MBR"])
async def test_a_mounted_xfs_grows_and_an_older_plan_does_not_shrink_it(tmp_path: Path, table: str) -> None:
    with mount_xfs(tmp_path, table) as disk:
        older, before = await plan_growth(disk, 600 * MIB), shutil.disk_usage(tmp_path / "data").total
        await grow(disk, 801 * MIB)
        for step in older.steps:
            await disk.grow(step.op.layer, step.op.size_bytes)
        assert (tmp_path / "image").stat().st_size == 801 * MIB
        assert shutil.disk_usage(tmp_path / "data").total >= before + 400 * MIB
        assert not (await plan_growth(disk, 801 * MIB)).steps


@pytest.mark.hosts
async def test_a_table_that_the_kernel_has_not_read_yet_is_completed(tmp_path: Path) -> None:
    with mount_xfs(tmp_path, "label: gpt\n,") as disk:
        device = (await disk.read_layers()).layers[0].layer
        await disk.grow(device, 800 * MIB)
        run("growpart", "--update", "off", device.name, 1)
        await grow(disk, 800 * MIB)
        assert shutil.disk_usage(tmp_path / "data").total > 700 * MIB


@pytest.mark.hosts
async def test_a_partition_before_another_is_refused(tmp_path: Path) -> None:
    with mount_xfs(tmp_path, "label: gpt\n,350M\n,") as disk, pytest.raises(api.Refused, match="another partition"):
        await grow(disk, 800 * MIB)


@pytest.mark.skipif(not shutil.which("resize2fs"), reason="needs e2fsprogs")
def test_an_ext4_that_is_not_mounted_grows(tmp_path: Path) -> None:
    layer = api.Layer(api.LayerKind.EXT4, "/data", str(tmp_path / "image"))
    run("mkfs.ext4", "-q", layer.parent, "32M")
    run("truncate", "--size", "64M", layer.parent)
    run(*make_grow_argvs(layer, 64 * MIB)[0])
    assert (
        PARSER_BY_LAYER_KIND[layer.kind](api.LayerSize(layer, 0), run(*make_read_size_argv(layer))).size_bytes
        == 64 * MIB
    )
