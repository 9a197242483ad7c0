"""The fields for values that an action changes: each with its current value and what is possible."""

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widgets import Input

from console.change.model.action import Parameter, Setting
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import QUIET, Cell, line
from console.tui.widgets.text_field import TextField

NEW = 15
"""The width of a field with its margin, in columns; as in console.tcss."""


def titles() -> ComposeResult:
    """The column titles above the fields."""
    with Horizontal(classes="field setting"):
        yield TextBlock(fixed=True)
        yield TextBlock(lambda _: [line(Cell("now", QUIET))], fixed=True)
        yield TextBlock(lambda _: [line(Cell(f"{'new':{NEW}}possible", QUIET))], fixed=True)


class SettingField(Horizontal):
    """One value: its name, the current value, a field for the new one, and what is possible."""

    def __init__(self, parameter: Parameter, setting: Setting, typed: str = "") -> None:
        super().__init__(id=f"field-{parameter.name}", classes="field setting")
        self.parameter = parameter
        self._setting = setting
        self._shown = self._unchanged
        """The value that was not typed but shown: the current one, or one that follows another."""
        self._input = TextField(typed or self._shown, name=parameter.name, compact=True)

    def compose(self) -> ComposeResult:
        """The four columns."""
        yield TextBlock(lambda _: [line(f" {self.parameter.name}")], fixed=True)
        yield TextBlock(self._now, id=f"now-{self.parameter.name}", fixed=True)
        yield self._input
        yield TextBlock(self._possible, id=f"says-{self.parameter.name}", fixed=True)

    def show(self, setting: Setting) -> None:
        """Show the current state; without a typed value, the field shows what the value will be."""
        if setting != self._setting:
            self._setting = setting
            self.query_one(f"#now-{self.parameter.name}", TextBlock).show(self._now)
            self.query_one(f"#says-{self.parameter.name}", TextBlock).show(self._possible)
        if not self._input.has_focus:
            self.on_input_blurred()

    def on_input_blurred(self) -> None:
        """An emptied field means no change."""
        if self._input.value.strip() in ("", self._shown):
            self._shown = self._unchanged
            with self._input.prevent(Input.Changed):
                self._input.value = self._shown

    @property
    def _unchanged(self) -> str:
        value = self._setting.now if self._setting.follows is None else self._setting.follows
        return self.parameter.written(value)

    def _now(self, _: int) -> list[Content]:
        return [line(self._setting.shown or self.parameter.written(self._setting.now))]

    def _possible(self, _: int) -> list[Content]:
        return [line(Cell(self._setting.possible, QUIET))]
