"""A real shell runs the lines for a new member, and a real mongod reads the result."""

import getpass
import os
import re
import subprocess
import tempfile
from collections.abc import Sequence
from functools import partial, reduce
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.api import Preparation
from console.base.values.text import sanitize
from console.cluster.snapshot.preparation import FileEdit
from console.lab.programs import find_mongod
from plugins._shared.host.root_files import RootFiles
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.new_member import comparison
from plugins.mongodb.maintenance.new_member.sizes import OPLOG_SIZE, Sizes
from plugins.mongodb.maintenance.next_start.files import FileReader
from plugins.mongodb.maintenance.next_start.membership import Membership, Peer
from plugins.mongodb.maintenance.next_start.settings import CACHE_SIZE, flatten_options
from plugins.mongodb.maintenance.next_start.unit import MongodUnit
from tests.plugins.support.preparation import sign_request

pytestmark = pytest.mark.live

ODD_NAME = "a' $(touch x) \"`touch x`\\n; #"
KEY = "c2VjcmV0a2V5"


class NewHost:
    """A folder with the files of a mongod that runs alone."""

    def __init__(self, host: MemberHost, folder: Path) -> None:
        self.host = host
        self.folder = folder
        self.config = folder / "mongod.conf"
        self.config.write_text(f"storage:\n  dbPath: {folder}/data\nnet:\n  bindIp: 127.0.0.1\n")
        argv = (str(find_mongod()), "--config", str(self.config))
        self.unit = MongodUnit(name="mongod.service", argv=argv, user=getpass.getuser())
        self.sizes: Sizes = {}

    async def compare(self, set_name: str = "rs0", **options: object) -> Preparation:
        peer = Peer(name="db2", settings=flatten_options(options), address="localhost:27017")
        membership = Membership(set_name=set_name, address="localhost:27018", peers=(peer,))
        return sanitize(await comparison.compare_with_members(self.host, self.unit, membership, self.sizes))

    def run(self, *lines: str) -> None:
        env = {**os.environ, "TMPDIR": str(self.folder)}
        subprocess.run(["sh", "-ec", "\n".join(lines)], cwd=self.folder, env=env, check=True, capture_output=True)


@pytest.fixture
def new(host: MemberHost, short_dir: Path, monkeypatch: pytest.MonkeyPatch) -> NewHost:
    """A user other than root runs the lab's mongod only beside an own process."""
    monkeypatch.setattr(comparison, "FileReader", partial(FileReader, pid=os.getpid()))
    return NewHost(host, Path(tempfile.mkdtemp(dir=short_dir)))


def apply_edits(text: str, edits: Sequence[FileEdit]) -> str:
    return reduce(lambda text, edit: edit.apply(text), edits, text)


def list_lines(found: Preparation) -> list[str]:
    return [line for instruction in found.instructions for line in instruction.lines]


async def test_the_lines_quote_every_name_and_can_be_repeated(new: NewHost) -> None:
    key = new.folder / ODD_NAME
    key.write_text(KEY)
    key.chmod(0o644)
    original = new.config.read_text()
    found = await new.compare(ODD_NAME, security={"keyFile": str(key)})
    for subject in ("replSetName", "net.port", "keyFile is not set", "has the mode 644", "dbPath) does not exist"):
        assert subject in " ".join(found.differences)
    assert KEY not in repr(found)
    new.run(*list_lines(found), *list_lines(found))
    assert (await new.compare(ODD_NAME, security={"keyFile": str(key)})).differences == ()
    assert not (new.folder / "x").exists()
    assert [backup.read_text() for backup in new.folder.glob("mongod.conf.??????")] == [original]


async def test_a_host_that_only_lacks_the_sizes_of_its_peers_gets_them(new: NewHost) -> None:
    new.run(*list_lines(await new.compare()))
    assert (await new.compare()).differences == ()
    new.sizes = {CACHE_SIZE: 0.25, OPLOG_SIZE: 1024}
    found = await new.compare()
    assert found.differences == (
        f"{CACHE_SIZE} is not set, but 0.25 on the members",
        f"{OPLOG_SIZE} is not set, but 1024 on the members",
    )
    new.run(*list_lines(found))
    assert (await new.compare()).differences == ()
    assert "cacheSizeGB: 0.25" in new.config.read_text()
    assert "oplogSizeMB: 1024" in new.config.read_text()


