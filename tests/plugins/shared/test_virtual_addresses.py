"""Discovery finds the virtual addresses that keepalived has on this host, or says which line it did not read."""

import asyncio
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import cast

import pytest

from console import api
from plugins._discovery.inventory.addresses import find_virtual_addresses
from plugins._shared.host.local import LocalShell
from plugins._shared.host.services import Service
from tests.plugins.shared.scripted_shell import ScriptedShell

FILES = {
    "keepalived.conf": """\
$PASSWORD=4711.1
$NET=192.0.2
@lb1 $LAST=2  ! only here
@^lb1 $LAST=99
$SECOND=${NET}.${LAST}
$INSTANCE= \\
vrrp_instance a${ID} { \\
    interface eth0 \\
    virtual_router_id $ID \\
    virtual_ipaddress { \\
    @lb1 ${NET}.${ID} \\
    } \\
}
static_ipaddress {
    192.0.2.98 dev eth0
}
vrrp_instance front {
    interface eth0
    virtual_router_id 51
    notify "/bin/true token"
    authentication {
        auth_type PASS
        auth_pass $PASSWORD
    }
    virtual_ipaddress
    {
        192.0.2.1/24 dev eth0 label eth0:1# 192.0.2.97
        $SECOND
@lb1    192.0.2.3
@lb2    192.0.2.96
    }
    virtual_ipaddress_excluded {
        2001:DB8::4/64
    }
}
$ID=5
$INSTANCE
$ID=6
$INSTANCE
include conf.d/*.conf
""",
    "conf.d/more.conf": """\
vrrp_instance more {
    interface eth0
    virtual_router_id 52
    authentication {
        auth_pass hunter2
    }
    virtual_ipaddress { 192.0.2.7 }
}""",
    "unused.conf": "vrrp_instance old {\n virtual_ipaddress {\n 192.0.2.95\n }\n}\n",
}
ADDRESSES = ("192.0.2.1", "192.0.2.2", "192.0.2.3", "2001:db8::4", "192.0.2.5", "192.0.2.6", "192.0.2.7")
DUMP_SCRIPT = """mount -t tmpfs none /run && ip link add eth0 type veth peer name eth1 || exit 1
TMPDIR=/run keepalived --dont-fork --vrrp --config-id lb1 --use-file "$1" --log-console 2>/run/log &
until grep -q 'Startup complete' /run/log; do sleep 0.1; done
kill -USR1 $!
until grep -qs '< Interfaces >' /run/keepalived.data; do sleep 0.1; done
cat /run/keepalived.data"""


class Host(LocalShell):
    """Keeps everything that leaves the host."""

    output = ""

    async def run(self, argv: Sequence[str], **options: float) -> api.Completed:
        result = await super().run(["true"] if "ip -o" in argv[-1] else argv, **options)
        self.output += result.stdout
        return result


async def discover(folder: Path, files: dict[str, str], host: Host | None = None) -> tuple[tuple[str, ...], list[str]]:
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    arguments = ("--dont-fork", f"--use-file={folder}/keepalived.conf", "-i", "lb1")
    unit = Service(plugin="systemd", name="keepalived.service", program="keepalived", arguments=arguments)
    return await find_virtual_addresses(host or Host(), [unit], "127.0.0.1")


async def test_parameters_conditions_and_includes_are_followed_and_secrets_stay(tmp_path: Path) -> None:
    assert await discover(tmp_path, FILES, host := Host()) == (ADDRESSES, [])
    assert [secret for secret in ("4711", "hunter2", "token") if secret in host.output] == []


@pytest.mark.thorough
def test_keepalived_has_the_same_addresses(tmp_path: Path) -> None:
    isolated = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"]
    if not shutil.which("keepalived") or subprocess.run([*isolated, "true"], check=False).returncode:
        pytest.skip("needs keepalived and root")
    found, _ = asyncio.run(discover(tmp_path, FILES))
    argv = [*isolated, "sh", "-c", DUMP_SCRIPT, "sh", str(tmp_path / "keepalived.conf")]
    dump = subprocess.run(argv, capture_output=True, check=True, text=True, timeout=60).stdout
    items = "".join(re.findall(r"Virtual IP.*\n((?: {5}.*\n)*)", dump))
    assert sorted(found) == sorted(re.findall(r"^ +([^\s/]+)", items, re.MULTILINE))


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("virtual_ipaddress {\n ${VIP}/24\n}", "line 2: $VIP/24 is not an IP address"),
        ("virtual_ipaddress {\n vip.example.org\n}", "line 2: vip.example.org is not an IP address"),
        ("virtual_ipaddress {\n ~SEQ(N, 1, 3) 192.0.2.${N}\n}", "line 2: lines that ~SEQ or ~LST repeats"),
        ("\ninclude missing.conf", "line 2: the included file is missing"),
        ("include {a,b}.conf", "line 1: an include with braces"),
        ("include keepalived.conf", "includes itself"),
        ("$A=${A}x\n$A", "line 2: a parameter contains itself"),
        ("$A=$A\n$A", "line 2: a parameter contains itself"),
        ("virtual_ipaddress {\n@lb2 192.0.2.9\n}", "has no virtual address for this host"),
    ],
)
async def test_what_is_not_read_has_a_note(tmp_path: Path, text: str, note: str) -> None:
    addresses, [found] = await discover(tmp_path, {"keepalived.conf": text})
    assert addresses == ()
    assert note in found


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["2: eth0 inet 192.0.2.1/32 scope global eth0", "3: wg0 inet 198.51.100.1/32 scope global wg0"], ()),
        (["2: eth0 inet 192.0.2.2/24 scope global eth0", "2: eth0 inet 192.0.2.1/32 scope global eth0"], ()),
        (["1: lo inet 127.0.0.1/8 scope host lo", "1: lo inet 192.0.2.9/32 scope global lo"], ()),
        (
            ["2: eth0 inet 192.0.2.1/32 scope global eth0", "2: eth0 inet 192.0.2.9/32 scope global eth0"],
            ("192.0.2.9",),
        ),
        (["4: vrrp.51 inet 192.0.2.9/24 scope global vrrp.51"], ("192.0.2.9",)),
    ],
    ids=["own and VPN", "that of its name", "loopback", "added", "virtual MAC"],
)
async def test_without_the_file_only_added_addresses_are_guessed(lines: list[str], expected: tuple[str, ...]) -> None:
    shell = cast(api.Shell, ScriptedShell({"ip -o": "\n".join(lines), "getent": "192.0.2.1 STREAM lb1"}))
    unit = Service(plugin="systemd", name="keepalived.service", program="keepalived")
    addresses, [note] = await find_virtual_addresses(shell, [unit], "lb1")
    assert addresses == expected
    assert note.startswith("this user cannot read /etc/keepalived/keepalived.conf, so only")
