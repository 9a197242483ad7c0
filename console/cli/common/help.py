"""Help texts in whole sentences and plain words."""

import click

MAX_SUMMARY_LENGTH = 1000
"""Longer than any summary, so that click does not shorten one."""


class CommandGroup(click.Group):
    """Lists its commands with their whole first sentence."""

    def list_sections(self, context: click.Context) -> dict[str, list[str]]:
        """The names of the commands, by the heading of their section."""
        return {"Commands": self.list_commands(context)}

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.list_commands(context)), default=0)
        for heading, names in self.list_sections(context).items():
            commands = {name: self.get_command(context, name) for name in names}
            rows = [
                (name.ljust(width), command.get_short_help_str(MAX_SUMMARY_LENGTH))
                for name, command in commands.items()
                if command and not command.hidden
            ]
            with formatter.section(heading):
                formatter.write_dl(rows)


class NumberRange(click.IntRange):
    """A whole number; help and errors state its limits in words."""

    name = "number"

    def _describe_range(self) -> str:
        return f"from {self.min}" if self.max is None else f"from {self.min} to {self.max}"
