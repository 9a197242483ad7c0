"""The commands `info` and `config`."""

import platform
import sys
from contextlib import suppress
from copy import copy
from importlib.metadata import version

import click
import msgspec

import console
from console.base.secrets import Secret
from console.base.values.address import split
from console.base.values.masking import SECRET_MASK
from console.base.values.text import clean, join_names
from console.change.journal import JOURNAL_FILE
from console.change.planning.registry import ACTIONS
from console.change.values.action import Action
from console.cli.commands.config_update import add_balancer, update
from console.cli.commands.roles import roles
from console.cli.commands.status import read_snapshot
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import CommandGroup
from console.cli.common.password_prompt import prepare_passwords
from console.cli.common.settings import JSON_LINES_OPTION, JSON_OPTION, UsageError, get_settings, with_common_options
from console.cli.output.connections import print_connection_test
from console.config.addresses import find_address_errors
from console.config.clusterfile import ClusterFileError, ClusterTable
from console.config.editing import save_node
from console.config.locations import get_system_config_dir
from console.ports.plugins import find_bundled_dir
from console.watch.connections.missing_secrets import find_missing_secrets
from console.watch.inspection.new_node import draft_node_table
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.recording.notifications import make_receiver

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
        echo(f"{name}: {_format_value(value) if sys.stdout.isatty() else value}")


def _format_value(value: object) -> str:
    """Return a value as text for people: lists and tables in words, and of an action only its name."""
    if isinstance(value, dict):
        return ", ".join(f"{key} {item}" for key, item in value.items()) or "none"
    if isinstance(value, list):
        return ", ".join(item["name"] if isinstance(item, dict) else item for item in value)
    return str(value)


@click.group(cls=CommandGroup)
def config() -> None:
    """Check and test the cluster file, and print the permissions that it needs."""


config.add_command(roles)
config.add_command(update)
config.add_command(add_balancer)


@config.command()
@with_common_options
def check() -> None:
    """Check the cluster file for mistakes, without connecting to anything."""
    file = get_settings().read_cluster_file()
    if errors := list(find_address_errors(file.table)):
        raise ClusterFileError("\n".join(f"{file.path}: {error}" for error in errors))
    file = copy(file)  # the plain prompt shares it
    file.typed_secrets = file.typed_secrets | {question: Secret(SECRET_MASK) for question in file.unanswered_questions}
    PluginInstances.from_file(file)
    make_receiver(file, with_token=False)  # only the recorder may be able to read it
    echo(f"{file.path}: valid", err=True)


@config.command()
@JSON_LINES_OPTION
@with_common_options
def test(as_json: bool) -> None:
    """Test every connection in the cluster file.

    Failed tests are shown with a fix. At a terminal, it first asks for missing secrets, and stores them where the
    cluster file expects them. Exit code 3 if a test fails.
    """
    if not as_json and all(stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr)):
        _ask_for_missing_secrets()
    with suppress(ClusterFileError):  # the test reports it
        prepare_passwords(get_settings().read_cluster_file())
    if run_blocking(print_connection_test(get_settings().find_cluster_path(), as_json=as_json)):
        raise click.exceptions.Exit(3)


def _ask_for_missing_secrets() -> None:
    try:
        file = get_settings().read_cluster_file()
    except ClusterFileError:  # the test reports it
        return
    for secret, keys in find_missing_secrets(file).items():
        place = clean(secret.place)
        echo(f"The secret for {clean(join_names(keys))} is missing. It will be stored in {place}.", err=True)
        value = click.prompt("Secret (Enter skips it)", default="", show_default=False, hide_input=True, err=True)
        if value.strip():
            secret.store(value)
            echo("Stored. If it is wrong, delete it and run this command again.", err=True)


@config.command()
def schema() -> None:
    """Print the JSON schema of the cluster file, for editors.

    It does not cover the settings of plugins.
    """
    echo_json(msgspec.json.schema(ClusterTable))


def _describe_action(action: Action) -> dict[str, object]:
    return {"name": action.name, "does": action.description, "parameters": [p.name for p in action.parameters]}


@config.command()
@click.argument("member", metavar="[NAME=]MEMBER")
@click.option("--domain", default="", metavar="NAME", help="Its failure domain: rack or data centre.")
@click.option("--yes", is_flag=True, help="Change the cluster file without asking.")
@with_common_options
def adopt(member: str, domain: str, yes: bool) -> None:
    """Add a member of the replica set to the cluster file.

    Prints the new lines. Exit code 3 if the file was not changed.
    """
    settings = get_settings()
    file = settings.read_cluster_file()
    unlisted = [row.address for row in run_blocking(read_snapshot(file)).replica_set.members if row.is_unlisted]
    name, equals, host = member.rpartition("=")
    matches = [address for address in unlisted if host in (address, split(address)[0])]
    if len(matches) != 1:
        raise UsageError(f"Cannot adopt '{host}'; members missing in the cluster file: {', '.join(unlisted) or 'none'}")
    node = draft_node_table(file, "member", f"{name}{equals}{matches[0]}", domain)
    echo(node.toml_text.rstrip())
    if problem := "this session is read-only" if settings.read_only else node.unwritable_file_reason:
        echo(f"{node.cluster_file_path} was not changed, because {problem}: add these lines to it", err=True)
        raise click.exceptions.Exit(3)
    if not yes and not (sys.stdin.isatty() and click.confirm(f"Add these lines to {node.cluster_file_path}", err=True)):
        echo(f"{node.cluster_file_path} was not changed; --yes adds these lines", err=True)
        raise click.exceptions.Exit(3)
    save_node(node)
    echo(f"{node.name} was added to {node.cluster_file_path}", err=True)
    if settings.session:
        run_blocking(settings.session.reloader.reload())
