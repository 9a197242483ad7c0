"""Port and paths of a mongod are those that mongod itself reads, or the cause is given."""

import subprocess
from pathlib import Path
from typing import cast

import pytest
import yaml

from console import api
from console.lab.programs import find_mongod
from plugins._shared.host.services import Service
from plugins._shared.mongod_options import add_defaults, parse_arguments, parse_config
from plugins._shared.mongod_service import find_mongod_service
from tests.plugins.shared.scripted_shell import ScriptedShell

EXPECTED = {"--dbpath": "/var/lib/mongo", "--port": "27018"}
ACCEPTED_TEXTS = {
    "second block": "storage:\n  dbPath: /var/lib/mongo\nnet:\n  port: 27018\nstorage:\n  engine: wiredTiger\n",
    "tabs": "storage:\t\n\t# data\n  dbPath:\t/var/lib/mongo\t# SSD\nnet:\n  port: 27018\t\r\n",
    "block and dotted key": "storage:\n  engine: wiredTiger\nstorage.dbPath: /var/lib/mongo\nnet.port: '27018'\n",
    "old format": "# old: yes\ndbpath = /var/lib/mongo#SSD\n\nport=27018\nreplSet=rs0\nnoauth=true\n",
    "alias": "net: {unixDomainSocket: {pathPrefix: &d /var/lib/mongo}, port: 27018}\nstorage: {dbPath: *d}\n",
    "second document": "\ufeffstorage.dbPath: /var/lib/mongo\nnet.port: 27018 # \x01\n---\nnet.port: 1\n",
}


@pytest.mark.parametrize("text", ACCEPTED_TEXTS.values(), ids=ACCEPTED_TEXTS)
def test_every_layout_of_mongod_is_read(text: str) -> None:
    assert parse_config(text) == EXPECTED


@pytest.mark.live
@pytest.mark.parametrize("text", ACCEPTED_TEXTS.values(), ids=ACCEPTED_TEXTS)
def test_mongod_reads_the_same(text: str, tmp_path: Path) -> None:
    (path := tmp_path / "mongod.conf").write_text(text)
    printed = subprocess.run([find_mongod(), "-f", path, "--outputConfig"], capture_output=True, check=True, text=True)
    config = yaml.safe_load(printed.stdout)
    assert {"--dbpath": config["storage"]["dbPath"], "--port": str(config["net"]["port"])} == parse_config(text)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("[", "line 1: invalid YAML"),
        ("- a", "line 1: expected a setting"),
        ("systemLog: 1", "line 1: systemLog is not a block"),
        ("storage:\n  dbPath:/d\n", "line 2: storage is not a block"),
        ("storage:\n\tdbPath: /d\n", "line 2: invalid YAML: a tab"),
        ("storage:\n  dbPath:\n", "line 2: storage.dbPath needs a single value"),
        ("storage:\n  dbPath: /a\nstorage.dbPath: /b", "line 3: storage.dbPath is already set in line 2"),
        ("systemLog: {path: {__exec: x}}", "line 1: systemLog.path comes from a command"),
        ("net:\n  port: 027017", "line 2: net.port is not a decimal number"),
        ("dbpath=/d\nport=027017", "line 2: port is not a decimal number"),
        ("port=+27018", "line 1: port is not a decimal number"),
        ("a: &a {b: *a}", "line 1: an alias contains itself"),
        ("a: {{ b }}", "line 1: expected the name of a setting"),
        ("dbpath=/d\nfork\n", "line 2: expected name=value"),
        ('\na: "\\U99999999"', "line 2: invalid YAML"),
        ("[" * 5000, "nested too deeply"),
    ],
    ids=range(16),
)
def test_what_is_not_read_has_line_and_cause(text: str, cause: str) -> None:
    with pytest.raises(api.Refused, match=cause):
        parse_config(text)


@pytest.mark.parametrize("command", ["-f /a=b --fork", "-f/a=b", "-fork --config=/a=b", "-config /a=b"])
def test_every_form_of_an_argument_is_read(command: str) -> None:
    assert parse_arguments(command.split()) == {"--config": "/a=b"}


def test_the_default_port_depends_on_the_role() -> None:
    found = [parse_config(""), parse_config("shardsvr=true"), parse_config("sharding.clusterRole: configsvr")]
    assert [add_defaults(options)["--port"] for options in found] == ["27017", "27018", "27019"]


@pytest.mark.parametrize("value", ["True", "yes", "on", "1", ""])
def test_every_value_that_enables_a_role_in_the_old_format_is_read(value: str) -> None:
    assert parse_config(f"shardsvr={value}") == {"role": "shardsvr"}


@pytest.mark.parametrize(
    ("files", "note"),
    [
        ({}, "this user cannot read /m.conf; check `data_path`"),
        ({"/m.conf": "storage:\n\tdbPath: /d"}, "/m.conf: line 2: invalid YAML"),
        ({"/m.conf": "storage.dbPath: data"}, "mongod's path data is relative; set `data_path`"),
    ],
)
async def test_discovery_gives_a_note_instead_of_a_default(files: dict[str, str], note: str) -> None:
    unit = Service(plugin="systemd", name="mongod.service", program="mongod", arguments=("-f", "/m.conf"))
    services, paths, [found] = await find_mongod_service(cast(api.Shell, ScriptedShell(files)), [unit], 27017)
    assert (services, paths) == ([unit], {})
    assert found.startswith(note)


@pytest.mark.parametrize("path", ["/dev/stdout", "/proc/1/fd/1"])
async def test_a_stream_is_no_log_file(path: str) -> None:
    unit = Service(plugin="systemd", name="mongod.service", program="mongod", arguments=("--logpath", path))
    assert await find_mongod_service(cast(api.Shell, ScriptedShell({})), [unit], 27017) == ([unit], {}, [])


async def test_the_default_data_path_is_not_assumed_silently() -> None:
    unit = Service(plugin="systemd", name="mongod.service", program="mongod", arguments=("-f", "/m.conf"))
    shell = cast(api.Shell, ScriptedShell({"/m.conf": "storage:\n  dbpath: /misspelled"}))
    _, paths, [note] = await find_mongod_service(shell, [unit], 27017)
    assert paths == {"data_path": "/data/db"}
    assert note.startswith("/m.conf has no storage.dbPath, so /data/db is assumed")
