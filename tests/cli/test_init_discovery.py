"""The questions of `init` after a discovery, and the file that it writes."""

import tomllib
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click
import pytest

from console.api import Inventory, NodeLine, WrittenServer, WrittenSet
from console.cli.setup.hosts import HostInventoryReader
from console.config.init_template import InitTemplate
from tests.cli.conftest import watchkeeper
from tests.plugins.shared.scripted_shell import ScriptedShell

SERVICE = {"plugin": "systemd", "unit": "nginx.service"}
CLUSTER_FILE = ".config/watchkeeper/clusters/shop.toml"
HAPROXY = """backend app
    option httpchk
    http-check send meth POST uri /api/v1/app/health-check body '{"token": "s3cret-token"}'
""" + "".join(f"    server app{n} 10.0.0.{n}:80 check\n" for n in (1, 2, 3))


@pytest.fixture
def arguments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    async def discover(template: InitTemplate, *, asks: bool) -> InitTemplate:
        found, unread = Inventory(settings={"service": SERVICE}, services=("nginx.service",)), Inventory()
        return replace(template, inventories={"app1": found, "app2": found, "app3": unread, "db1": unread})

    members = (WrittenServer(name="db1", address="db1", port=27017),)
    replica_set = WrittenSet(uri="mongodb://db1/", username="", members=members)
    monkeypatch.setattr("console.cli.commands.init.discover_cluster", discover)
    monkeypatch.setattr("console.cli.commands.init._parse_uri", lambda _: replica_set)
    monkeypatch.setattr("console.cli.commands.init.sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    sources = [f"--haproxy={tmp_path}/haproxy.cfg", "--mongodb=x", "--probe=http://shop/", "--write-probe"]
    return ["init", "--name=shop", "--environment=test", "--discover", *sources]


def test_the_answers_give_a_valid_file_without_secrets(tmp_path: Path, arguments: list[str]) -> None:
    answers = "y\n\ns3cret-1\n\ns3cret-2\nrack-b\nrack-c\nn\n"
    code, out, err = watchkeeper(tmp_path, *arguments, "--domain=app1,app2=rack-a", typed=answers)
    text = (tmp_path / CLUSTER_FILE).read_text()
    table = tomllib.loads(text)
    assert (code, watchkeeper(tmp_path, "config", "check")[0]) == (0, 0)
    assert "s3cret" not in text + out + err
    assert "adapt `health`" not in err
    assert table["health"]["plugin"] == "passwork"
    assert table["roles"]["app"] == {"port": 80, "service": SERVICE}
    assert [node.get("service") for node in table["nodes"]] == [None, None, {}, None]
    assert [node["domain"] for node in table["nodes"]] == ["rack-a", "rack-a", "rack-b", "rack-c"]
    assert (
        tmp_path / table["replica_set"]["operator"]["password"]["file"].removeprefix("~/")
    ).read_text() == "s3cret-2"


@pytest.mark.parametrize(
    ("option", "answer", "message"),
    [
        ("--force", "n\n", "Nothing was written"),
        ("--domain=ap1=a", "y\n", "did you mean 'app1'"),
        ("--domain=app1", "y\n", "expected NODE=DOMAIN"),
        ("--monitor-user=ann=s3cret", "", "expected NAME=FILE"),
    ],
)
def test_nothing_is_written(tmp_path: Path, arguments: list[str], option: str, answer: str, message: str) -> None:
    code, _, err = watchkeeper(tmp_path, *arguments, option, typed=answer)
    assert (code, (tmp_path / ".config").exists()) == (2, False)
    assert message in err
    assert "s3cret" not in err


@pytest.mark.parametrize(("address_there", "shell_name"), [("10.0.0.1", "10.0.0.1"), ("10.9.9.9", "")])
async def test_an_ssh_alias_of_another_machine_is_not_used(address_there: str, shell_name: str) -> None:
    hosts = {"app1": "10.9.9.9", "10.0.0.1": address_there}
    shells: Any = SimpleNamespace(on=lambda name: ScriptedShell({"ip -o": f"2: eth0    inet {hosts[name]}/24"}))
    with click.Context(click.Command("init")):
        survey = HostInventoryReader(shells, {}, {})
    found = await survey.read([NodeLine(name="app1", address="10.0.0.1", roles=("app",))], asks=False)
    assert found["app1"].settings == {"ssh": shell_name}
