"""The manual: one topic, or a list of topics. No link starts a browser, as the console may be a restricted login."""

from collections.abc import Mapping
from textwrap import shorten

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.content import Content
from textual.widgets import Input, Markdown

from console.presentation.manual.manual import CONTENTS, load_manual
from console.presentation.manual.markup import remove_markup
from console.presentation.manual.topics import Topic
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.title import compose_header
from console.tui.view import View
from console.tui.widgets import styles
from console.tui.widgets.common import Prompt
from console.tui.widgets.styled_text import Cell, draw_paragraph
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (Column("title", 20, 70), Column("topic", 20, priority=5, expands=True))
PREVIEW_LENGTH = 200


class ManualView(View[None]):
    """A screen of the manual; its prompt searches all topics."""

    def __init__(self, feed: SnapshotFeed) -> None:
        super().__init__()
        self._feed = feed
        self._manual = load_manual()
        self.key_titles = {"view.filter": "search"}

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "filter":
            return not isinstance(self.focused, Input)
        return super().check_action(action, parameters)

    def action_filter(self) -> None:
        self.query_one(Prompt).open("", "a topic, or words to find in the manual")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if topic := self._manual.find(event.value):
            self.app.push_screen(ManualScreen(self._feed, topic.name))
        elif event.value.strip():
            self.app.push_screen(TopicsScreen(self._feed, event.value, self._manual.search(event.value)))


class ManualScreen(ManualView):
    """One topic; the contents if the manual has none with this name, as for a site's own runbook."""

    key_scope = "manual"
    DEFAULT_CSS = """
    ManualScreen { overflow: hidden; }
    ManualScreen Markdown { padding: 0; max-width: 100; }
    ManualScreen Markdown MarkdownHeader { margin: 1 0; content-align: left top; color: $primary; text-style: bold; }
    ManualScreen Markdown MarkdownFence { margin: 0 0 1 0; background: $surface; color: $foreground; }
    ManualScreen Markdown MarkdownFence > Label { width: 1fr; padding: 0 1; }
    ManualScreen #page MarkdownBlock > .code_inline { background: $surface; color: $primary; }
    """

    def __init__(self, feed: SnapshotFeed, name: str) -> None:
        super().__init__(feed)
        self._topic = self._manual.find(name) or self._manual.topics[CONTENTS]

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, f"Manual: {self._topic.name}")
        page = Markdown(self._topic.text, open_links=False)
        page.BULLETS = ["- "]  # some terminals lack Textual's own
        yield VerticalScroll(page, id="page", classes="framed")
        yield from self.compose_footer()

    @property
    def clipboard_text(self) -> str:
        return f"watchkeeper help {self._topic.name}"

    def on_markdown_link_clicked(self, event: Markdown.LinkClicked) -> None:
        self.app.push_screen(ManualScreen(self._feed, event.href))

    def action_list_links(self) -> None:
        """Show the links of this topic as a list, because textual's own links need a mouse."""
        links = {self._manual.topics[name]: "" for name in self._topic.linked_names}
        self.app.push_screen(TopicsScreen(self._feed, f"links of {self._topic.name}", links))


class TopicsScreen(ManualView, ListView[Topic]):
    """The results of a search with their excerpts, or the links of a topic."""

    key_scope = "topics"
    hides_open_key = True

    def __init__(self, feed: SnapshotFeed, heading: str, excerpts: Mapping[Topic, str]) -> None:
        super().__init__(feed)
        self._heading = heading
        self._excerpts = excerpts
        self.items = {topic.name: topic for topic in excerpts}

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, f"Manual: {self._heading}")
        yield from self.compose_list()

    def on_mount(self) -> None:
        rows = tuple(Row(name, (Cell(topic.title), Cell(name, styles.MUTED))) for name, topic in self.items.items())
        self.show_table(TableData("TOPICS", Cell(""), COLUMNS, rows, "no topics; search for other words"))

    def action_detail(self) -> None:
        if self.selected_item:
            self.app.push_screen(ManualScreen(self._feed, self.selected_item.name))

    def name_item(self, item: Topic) -> str:
        return item.title

    def draw_item(self, item: Topic, width: int) -> list[Content]:
        preview = self._excerpts[item] or shorten(remove_markup(item.own_text), PREVIEW_LENGTH, placeholder="...")
        return [draw_paragraph(" ", preview, width)]
