"""Makes the bundled plugin for the commands of runbooks. It is loaded on first use."""

from console.ports.plugins import Context, PluginLoader, find_bundled_dir
from console.ports.protocols.commands import CommandPort


def make_command_port(context: Context | None = None, *, is_lab: bool = False) -> CommandPort:
    """Return the plugin that runs commands. Without a context, it knows only the console's machine."""
    provider = PluginLoader((find_bundled_dir("plugins"),)).load("_commands", "commands")
    port: CommandPort = provider(context or Context(name="commands"), is_lab=is_lab)
    return port
