"""The plugin loader: plugins are found by name in the first folder that has them; a broken one affects no other."""

import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from console.ports.interface import PROTOCOL_BY_PORT
from console.ports.plugins import PORT_NAMES, PluginError, PluginLoader, find_bundled_dir
from tests.memory.installation import INSTALLED_DIR

CLASS = """\
class Kiosk:
    class Settings: ...

    async def look(self): ...
"""
KIOSK = CLASS + "PROVIDES = {'health': Kiosk}\n"


@pytest.fixture(autouse=True)
def _uninstall_memory_plugin(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [path for path in sys.path if path != INSTALLED_DIR])


@pytest.fixture(autouse=True)
def forget() -> Iterator[None]:
    """Remove the plugins that a test has loaded from sys.modules and from the namespace package."""
    before = set(sys.modules)
    package = sys.modules.get("plugins")
    path = None if package is None else package.__path__
    yield
    for name in set(sys.modules) - before:
        if name == "plugins" or name.startswith("plugins."):
            del sys.modules[name]
    if package is not None and path is not None:
        package.__path__ = path


def folder(path: Path, **files: str) -> Path:
    path.mkdir(exist_ok=True)
    for name, text in files.items():
        (path / f"{name}.py").write_text(text)
    return path


def test_a_plugin_is_a_file_or_a_folder(tmp_path: Path) -> None:
    folder(tmp_path, kiosk=KIOSK)
    folder(tmp_path / "stall", __init__=KIOSK.replace("Kiosk", "Stall"))
    plugins = PluginLoader((tmp_path,))
    assert plugins.load("kiosk", "health").__name__ == "Kiosk"
    assert plugins.load("stall", "health").__name__ == "Stall"


def test_a_plugin_folder_imports_its_own_modules(tmp_path: Path) -> None:
    folder(tmp_path / "stall", __init__="from .inner import Kiosk\nPROVIDES = {'health': Kiosk}", inner=CLASS)
    assert PluginLoader((tmp_path,)).load("stall", "health").__name__ == "Kiosk"


def test_a_plugin_can_import_another_by_name_from_any_folder(tmp_path: Path) -> None:
    folder(tmp_path, one_kiosk=KIOSK, other_kiosk="from plugins.one_kiosk import Kiosk\nPROVIDES = {'health': Kiosk}")
    plugins = PluginLoader((tmp_path,))
    assert plugins.load("other_kiosk", "health") is plugins.load("one_kiosk", "health")


def test_threads_never_get_a_half_loaded_plugin(tmp_path: Path) -> None:
    slow = "import time\nNAMED = 'half'\ntime.sleep(0.05)\n" + KIOSK
    plugins = PluginLoader((folder(tmp_path, kiosk=slow),))
    with ThreadPoolExecutor(8) as threads:
        loaded = set(threads.map(lambda _: plugins.load("kiosk", "health"), range(8)))
    assert [one.__name__ for one in loaded] == ["Kiosk"]


def test_a_plugin_is_loaded_once(tmp_path: Path) -> None:
    plugins = PluginLoader((folder(tmp_path, kiosk=KIOSK),))
    assert plugins.load("kiosk", "health") is plugins.load("kiosk", "health")


def test_the_first_folder_with_the_name_wins(tmp_path: Path) -> None:
    own = folder(tmp_path / "own", kiosk=KIOSK.replace("Kiosk", "Own"))
    shipped = folder(tmp_path / "shipped", kiosk=KIOSK, stall=KIOSK)
    plugins = PluginLoader((own, shipped))
    assert plugins.load("kiosk", "health").__name__ == "Own"
    assert plugins.list_names() == ("kiosk", "stall")


def test_names_are_listed_without_importing_anything(tmp_path: Path) -> None:
    folder(tmp_path, broken="raise SystemExit", _inner="", kiosk=KIOSK)
    folder(tmp_path / "stall", __init__="raise SystemExit")
    (tmp_path / "notes.txt").write_text("")
    (tmp_path / "empty").mkdir()
    (tmp_path / ".hidden.py").write_text("")
    assert PluginLoader((tmp_path, tmp_path / "not-there")).list_names() == ("broken", "kiosk", "stall")


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("1 / 0", "ZeroDivisionError: division by zero"),
        ("import no_such_package", "ModuleNotFoundError: No module named 'no_such_package'"),
        ("def", "SyntaxError: "),
        ("\x00", "(SyntaxError|ValueError): source code"),
    ],
)
def test_a_broken_plugin_is_reported_with_its_path_and_affects_no_other(tmp_path: Path, text: str, says: str) -> None:
    plugins = PluginLoader((folder(tmp_path, broken=text, kiosk=KIOSK),))
    for _ in range(2):
        with pytest.raises(PluginError, match=rf"plugin 'broken' failed to load from .*broken\.py: {says}"):
            plugins.load("broken", "health")
    assert plugins.load("kiosk", "health").__name__ == "Kiosk"


def test_a_broken_plugin_loads_after_it_was_fixed(tmp_path: Path) -> None:
    plugins = PluginLoader((folder(tmp_path, kiosk="1 / 0"),))
    with pytest.raises(PluginError):
        plugins.load("kiosk", "health")
    folder(tmp_path, kiosk=f"{KIOSK}# fixed")
    assert plugins.load("kiosk", "health").__name__ == "Kiosk"


