"""The commands `info` and `config`."""

import platform
from importlib.metadata import version

import click
import msgspec

import console
from console.change.journal import FILE
from console.change.model.action import Action
from console.change.planning.registry import ACTIONS
from console.cli.commands.roles import roles
from console.cli.commands.status import waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, JSON_LINES, settings, shared
from console.cli.output.connections import tested
from console.ports.config.addresses import mistakes
from console.ports.config.clusterfile import ClusterFileError, ClusterTable
from console.ports.instances import PluginInstances
from console.ports.plugins import bundled

LIBRARIES = ("textual", "pymongo", "httpx", "asyncssh", "msgspec")


@click.command()
@JSON_DOCUMENT
@shared
def info(as_json: bool) -> None:
    """Show versions and paths."""
    now = settings()
    document = {
        "watchkeeper": console.__version__,
        "python": platform.python_version(),
        "libraries": {name: version(name) for name in LIBRARIES},
        "config_dir": str(now.config_dir),
        "clusters": {name: str(path) for name, path in now.clusters().items()},
        "state_dir": str(now.state_dir),
        "journal": str(now.state_dir / FILE),
        "plugins": [str(folder) for folder in now.plugins.folders],
        "themes": [str(bundled("themes")), str(now.config_dir / "themes")],
        "actions": [_action(action) for action in ACTIONS],
    }
    if as_json:
        echo_json(document)
        return
    for name, value in document.items():
        echo(f"{name}: {value}")


@click.group()
def config() -> None:
    """Check and test the cluster file, and print the permissions that it needs."""


config.add_command(roles)


@config.command()
@shared
def check() -> None:
    """Check the cluster file for mistakes, without connecting to anything."""
    file = settings().file()
    if found := list(mistakes(file.table)):
        raise ClusterFileError("\n".join(f"{file.path}: {mistake}" for mistake in found))
    PluginInstances.of(file)
    echo(f"{file.path}: valid", err=True)


@config.command()
@JSON_LINES
@shared
def test(as_json: bool) -> None:
    """Test every connection in the cluster file.

    Failed tests are shown with a fix. Exit code 3 if a test fails.
    """
    if waited(tested(settings().path(), as_json=as_json)):
        raise click.exceptions.Exit(3)


@config.command()
def schema() -> None:
    """Print the JSON schema of the cluster file, for editors.

    It does not cover the settings of plugins.
    """
    echo_json(msgspec.json.schema(ClusterTable))


def _action(action: Action) -> dict[str, object]:
    return {"name": action.name, "does": action.does, "parameters": [p.name for p in action.parameters]}
