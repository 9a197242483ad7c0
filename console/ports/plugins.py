"""Loads plugins by name; a broken one is reported and does not affect the others.

A plugin is a file `NAME.py` or a folder `NAME/` in the bundled `plugins/`, or in the user's plugin directory, where an
underscore stands for a dash of the name; or a module that an installed package names under the entry point group
`watchkeeper.plugins`. It defines `PROVIDES`, a mapping of port name to class:

    PROVIDES = {"balancer": HAProxy}

The class has `Settings`, a `msgspec.Struct` with `forbid_unknown_fields=True` that its table in the cluster file is
decoded into, and is made with `(settings, context)`. It gets no more than that.
"""

import importlib.util
import sys
import threading
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any
lazy from importlib.metadata import EntryPoint, EntryPoints, entry_points

from console.base.secrets import describe_error
from console.base.system.files import describe_world_writable_risk, is_missing
from console.base.values.immutable import Immutable
from console.base.values.text import format_name_suggestion, inflect
from console.cluster.layout import NodeLine
lazy from console.ports.interface import list_missing_methods
lazy from console.ports.protocols import Tunnel

if TYPE_CHECKING:  # a dataclass loads the types of its fields, even if their import is lazy
    from console.ports.protocols import Shells
    from console.ports.sudo_passwords import SudoPasswords

PORT_NAMES = (
    "replica_set",
    "balancer",
    "health",
    "shell",
    "facts",
    "service",
    "size",
    "disk",
    "journal",
    "probe",
    "failover",
)
"""Every port that a plugin may provide."""
INIT_PORT_NAMES = ("config", "address", "inventory", "survey", "application")
"""Readers of existing configurations and installations, which only bundled plugins provide."""
ENTRY_POINT_GROUP = "watchkeeper.plugins"


class PluginError(Exception):
    """A plugin is unknown, broken, or does not provide the port; the message is a sentence with the fix."""


class PortNotProvided(PluginError):
    """A plugin works, but does not provide the port."""


@dataclass(frozen=True, slots=True)  # not Immutable, which would need the type of the shells at run time
class Context:
    """Everything that a plugin gets beside its settings."""

    name: str
    """The name of its load balancer, replica set or node: `lb1`, `rs0`."""
    shells: "Shells | None" = None  # noqa: UP037
    """The hosts, where the cluster file has a `[shell]` table."""
    nodes: Mapping[str, str] = field(default_factory=dict)
    """Addresses of the cluster's nodes by name."""
    lines: tuple[NodeLine, ...] = ()
    """The same nodes with their ports and roles, and which are spare."""
    hosts: Mapping[str, str] = field(default_factory=dict)
    """The shell name of each node that has a shell."""
    sudo_passwords: "SudoPasswords | None" = None  # noqa: UP037
    """The passwords that the operator was asked for; only for the plugin of `[shell]`."""
    virtual_addresses: tuple[str, ...] = ()
    """The virtual addresses of the load balancers; only for the plugin of `[shell]`."""
    site_names: tuple[str, ...] = ()
    """The host names that the probes ask for."""

    @property
    def tunnel(self) -> Tunnel | None:
        """What all TCP connections must go through; None: they are direct."""
        return getattr(self.shells, "tunnel", None)


def find_bundled_dir(kind: str) -> Path:
    """The folder of bundled `plugins`, `themes` or `docs`: inside an installed wheel, or in the checkout."""
    package = Path(__file__).resolve().parent.parent
    installed = package / "bundled" / kind
    return installed if installed.is_dir() else package.parent / kind


IMPORT_LOCK = threading.RLock()
"""Held while a plugin is imported.

Clusters are opened in several threads, and none may get a module that another has only half loaded.
"""


