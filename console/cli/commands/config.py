"""The commands `info` and `config`."""

import platform
from importlib.metadata import version

import click
import msgspec

import console
from console.change.journal import JOURNAL_FILE
from console.change.model.action import Action
from console.change.planning.registry import ACTIONS
from console.cli.commands.adopt import adopt
from console.cli.commands.roles import roles
from console.cli.commands.status import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_LINES_OPTION, JSON_OPTION, get_settings, with_common_options
from console.cli.output.connections import print_connection_test
from console.ports.config.addresses import find_address_errors
from console.ports.config.clusterfile import ClusterFileError, ClusterTable
from console.ports.config.locations import get_system_config_dir
from console.ports.instances import PluginInstances
from console.ports.plugins import find_bundled_dir
from console.recording.notifications import make_receiver

REPORTED_LIBRARIES = ("textual", "pymongo", "httpx", "asyncssh", "msgspec")


@click.command()
@JSON_OPTION
@with_common_options
def info(as_json: bool) -> None:
    """Show versions and paths."""
    current = get_settings()
    document = {
        "watchkeeper": console.__version__,
        "python": platform.python_version(),
        "libraries": {name: version(name) for name in REPORTED_LIBRARIES},
        "config_dir": str(current.config_dir),
        "site_dir": str(get_system_config_dir()),
        "clusters": {name: str(path) for name, path in current.find_clusters().items()},
        "state_dir": str(current.state_dir),
        "journal": str(current.state_dir / JOURNAL_FILE),
        "plugins": [str(folder) for folder in current.plugins.folders],
        "themes": [str(find_bundled_dir("themes")), str(current.config_dir / "themes")],
        "actions": [_describe_action(action) for action in ACTIONS],
    }
    if as_json:
        echo_json(document)
        return
    for name, value in document.items():
        echo(f"{name}: {value}")


@click.group()
def config() -> None:
    """Check and test the cluster file, and print the permissions that it needs."""


config.add_command(adopt)
config.add_command(roles)


@config.command()
@with_common_options
def check() -> None:
    """Check the cluster file for mistakes, without connecting to anything."""
    file = get_settings().read_cluster_file()
    if errors := list(find_address_errors(file.table)):
        raise ClusterFileError("\n".join(f"{file.path}: {error}" for error in errors))
    PluginInstances.from_file(file)
    make_receiver(file, with_token=False)  # only the recorder may be able to read it
    echo(f"{file.path}: valid", err=True)


@config.command()
@JSON_LINES_OPTION
@with_common_options
def test(as_json: bool) -> None:
    """Test every connection in the cluster file.

    Failed tests are shown with a fix. Exit code 3 if a test fails.
    """
    if run_blocking(print_connection_test(get_settings().find_cluster_path(), as_json=as_json)):
        raise click.exceptions.Exit(3)


@config.command()
def schema() -> None:
    """Print the JSON schema of the cluster file, for editors.

    It does not cover the settings of plugins.
    """
    echo_json(msgspec.json.schema(ClusterTable))


def _describe_action(action: Action) -> dict[str, object]:
    return {"name": action.name, "does": action.description, "parameters": [p.name for p in action.parameters]}