def test_an_unknown_name_gives_the_nearest_and_the_list(tmp_path: Path) -> None:
    plugins = PluginLoader((folder(tmp_path, kiosk=KIOSK, till=KIOSK),))
    with pytest.raises(PluginError, match=r"no plugin 'kisok'; did you mean 'kiosk'\? there are: kiosk, till"):
        plugins.load("kisok", "health")


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (KIOSK, "plugin 'kiosk' does not provide balancer; it provides health"),
        ("", "plugin 'kiosk' provides nothing: add PROVIDES = {\"PORT\": CLASS}; ports are: replica_set, balancer, "),
        (
            KIOSK.replace("'health'", "'balancers'"),
            "plugin 'kiosk': PROVIDES has an unknown port 'balancers'; did you mean 'balancer'? ports are: ",
        ),
    ],
)
def test_a_port_that_a_plugin_lacks_is_reported_with_those_it_has(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(PluginError, match=re.escape(says)):
        PluginLoader((folder(tmp_path, kiosk=text),)).load("kiosk", "balancer")


REQUIRED = [
    (port, name)
    for port, protocol in PROTOCOL_BY_PORT.items()
    for name in vars(protocol)
    if not name.startswith("_") and name != "close"
]


@pytest.mark.parametrize(("port", "name"), REQUIRED)
def test_a_plugin_without_a_required_method_is_refused_with_its_name(tmp_path: Path, port: str, name: str) -> None:
    methods = "".join(f"    def {other}(self): ...\n" for its, other in REQUIRED if its == port and other != name)
    text = f"class Kiosk:\n    class Settings: ...\n{methods}PROVIDES = {{'{port}': Kiosk}}\n"
    says = f"plugin 'kiosk': class Kiosk lacks the method `{name}`, required for {port}"
    with pytest.raises(PluginError, match=says):
        PluginLoader((folder(tmp_path, kiosk=text),)).load("kiosk", port)


def test_every_port_has_a_protocol() -> None:
    assert set(PROTOCOL_BY_PORT) == set(PORT_NAMES)


@pytest.mark.parametrize(
    ("provides", "says"),
    [
        ("{'health': Kiosk()}", "PROVIDES must map health to a class, without parentheses behind its name"),
        ("{'health': str}", "class str has no `Settings`, a msgspec.Struct"),
    ],
)
def test_a_class_that_cannot_be_created_is_refused(tmp_path: Path, provides: str, says: str) -> None:
    with pytest.raises(PluginError, match=f"plugin 'kiosk': {re.escape(says)}"):
        PluginLoader((folder(tmp_path, kiosk=f"{CLASS}PROVIDES = {provides}\n"),)).load("kiosk", "health")


def test_every_bundled_plugin_loads_for_a_port_that_it_provides() -> None:
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    assert {"haproxy", "http", "linux", "mongodb", "passwork", "ssh"} <= set(plugins.list_names())
    for name in plugins.list_names():
        provided = [port for port in PORT_NAMES if _provides(plugins, name, port)]
        assert provided, name


@pytest.mark.thorough
def test_a_plugin_that_imports_a_bundled_one_loads_when_installed(tmp_path: Path) -> None:
    """As in an installed wheel: the bundled folder is not in the search path."""
    script = f"""
import sys
from pathlib import Path
from console.ports.plugins import PluginLoader
plugins = PluginLoader((Path({str(find_bundled_dir("plugins"))!r}),))
assert "plugins" not in sys.modules
print(plugins.load("passwork", "health").__module__, plugins.load("http", "health").__module__)
"""
    console = Path(find_bundled_dir("plugins")).parent / "console"
    (tmp_path / "console").symlink_to(console)
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, env={"PYTHONPATH": str(tmp_path)}, capture_output=True, text=True
    )
    assert (done.stdout, done.stderr) == ("plugins.passwork plugins.http\n", "")


def _provides(plugins: PluginLoader, name: str, port: str) -> bool:
    try:
        plugins.load(name, port)
    except PluginError as error:
        if "does not provide" in str(error):
            return False
        raise
    return True


def test_plugin_names_have_dashes_and_file_names_underscores(tmp_path: Path) -> None:
    plugins = PluginLoader((folder(tmp_path, big_kiosk=KIOSK),))
    assert plugins.list_names() == ("big-kiosk",)
    assert plugins.load("big-kiosk", "health") is plugins.load("big_kiosk", "health")
    with pytest.raises(PluginError, match="did you mean 'big-kiosk'"):
        plugins.load("bik-kiosk", "health")


def test_a_name_that_the_file_system_refuses_is_reported(tmp_path: Path) -> None:
    with pytest.raises(PluginError, match=r"no plugin 'x+'"):
        PluginLoader((tmp_path,)).load("x" * 300, "health")


def test_modules_shared_by_plugins_are_not_listed(tmp_path: Path) -> None:
    assert PluginLoader((folder(tmp_path, _shared=KIOSK),)).list_names() == ()