class PluginLoader(Immutable):
    """Finds and loads plugins. Of its folders, the first one that has the name is used."""

    folders: tuple[Path, ...]

    def list_names(self) -> tuple[str, ...]:
        """The names of all plugins, without importing them."""
        stems = {
            entry.stem.replace("_", "-")
            for folder in self.folders
            if not is_missing(folder) and not folder.is_file()
            for entry in folder.iterdir()
            if (entry.suffix == ".py" or (entry / "__init__.py").is_file()) and not entry.name.startswith(("_", "."))
        }
        return tuple(sorted(stems | set(_list_entry_points().names)))

    def describe_origin(self, name: str) -> str:
        """Where a plugin comes from: `bundled`, its file, or the package that brings it."""
        try:
            path = self._find_path(name)
        except PluginError:
            entry = next(iter(_list_entry_points().select(name=name)), None)
            return f"package {entry.dist.name}" if entry and entry.dist else ""
        return "bundled" if path.is_relative_to(find_bundled_dir("plugins")) else str(path)

    def load(self, name: str, port: str) -> type[Any]:
        """The class that plugin `name` provides for `port`. Raises PluginError."""
        with IMPORT_LOCK:
            module = self._import(name)
        provides: Mapping[str, type[Any]] = getattr(module, "PROVIDES", {})
        if port in provides:
            _check_provider(name, port, provides[port])
            return provides[port]
        ports = f"ports are: {', '.join(PORT_NAMES)}"
        if unknown := next((key for key in provides if key not in (*PORT_NAMES, *INIT_PORT_NAMES)), None):
            suggestion = format_name_suggestion(unknown, PORT_NAMES)
            raise PluginError(f"plugin '{name}': PROVIDES has an unknown port '{unknown}'; {suggestion}{ports}")
        if not provides:
            raise PluginError(f"plugin '{name}' provides nothing: add PROVIDES = {{\"PORT\": CLASS}}; {ports}")
        raise PortNotProvided(f"plugin '{name}' does not provide {port}; it provides {', '.join(sorted(provides))}")

    def _import(self, name: str) -> ModuleType:
        qualified = f"plugins.{_to_module_name(name)}"
        if qualified in sys.modules:
            return sys.modules[qualified]
        try:
            path = self._find_path(name)
            insecure = not path.is_relative_to(find_bundled_dir("plugins")) and describe_world_writable_risk(path)
        except PluginError:
            if entry := next(iter(_list_entry_points().select(name=name)), None):
                return _import_installed(entry)
            raise
        except OSError as error:
            fix = f"check the permissions of {error.filename} and of the folders above it"
            raise PluginError(f"cannot look for plugin '{name}': {error.strerror}; {fix}") from error
        if insecure:
            raise PluginError(f"plugin '{name}' at {path} runs with your rights, but {insecure}")
        self._join_namespace()
        spec = importlib.util.spec_from_file_location(qualified, path)
        if spec is None or spec.loader is None:
            raise PluginError(f"plugin '{name}' at {path} is not a Python file")
        module = importlib.util.module_from_spec(spec)
        sys.modules[qualified] = module
        try:
            spec.loader.exec_module(module)
        except Exception as error:
            del sys.modules[qualified]
            raise PluginError(f"plugin '{name}' failed to load from {path}: {describe_error(error)}") from error
        setattr(sys.modules["plugins"], _to_module_name(name), module)  # as `import` does
        return module

    def _join_namespace(self) -> None:
        """Let one plugin import another as `plugins.NAME`, from the same folders in the same order."""
        package = sys.modules.setdefault("plugins", ModuleType("plugins"))
        existing = getattr(package, "__path__", ())
        package.__path__ = list(dict.fromkeys([*map(str, self.folders), *existing]))

    def _find_path(self, name: str) -> Path:
        for folder in self.folders:
            for path in (folder / f"{_to_module_name(name)}.py", folder / _to_module_name(name) / "__init__.py"):
                if not is_missing(path):
                    return path
        names = self.list_names()
        raise PluginError(f"no plugin '{name}'; {format_name_suggestion(name, names)}there are: {', '.join(names)}")


def _check_provider(name: str, port: str, provider: type[Any]) -> None:
    """Raise PluginError if the class lacks something that its port requires."""
    if port not in PORT_NAMES:
        return
    if not isinstance(provider, type):
        raise PluginError(f"plugin '{name}': PROVIDES must map {port} to a class, without parentheses behind its name")
    if not hasattr(provider, "Settings"):
        raise PluginError(f"plugin '{name}': class {provider.__name__} has no `Settings`, a msgspec.Struct")
    if methods := list_missing_methods(provider, port):
        names = ", ".join(f"`{method}`" for method in methods)
        noun = inflect(len(methods), "method", "methods")
        raise PluginError(f"plugin '{name}': class {provider.__name__} lacks the {noun} {names}, required for {port}")


def _list_entry_points() -> EntryPoints:
    return entry_points(group=ENTRY_POINT_GROUP)


def _import_installed(entry: EntryPoint) -> ModuleType:
    try:
        module = entry.load()
    except Exception as error:
        origin = f"package {entry.dist.name}" if entry.dist else entry.value
        raise PluginError(f"plugin '{entry.name}' failed to load from {origin}: {describe_error(error)}") from error
    if not isinstance(module, ModuleType):
        raise PluginError(f"plugin '{entry.name}': its entry point {entry.value} is not a module")
    return module


def _to_module_name(name: str) -> str:
    return name.replace("-", "_")
