"""The command `keys`: the key bindings of the console."""

import click

from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_LINES, settings, shared


@click.command()
@JSON_LINES
@click.option("--markdown", "as_markdown", is_flag=True, help="Print the default keys as Markdown tables.")
@shared
def keys(as_json: bool, as_markdown: bool) -> None:
    """List the keys of the console, with their ids.

    To change keys, use these ids in `keys.toml` in the configuration directory.
    """
    from console.tui.key_table import as_declared, reference
    from console.tui.keymap import Keymap

    if as_markdown:
        echo(as_declared(), nl=False)
        return
    keymap = Keymap.read(settings().config_dir)
    for title, those in reference(keymap):
        if not as_json:
            echo(title)
        for command in those:
            if as_json:
                echo_json(command)
            else:
                echo(f"  {command['keys']:<14}{command['id']:<22}{command['help']}")
    for mistake in keymap.mistakes:
        echo(f"Error: {mistake}", err=True)
    if keymap.mistakes:
        raise click.exceptions.Exit(2)
