"""The command `completion`: the script with which a shell completes commands and names."""

import click
from click.shell_completion import shell_complete

from console.cli import COMPLETION_VARIABLE
from console.cli.common.settings import APP_NAME, with_common_options


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@with_common_options
def completion(shell: str) -> None:
    """Print the script for completion with Tab.

    It completes commands, options, and the names of nodes, runbooks and clusters. Add one line to your shell's file:

    \b
    ~/.bashrc                   eval "$(watchkeeper completion bash)"
    ~/.zshrc, after compinit    eval "$(watchkeeper completion zsh)"
    ~/.config/fish/config.fish  watchkeeper completion fish | source
    """
    shell_complete(completion, {}, APP_NAME, COMPLETION_VARIABLE, f"{shell}_source")