async def test_a_certificate_is_requested_and_shared_files_are_copied(new: NewHost) -> None:
    authority = new.folder / "ca.pem"
    tls = {"mode": "requireTLS", "certificateKeyFile": f"{new.folder}/db2.pem", "CAFile": str(authority)}
    found = await new.compare(net={"tls": {**tls, "certificateKeyFilePassword": "<password>"}})
    assert [(copy.source, copy.path) for copy in found.copies] == [("db2", str(authority))]
    new.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=CA -keyout ca.key -out ca.pem")
    for instruction in found.instructions:
        new.run(*instruction.lines)
        if instruction.text:
            signed = sign_request((new.folder / "db1.pem.csr").read_text(), authority, new.folder / "ca.key")
            (new.folder / "db1.pem.crt").write_text(signed)
    assert (await new.compare(net={"tls": tls})).differences == ()


async def test_a_new_key_file_is_copied_although_the_unit_runs_an_unknown_script(new: NewHost) -> None:
    new.unit = replace(new.unit, may_change_any_file=True)
    found = await new.compare(security={"keyFile": f"{new.folder}/key"})
    assert [(copy.source, copy.path) for copy in found.copies] == [("db2", f"{new.folder}/key")]


async def test_another_key_is_replaced(new: NewHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(comparison, "read_loaded_keys", AsyncMock(return_value={"digest"}))
    new.run(f"umask 077; echo {KEY} >own; echo thekeyofdb2 >copied")
    new.config.write_text(f"{new.config.read_text()}security:\n  keyFile: {new.folder}/own\n")
    found = await new.compare(security={"keyFile": f"{new.folder}/copied"})
    assert "does not have the key of the members" in " ".join(found.differences)
    assert [copy.path for copy in found.copies] == [f"{new.folder}/copied"]
    new.run(*list_lines(found))
    assert [(new.folder / name).read_text().strip() for name in ("own", "own.~1~")] == ["thekeyofdb2", KEY]


async def test_a_file_with_a_password_is_not_printed(new: NewHost) -> None:
    new.config.write_text(f"{new.config.read_text()}  tls:\n    clusterPassword: {KEY}\n")
    found = await new.compare()
    assert KEY not in repr(found)
    assert found.manual_instructions == ()


@pytest.mark.parametrize(
    "text",
    [
        "# ann\nstorage:\n  dbPath: DATA\n\n# ask\nnet:\n  port: 27017  # old\n  bindIp: 127.0.0.1\n#replication:\n",
        "# ann\r\nnet: {bindIp: 127.0.0.1}\t# ask first\r\nstorage.dbPath: DATA",
        "# ann\ndbpath=DATA\nport = 27017 # ask first\n",
        "storage:\n  dbPath: DATA\nsecurity:\n  # ann\n  keyFile: /etc/key # password: PASSWORD\n",
    ],
    ids=["package", "braces", "old format", "removal"],
)
async def test_comments_and_order_stay_and_shared_settings_are_copied(new: NewHost, text: str) -> None:
    text = text.replace("DATA", str(new.folder)).replace("PASSWORD", KEY)
    new.config.write_text(text, newline="")
    peer: dict[str, object] = {
        "operationProfiling": {"slowOpThresholdMs": 50},
        "setParameter": {"cursorTimeoutMillis": "70000"},
        "storage": {"dbPath": "/srv/data", "directoryPerDB": True},
    }
    found = await new.compare(**peer)
    assert KEY not in repr(found)
    assert [each.split()[0] for each in found.deviations] == [
        "operationProfiling.slowOpThresholdMs",
        "setParameter.cursorTimeoutMillis",
    ]
    [file] = found.corrections.files
    edited = apply_edits(text, file.edits)
    assert re.findall(r"# \w.*", edited) == re.findall(r"# \w.*", text)
    new.config.write_text(edited, newline="")
    fresh = await new.compare(**peer)
    assert (fresh.differences, fresh.deviations, fresh.corrections.files) == ((), (), ())
    assert [each.split()[0] for each in fresh.kept_deviations] == ["storage.dbPath", "storage.directoryPerDB"]


async def test_noauth_gives_way_to_a_key_file(new: NewHost) -> None:
    new.config.write_text(text := f"dbpath = {new.folder}\nnoauth = true\n")
    new.run(f"umask 077; echo {KEY} >key")
    security = {"keyFile": f"{new.folder}/key"}
    [file] = (await new.compare(security=security)).corrections.files
    new.config.write_text(apply_edits(text, file.edits))
    assert (await new.compare(security=security)).differences == ()


async def test_a_file_of_another_tool_is_left_to_its_template(new: NewHost) -> None:
    new.config.write_text(f"# Managed by Puppet\n{new.config.read_text()}")
    found = await new.compare(operationProfiling={"slowOpThresholdMs": 50})
    assert str(new.config) not in [file.path for file in found.corrections.files]
    texts = [instruction.text for instruction in found.instructions]
    assert f"Puppet manages {new.config} on db1. Edit its template, and apply that:" in texts
    assert "Set replication.replSetName to rs0." in texts
    assert any("slowOpThresholdMs" in each for each in found.kept_deviations)


async def test_the_file_is_not_replaced_if_the_unit_overrides_it(new: NewHost) -> None:
    new.unit = replace(new.unit, argv=(*new.unit.argv, "--replSet", "other"))
    found = await new.compare()
    assert "edit mongod.service or" in repr(found)
    assert "mongod.conf" not in " ".join(list_lines(found))


@pytest.mark.parametrize("name", ["a" * 300, "a\u202eb"])
async def test_no_line_is_shown_cut_or_escaped(new: NewHost, name: str) -> None:
    found = await new.compare(name)
    assert found.instructions[-1].text.startswith("Set replication.replSetName")
    assert "mongod.conf" not in " ".join(list_lines(found))


async def test_the_lines_bind_the_loopback_address_at_which_mongod_looks_for_itself(new: NewHost) -> None:
    peer = Peer(name="db2", settings=flatten_options({}), address="127.0.0.1:27017")
    membership = Membership(set_name="rs0", address="127.0.1.1:27018", peers=(peer,))
    new.run(*list_lines(await comparison.compare_with_members(new.host, new.unit, membership, {})))
    assert "127.0.0.1,127.0.1.1," in new.config.read_text()


async def test_the_placed_files_leave_no_difference(new: NewHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("plugins._shared.host.root_files.make_root_runner", AsyncMock(return_value=new.host))
    monkeypatch.setattr("console.cluster.snapshot.preparation.BACKUP_FOLDER", f"{new.folder}/backups")
    key = new.folder / "keys" / ODD_NAME
    found = await new.compare(ODD_NAME, security={"keyFile": str(key)})
    assert (found.manual_instructions, found.corrections.obstacle) == ((), "")
    for file in found.corrections.files:
        content = KEY if file.source else apply_edits(new.config.read_text(), file.edits)
        await RootFiles(new.host.shell, "db1").place(file, content.encode())
    fresh = await new.compare(ODD_NAME, security={"keyFile": str(key)})
    assert (fresh.differences, fresh.corrections.files) == ((), ())


async def test_a_mongod_of_another_set_is_left_to_a_person(new: NewHost) -> None:
    new.config.write_text(f"{new.config.read_text()}replication:\n  replSetName: other\n")
    assert (await new.compare()).corrections.obstacle == "it is configured for the replica set other"


async def test_a_stopped_mongod_with_data_is_left_to_a_person(new: NewHost) -> None:
    new.run("mkdir data; cd data; touch WiredTiger.wt mongod.lock; head -c 2000000 /dev/zero >collection-7-1.wt")
    assert (await new.compare()).corrections.obstacle.startswith("it has data")
