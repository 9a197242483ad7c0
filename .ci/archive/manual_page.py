"""Prints the manual page watchkeeper(1), from the help of every command."""

from collections.abc import Iterator
from inspect import cleandoc

import click

import console
from console.cli.root import root


def escape(text: str) -> str:
    """The text as roff, in which no line can begin a request."""
    escaped = text.replace("\\", r"\e").replace("-", r"\-").replace("`", r"\(ga").replace("'", r"\(aq")
    return "\n".join(rf"\&{line}" for line in escaped.splitlines())


def format_help(command: click.Command) -> Iterator[str]:
    for paragraph in cleandoc(command.help or "").partition("\f")[0].split("\n\n"):
        yield ".PP"
        if paragraph.startswith("\b"):  # click's mark for lines that must not be wrapped
            yield from (".nf", escape(paragraph.lstrip("\b\n")), ".fi")
        else:
            yield escape(paragraph)


def format_options(context: click.Context, known: list[tuple[str, str]]) -> Iterator[str]:
    """The options of a command, without those that are `known` from the top of the page."""
    for flags, text in list_options(context):
        if (flags, text) not in known:
            yield from (".TP", rf"\fB{escape(flags)}\fR", escape(text))


def list_options(context: click.Context) -> list[tuple[str, str]]:
    options = (parameter for parameter in context.command.params if isinstance(parameter, click.Option))
    return [record for option in options if (record := option.get_help_record(context))]


def format_commands(parent: click.Context, common_options: list[tuple[str, str]]) -> Iterator[str]:
    group = parent.command
    if not isinstance(group, click.Group) or group.name == "plan":  # its actions are listed for `run`
        return
    for name in group.list_commands(parent):
        command = group.get_command(parent, name)
        if command is None or command.hidden:
            continue
        context = click.Context(command, parent, name)
        yield f'.SS "{escape(" ".join([context.command_path, *command.collect_usage_pieces(context)]))}"'
        yield from format_help(command)
        yield from format_options(context, common_options)
        yield from format_commands(context, common_options)


def format_page() -> Iterator[str]:
    context = click.Context(root, info_name="watchkeeper")
    yield f'.TH WATCHKEEPER 1 "" "Watchkeeper {console.__version__}" "User Commands"'
    yield from (".SH NAME", r"watchkeeper \- console for application servers, load balancers and a MongoDB replica set")
    yield from (".SH SYNOPSIS", ".B watchkeeper", escape(" ".join(root.collect_usage_pieces(context))))
    yield from (".SH DESCRIPTION", *format_help(root))
    yield from (".SH OPTIONS", *format_options(context, []))
    yield from (".SH COMMANDS", *format_commands(context, list_options(context)))
    yield from (".SH SEE ALSO", "README.md and the folder docs, in the archive and in the source.")


if __name__ == "__main__":
    print("\n".join(format_page()))
