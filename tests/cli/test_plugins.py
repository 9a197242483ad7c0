"""`plugins` and `plugins test`: a user's file, an installed package, a broken plugin, and a plugin that fails tests."""

import json
import sys
from pathlib import Path

import pytest

from console.ports.plugins import PluginError, PluginLoader, find_bundled_dir
from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file

BROKEN_SERVICE = '''
import msgspec
from console.cluster.snapshot import ServiceState
from console.cluster.views import ServiceView

class Service:
    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """Reports nothing."""

    def __init__(self, settings, context):
        self.node = context.name

    async def look(self):
        return ServiceView(node=self.node, state=ServiceState.RUNNING)

    async def turn(self, verb):
        raise NotImplementedError("some day")

    def command(self, verb):
        return f"pretend to {verb}"

PROVIDES = {"service": Service}
'''


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The directory of the user's plugins."""
    made = tmp_path / ".config" / "watchkeeper" / "plugins"
    made.mkdir(parents=True)
    return made


def trial(tmp_path: Path, plugin: str) -> str:
    """A cluster in memory, with a user's plugin for the service of app9."""
    path = tmp_path / "trial.toml"
    node = f'\n[[nodes]]\nname = "app9"\naddress = "app9"\nservice = {{ plugin = "{plugin}" }}\n'
    path.write_text(cluster_file("trial") + node)
    return str(path)


@pytest.fixture
def cluster(tmp_path: Path) -> str:
    return trial(tmp_path, "liar")


def test_third_party_plugins_are_listed_with_their_path_and_broken_ones_with_the_reason(
    tmp_path: Path, folder: Path
) -> None:
    (folder / "liar.py").write_text(BROKEN_SERVICE)
    (folder / "torn.py").write_text("import no_such_module")
    told = json.loads(watchkeeper(tmp_path, "plugins", "--json")[1])
    assert told["liar"] == {"provides": {"service": []}, "from": str(folder / "liar.py"), "problem": ""}
    assert told["torn"]["provides"] == {}
    assert "No module named 'no_such_module'" in told["torn"]["problem"]
    _, words, _ = watchkeeper(tmp_path, "plugins")
    assert [line for line in words.splitlines() if line.startswith("torn") and "FAILED" in line]


def test_a_plugin_without_a_required_method_is_refused_before_any_change(tmp_path: Path, folder: Path) -> None:
    (folder / "unfinished.py").write_text(BROKEN_SERVICE.replace("async def turn", "async def turned"))
    cluster = trial(tmp_path, "unfinished")
    says = "plugin 'unfinished': class Service lacks the method `turn`, required for service"
    assert json.loads(watchkeeper(tmp_path, "plugins", "--json")[1])["unfinished"]["problem"] == says
    for words in (
        ("config", "check"),
        ("plugins", "test", "unfinished"),
        ("run", "restart", "app9", "--yes", "--reason", "x"),
    ):
        code, _, err = watchkeeper(tmp_path, *words, "--cluster", cluster)
        assert code == 2
        assert says in err


def test_a_look_with_a_wrong_result_is_reported_with_the_plugin(tmp_path: Path, folder: Path) -> None:
    (folder / "untyped.py").write_text(BROKEN_SERVICE.replace("return ServiceView(", "return dict("))
    cluster = trial(tmp_path, "untyped")
    says = "plugin 'untyped': `look` returned dict, expected ServiceView"
    code, out, _ = watchkeeper(tmp_path, "plugins", "test", "untyped", "--cluster", cluster)
    assert (code, says in out) == (4, True)
    code, out, _ = watchkeeper(tmp_path, "run", "restart", "app9", "--yes", "--reason", "x", "--cluster", cluster)
    assert (code, says in out) == (3, True)


def test_a_plugin_without_a_declared_behaviour_fails_the_test(tmp_path: Path, folder: Path, cluster: str) -> None:
    (folder / "liar.py").write_text(BROKEN_SERVICE)
    looked, words, _ = watchkeeper(tmp_path, "plugins", "test", "liar", "--cluster", cluster)
    assert looked == 0
    assert "  not tested  2 that change something; `--change app9` runs them" in words
    tried, words, _ = watchkeeper(tmp_path, "plugins", "test", "liar", "--cluster", cluster, "--change", "app9")
    assert tried == 4
    assert (
        "  BROKEN      a stopped service is reported as stopped and can be started again: could not be restored: "
        in words
    )
    _, told, _ = watchkeeper(tmp_path, "journal", "show", "--json")
    assert '"plugin.tried"' in told, "the test is recorded in the journal first"


def test_only_the_named_nodes_are_changed(tmp_path: Path) -> None:
    path = tmp_path / "memory.toml"
    path.write_text(cluster_file("named"))
    words = ("plugins", "test", "memory", "--cluster", str(path), "--change", "lb1", "--json")
    lines = [json.loads(line) for line in watchkeeper(tmp_path, *words)[1].splitlines()]
    verdicts = {
        name: {line["why"] or line["verdict"] for line in lines if (line["port"], line["name"]) == ("balancer", name)}
        for name in ("lb1", "lb2")
    }
    assert verdicts == {
        "lb1": {"holds", "app/app1 has no session; keep one open during the test"},
        "lb2": {"holds", "the test makes changes"},
    }
    assert {line["verdict"] for line in lines if line["port"] == "balancer"} == {"holds", "not tried"}


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("haproxy",), "does not use a plugin 'haproxy'; it uses: liar, memory"),
        (("liar", "--change", "app1"), "plugin 'liar' has nothing of that name; it has: app9"),
    ],
)
def test_an_unknown_name_is_reported_with_the_known_ones(
    tmp_path: Path, folder: Path, cluster: str, words: tuple[str, ...], says: str
) -> None:
    (folder / "liar.py").write_text(BROKEN_SERVICE)
    code, _, err = watchkeeper(tmp_path, "plugins", "test", *words, "--cluster", cluster)
    assert code == 2
    assert says in err


def test_plugins_are_not_tested_on_a_production_cluster(tmp_path: Path, folder: Path, cluster: str) -> None:
    (folder / "liar.py").write_text(BROKEN_SERVICE)
    path = Path(cluster)
    path.write_text(
        'environment = "production"\n'
        + "\n".join(line for line in path.read_text().splitlines() if not line.startswith("environment"))
    )
    code, _, err = watchkeeper(tmp_path, "plugins", "test", "liar", "--cluster", cluster, "--change", "app9")
    assert code == 2
    assert "because its environment is production" in err


def test_an_installed_package_provides_plugins_by_entry_points(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "brought.py").write_text(BROKEN_SERVICE)
    (tmp_path / "torn_one.py").write_text("raise RuntimeError('oops')")
    about = tmp_path / "brought-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: brought\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text(
        "[watchkeeper.plugins]\nrunit = brought\ntorn = torn_one\nhttp = torn_one\n"
    )
    monkeypatch.syspath_prepend(str(tmp_path))
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    assert {"runit", "torn"} <= set(plugins.list_names())
    assert plugins.load("runit", "service").__name__ == "Service"
    assert plugins.describe_origin("runit") == "package brought"
    with pytest.raises(PluginError, match="plugin 'torn' failed to load from package brought: RuntimeError: oops"):
        plugins.load("torn", "service")
    assert plugins.describe_origin("http") == "bundled", "a package does not silently replace one"
    sys.modules.pop("brought", None)
