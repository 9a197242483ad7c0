"""The top-level command; each subcommand is in a file of its own, and without one the console opens."""

import os
import shlex
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any

import click

import console
from console.base.values.text import format_name_suggestion
from console.cli.command_list import COMMANDS, COMMANDS_BY_TASK
from console.cli.common.help import CommandGroup, name_command
from console.cli.common.settings import Settings, UsageError, can_show_tui, get_settings, with_common_options
lazy from console.change.planning.registry import ACTIONS
lazy from console.cli.commands.fleet import load_fleet
lazy from console.cli.commands.plain import run_plain_mode
lazy from console.cli.commands.status import print_status
lazy from console.cli.common.password_prompt import ask_for_fleet_secrets, prepare_passwords
lazy from console.cli.first_start import ask_for_first_command
lazy from console.config.clusterfile import ClusterFile, ClusterFileError
lazy from console.tui import run_console
lazy from console.watch.fleet import Fleet


class LazyGroup(CommandGroup):
    """Loads the module of a command only when it is used, so that the console opens faster."""

    def list_commands(self, context: click.Context) -> list[str]:
        return sorted(COMMANDS)

    def list_sections(self, context: click.Context) -> dict[str, list[str]]:
        return {task: list(commands) for task, commands in COMMANDS_BY_TASK.items()}

    def find_summary(self, context: click.Context, name: str) -> str:
        return COMMANDS[name].summary

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands into the help before the options."""
        self.format_commands(context, formatter)
        click.Command.format_options(self, context, formatter)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        if name not in COMMANDS:
            return None
        command: click.Command = getattr(import_module(f"console.cli.commands.{COMMANDS[name].module}"), name)
        return command

    def invoke(self, context: click.Context) -> Any:
        """Run the command. Raises UsageError with the right order if a top-level option follows the command."""
        try:
            return super().invoke(context)
        except click.NoSuchOption as error:
            option = next((option for option in self.params if error.option_name in option.opts), None)
            if option is None or error.ctx is None:
                raise
            words = " ".join(filter(None, (error.option_name, option.metavar, name_command(error.ctx))))
            raise UsageError(f"{error.option_name} belongs before the command: `watchkeeper {words}`") from None

    def resolve_command(self, context: click.Context, args: list[str]) -> Any:
        """Return the command that the first argument names.

        Raises UsageError with the nearest one, or points to `run`.
        """
        name = args[0] if args else ""
        if not name or name.startswith("-") or name in COMMANDS:
            return super().resolve_command(context, args)
        actions = [*(action.name for action in ACTIONS), "promote"]
        if name in actions:
            raise UsageError(
                f"No such command '{name}'. To run this action: `{shlex.join(['watchkeeper', 'run', *args])}`"
            )
        hint = format_name_suggestion(name, [*COMMANDS, *actions])
        raise UsageError(f"No such command '{name}'; {hint}`watchkeeper --help` lists all commands")


@click.group(cls=LazyGroup, invoke_without_command=True, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(console.__version__, prog_name="watchkeeper")
@click.option("--read-only", is_flag=True, help="Do not allow changes.")
@click.option("--operator", metavar="NAME", help="Your name, if the account is shared (default: WATCHKEEPER_OPERATOR).")
@click.option("--theme", metavar="NAME", help="Color theme of the console.")
@click.option("--no-mouse", is_flag=True, help="Do not use the mouse; the terminal can select text.")
@click.option(
    "--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only, for fonts without the state symbols."
)
@click.option(
    "--plain", is_flag=True, help="Line-based prompt instead of the full-screen UI; also reads commands from stdin."
)
@click.option("--keep-going", is_flag=True, help="With --plain: continue a script after a command that fails.")
@with_common_options
@click.pass_context
def root(
    context: click.Context,
    read_only: bool,
    operator: str | None,
    theme: str | None,
    no_mouse: bool,
    ascii_only: bool,
    plain: bool,
    keep_going: bool,
) -> None:
    """Monitor and maintain application servers, load balancers and a MongoDB replica set.

    Without a command, the console opens. Without a terminal, the status is printed once.
    For the options of a command: watchkeeper COMMAND --help
    """
    settings = context.ensure_object(Settings)
    settings.read_only |= read_only
    settings.plain |= plain
    settings.ascii_only |= ascii_only
    if operator is not None:
        os.environ["WATCHKEEPER_OPERATOR"] = operator
    if context.invoked_subcommand is not None:
        return
    full_screen = not plain and can_show_tui()
    if full_screen and not get_settings().has_cluster:
        _run_subcommand(context, ask_for_first_command())
        return
    candidates = full_screen and get_settings().cluster_files_to_choose_from
    file = _read_first_valid(candidates) if candidates else get_settings().read_cluster_file()
    if plain:
        context.exit(run_plain_mode(file, get_settings(), context.command, keep_going=keep_going))
    if not full_screen:
        print_status(file)
        return
    if candidates:
        ask_for_fleet_secrets(candidates)
    context.exit(
        run_console(
            file,
            get_settings().main_state_dir,
            read_only=read_only,
            theme=theme,
            mouse=not no_mouse,
            ascii_only=ascii_only,
            config_dir=get_settings().config_dir,
            load_fleet=_load_fleet,
            prepare_cluster=_prepare_passwords,
            first_view="fleet" if candidates else "dashboard",
        )
    )


def _run_subcommand(context: click.Context, words: list[str]) -> None:
    if words and (command := root.get_command(context, words[0])):
        with command.make_context(words[0], words[1:], parent=context) as subcontext:
            command.invoke(subcontext)


def _read_first_valid(paths: list[Path]) -> ClusterFile:
    """The first valid cluster file; the fleet screen opens on top of it. Raises ClusterFileError."""
    for path in paths[:-1]:
        with suppress(ClusterFileError):
            return ClusterFile.read(path, get_settings().plugins)
    return ClusterFile.read(paths[-1], get_settings().plugins)


def _prepare_passwords(file: ClusterFile) -> None:
    if file.asks_sudo_password or file.unanswered_questions:
        prepare_passwords(file)


def _load_fleet() -> Fleet:
    """Every cluster in the configuration directory, and the lab while it runs.

    To pass `load_fleet` itself would import it before the first frame.
    """
    return load_fleet()
