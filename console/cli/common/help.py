"""Help texts in whole sentences and plain words."""

import click

from console.cli.examples import EXAMPLES_BY_COMMAND

MAX_SUMMARY_LENGTH = 1000
"""A limit above the length of any summary, so that click does not shorten one."""


class Command(click.Command):
    """A command whose help ends with examples, where they stay on the screen after a long list of options."""

    def format_epilog(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        if examples := EXAMPLES_BY_COMMAND.get(name_command(context)):
            with formatter.section("Examples"):
                for purpose, arguments in examples.items():
                    formatter.write(f"  {purpose}:\n")
                    formatter.write(f"    watchkeeper {arguments}\n")  # not wrapped, so that it can be copied


class CommandGroup(Command, click.Group):
    """Lists its commands with their whole first sentence."""

    command_class = Command

    def list_sections(self, context: click.Context) -> dict[str, list[str]]:
        """The names of the commands, by the heading of their section."""
        return {"Commands": self.list_commands(context)}

    def find_summary(self, context: click.Context, name: str) -> str | None:
        """The first sentence of a command's help; None if the command is not listed."""
        command = self.get_command(context, name)
        return command.get_short_help_str(MAX_SUMMARY_LENGTH) if command and not command.hidden else None

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.list_commands(context)), default=0)
        for heading, names in self.list_sections(context).items():
            summaries = {name: self.find_summary(context, name) for name in names}
            rows = [(name.ljust(width), summary) for name, summary in summaries.items() if summary is not None]
            with formatter.section(heading):
                formatter.write_dl(rows)


class NumberRange(click.IntRange):
    """A whole number; help and errors state its limits in words."""

    name = "number"

    def _describe_range(self) -> str:
        return f"from {self.min}" if self.max is None else f"from {self.min} to {self.max}"


def name_command(context: click.Context) -> str:
    """Return the words of the current command, such as `run drain`; empty for the top-level command."""
    return f"{name_command(context.parent)} {context.info_name}".strip() if context.parent else ""
