"""Hypervisors, LVM and unsupported layouts, on a node whose programs replay their answers."""

import json
from types import SimpleNamespace

import pytest

from console import api
from console.cluster.sizing import GIB, MIB
from tests.contract.fake_vendors.host import ReplayHost, said
from tests.contract.fake_vendors.proxmox import TOKEN, Proxmox
from tests.contract.libvirt import CONNECT, virsh
from tests.plugins.disks.planning import grow, make_disk, plan_growth
from tests.plugins.support.http_server import serving

LOGICAL_VOLUME = "/dev/mapper/vg-data"
DEVICES = {
    "disk": ("/dev/vda", 100 * GIB),
    "part": ("/dev/vda2", 99 * GIB),
    "crypt": ("/dev/mapper/secret", 99 * GIB),
    "lvm": (LOGICAL_VOLUME, 60 * GIB),
}
CHANGING_PROGRAMS = ("enlarge", "growpart", "partx", "pvresize", "lvextend", "resize2fs")
SITE_COMMAND = ["enlarge", "{node}", "{disk_bytes}"]


def make_node(stack: str = "disk part lvm", **changes: str) -> ReplayHost:
    """The volume group has 10 GiB free."""
    devices: list[dict] = []
    for number, kind in enumerate(reversed(stack.split())):
        name, size = DEVICES[kind]
        devices = [{"name": name, "type": kind, "size": size, "maj:min": f"9:{number}", "children": devices}]
    if "other_disk" in changes:
        devices.append({"name": "/dev/vdb", "type": "disk", "size": 100 * GIB, "maj:min": changes["other_disk"]})
    mount = {"target": "/data", "fstype": "ext4", "maj:min": "9:0", "size": 59 * GIB, "used": GIB, "options": "rw"}
    volume = {"segtype": "linear", "lv_attr": "-wi-ao----", "vg_free": str(10 * GIB), "vg_extent_size": str(4 * MIB)}
    documents = {
        "findmnt": {"filesystems": [mount | changes]},
        "lsblk": {"blockdevices": devices},
        "sfdisk": {"partitiontable": {"label": "dos", "partitions": [{"node": "/dev/vda2", "start": GIB // 512}]}},
        "pvs": {"report": [{"pv": [{"pv_size": str(99 * GIB - 4 * MIB), "pe_start": str(MIB)}]}]},
        "lvs": {"report": [{"lv": [volume | changes]}]},
    }
    outputs = {name: json.dumps(document) for name, document in documents.items()}
    outputs["dumpe2fs"] = "Filesystem features: 64bit\nFilesystem state: clean\nBlock count: 15728640\nBlock size: 4096"
    outputs |= (
        dict.fromkeys(("sh", *CHANGING_PROGRAMS), "") | {"readlink": "/dev/vda", "stat": "256 4096 0 0"} | changes
    )
    return ReplayHost({name: lambda _, text=text: said(text) for name, text in outputs.items()})


def list_changes(node: ReplayHost) -> list[str]:
    return [" ".join(argv) for argv in node.ran if argv[0] in CHANGING_PROGRAMS]


@pytest.mark.parametrize(("plugin", "stack"), [("lvm", "disk part crypt lvm"), ("command", "disk part lvm")])
async def test_free_space_of_the_group_is_used_first(plugin: str, stack: str) -> None:
    disk = make_disk(plugin, node := make_node(stack))
    with pytest.raises(api.Refused, match="room for"):
        await grow(disk, 70 * GIB + 1)
    await grow(disk, 70 * GIB - MIB)
    assert list_changes(node) == [f"lvextend --size {70 * GIB}b {LOGICAL_VOLUME}", f"resize2fs {LOGICAL_VOLUME}"]


async def test_a_full_tmp_matters_only_for_a_partition_that_must_grow() -> None:
    await grow(make_disk("command", node := make_node(stat="0 4096 0 0"), grow=SITE_COMMAND), 65 * GIB)
    assert [change.split()[0] for change in list_changes(node)] == ["lvextend", "resize2fs"]


async def test_the_disk_grows_by_what_the_group_lacks() -> None:
    await grow(make_disk("command", node := make_node(), grow=SITE_COMMAND), 100 * GIB)
    assert tuple(change.split()[0] for change in list_changes(node)) == CHANGING_PROGRAMS
    assert list_changes(node)[:2] == [f"enlarge node {131 * GIB}", "growpart /dev/vda 2"]


@pytest.mark.parametrize(
    ("changes", "refusal"),
    [
        ({}, "limit of an MBR"),
        ({"fstype": "btrfs"}, "only XFS and ext4"),
        ({"options": "ro,noatime"}, "read-only"),
        ({"stack": "disk part crypt"}, "crypt on part on disk"),
        ({"other_disk": "9:0"}, "across 2 devices"),
        ({"maj:min": "0:40"}, "does not show the device"),
        ({"segtype": "thin"}, "not a linear volume"),
        ({"lv_attr": "owi-aos---"}, "without snapshots"),
        ({"target": "/my data"}, "unusual characters"),
        ({"sh": "growpart\n"}, "install growpart"),
        ({"stat": "0 4096 1000 500"}, "/tmp is full"),
        ({"stat": "9000 4096 1000 0"}, "/tmp is full"),
        ({"findmnt": ""}, "data_path"),
        *(({name: "{}"}, "unexpected answer") for name in ("findmnt", "lsblk", "sfdisk", "pvs", "lvs", "dumpe2fs")),
    ],
)
async def test_what_is_not_understood_is_refused_before_any_change(changes: dict[str, str], refusal: str) -> None:
    node = make_node(**changes)
    with pytest.raises(api.Refused, match=refusal):
        await grow(make_disk("command", node, grow=SITE_COMMAND), 3000 * GIB)
    assert not list_changes(node)


async def test_a_layer_that_no_longer_holds_the_data_is_left_alone() -> None:
    with pytest.raises(api.Refused, match="no longer on"):
        await make_disk("lvm", make_node()).grow(api.Layer(api.LayerKind.LOGICAL_VOLUME, "/dev/mapper/root"), 2**40)


async def test_proxmox_gets_an_absolute_size_once_and_only_for_a_clear_drive() -> None:
    hypervisor, (token_id, token), node = Proxmox(), TOKEN.split("="), make_node("disk", other_disk="8:0")
    hypervisor.config["virtio0"], hypervisor.looks_until_ended = "local-lvm:vm-101-disk-0,iothread=1,size=100G", 0
    async with serving(hypervisor.answer) as port:
        table = {"url": f"http://127.0.0.1:{port}", "proxmox_node": "pve1", "vmid": 101, "drive": "virtio0"}
        table |= {"token_id": token_id, "token": token}
        unclear, disk = (make_disk("proxmox", node, **table, device=device) for device in ("", "/dev/vda"))
        with pytest.raises(api.Refused, match='add device = "/dev/vda"'):
            await grow(unclear, 200 * GIB)
        await grow(disk, 200 * GIB)
        await grow(disk, 200 * GIB)
        assert "/storage/local-lvm" in (await disk.permissions(api.Use.ADMINISTRATOR))[-1].text
        await unclear.close()
        await disk.close()
    assert hypervisor.config["virtio0"].endswith("size=204800M")
    assert sum(request.startswith("PUT") for request in hypervisor.asked) == 1


async def test_libvirt_never_gets_a_size_below_that_of_its_drive() -> None:
    """The drive of the test driver has 1 TiB, and every `blockresize` fails."""
    async with virsh() as (hypervisor, _):
        shells = SimpleNamespace(on={"kvm": hypervisor, "node": make_node("disk")}.get)
        disk = make_disk("libvirt", shells, host="kvm", connect=CONNECT, domain="test", drive="vda")
        change = await plan_growth(disk, 200 * GIB)
        assert [check.name for check in change.checks if not check.ok] == ["size of the drive on the hypervisor"]
        await disk.grow(change.steps[0].op.layer, 200 * GIB)
        with pytest.raises(api.Refused, match="Failed to resize block device 'vda'"):
            await disk.grow(change.steps[0].op.layer, 2**41)
        assert disk.grow_command(change.steps[0].op.layer, 2**41).endswith(f"blockresize test vda {2**41}B")
