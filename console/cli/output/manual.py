"""Prints the manual. It starts no pager: the console may be a restricted login, and a pager can run a shell."""

import re
from collections.abc import Mapping
from textwrap import dedent, shorten

from rich.console import Console, ConsoleOptions, RenderResult
from rich.markdown import CodeBlock, Heading, Markdown
from rich.segment import Segment
from rich.text import Text
from rich.theme import Theme

from console.cli.output import tables
from console.presentation.manual.markup import CODE_BLOCK, LINK, replace_in_prose
from console.presentation.manual.topics import Topic

MIN_WIDTH = 20
MAX_WIDTH = 100
THEME = Theme({"markdown.code": "cyan", "markdown.h2": "bold underline", "markdown.h3": "bold"})
"""The styles of the manual. They have no backgrounds, so that they suit light and dark terminals."""


class CopyableCode(CodeBlock):
    """A block of code that is neither wrapped nor indented, so that a command still works when it is pasted."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        yield Segment(f"{self.text.plain.rstrip()}\n", console.get_style("markdown.code"))


class LeftHeading(Heading):
    """A heading at the left margin. Rich would centre the title of a page."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        yield self.text


class ManualMarkdown(Markdown):
    """Rich's Markdown, with the elements above."""

    elements = Markdown.elements | {"fence": CopyableCode, "heading_open": LeftHeading}

    def quote_code(self) -> None:
        """Keep the backticks: without colour, "press a and choose drain" cannot be understood."""
        for block in self.parsed:
            for token in block.children or ():
                if token.type == "code_inline":
                    token.content = f"`{token.content}`"


def print_topic(topic: Topic) -> None:
    """Print a topic. Each link is followed by the command that shows its target."""
    text = replace_in_prose(LINK, lambda link: f"{link['label']} (`help {link['target']}`)", topic.text)
    text = re.sub(CODE_BLOCK, lambda block: dedent(block[0]), text, flags=re.MULTILINE)  # a list would cut its lines
    stdout = tables.stdout
    page = ManualMarkdown(text, hyperlinks=False)
    if stdout.no_color or not stdout.color_system:
        page.quote_code()
    with stdout.use_theme(THEME):
        segments = stdout.render(page, stdout.options.update_width(_get_width()))
        for line in Segment.split_lines(segments):
            words = Text.assemble(*((segment.text, segment.style or "") for segment in line))
            words.rstrip()  # Rich fills each line with spaces
            stdout.print(words, soft_wrap=True)


def print_matches(matches: Mapping[Topic, str]) -> None:
    """Print the title of each topic, the command that shows it, and an excerpt."""
    for topic, excerpt in matches.items():
        tables.print_line(Text(topic.title, "bold"))
        tables.print_line(Text(f"  watchkeeper help {topic.name}", "cyan"))
        if excerpt:
            tables.print_line(Text(f"  {shorten(excerpt, _get_width() - 2, placeholder='...')}"))
    tables.print_line(Text("\nAll guides, by task: watchkeeper help contents"))


def _get_width() -> int:
    return max(MIN_WIDTH, min(tables.stdout.width, MAX_WIDTH))
