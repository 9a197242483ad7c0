"""The fields for values that an action changes: each with its current value and what is possible."""

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widgets import Input

from console.change.model.action import CurrentParameterValue, Parameter
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import MUTED_STYLE, Cell, draw_line
from console.tui.widgets.text_field import TextField

INPUT_WIDTH = 15
"""The width of a field with its margin, in columns; as in console.tcss."""


def compose_column_titles() -> ComposeResult:
    with Horizontal(classes="field setting"):
        yield TextBlock(fixed=True)
        yield TextBlock(lambda _: [draw_line(Cell("now", MUTED_STYLE))], fixed=True)
        yield TextBlock(lambda _: [draw_line(Cell(f"{'new':{INPUT_WIDTH}}possible", MUTED_STYLE))], fixed=True)


class SettingField(Horizontal):
    """One value: its name, the current value, a field for the new one, and what is possible."""

    def __init__(self, parameter: Parameter, setting: CurrentParameterValue, typed: str = "") -> None:
        super().__init__(id=f"field-{parameter.name}", classes="field setting")
        self.parameter = parameter
        self._setting = setting
        self._prefilled = self._default_text
        """The value that was not typed but shown: the current one, or one that follows another."""
        self._input = TextField(typed or self._prefilled, name=parameter.name, compact=True)

    def compose(self) -> ComposeResult:
        yield TextBlock(lambda _: [draw_line(f" {self.parameter.name}")], fixed=True)
        yield TextBlock(self._draw_current, id=f"now-{self.parameter.name}", fixed=True)
        yield self._input
        yield TextBlock(self._draw_allowed, id=f"says-{self.parameter.name}", fixed=True)

    def show(self, setting: CurrentParameterValue) -> None:
        """Show the current state; without a typed value, the field shows what the value will be."""
        if setting != self._setting:
            self._setting = setting
            redraw_text_blocks(self, f"now-{self.parameter.name}", f"says-{self.parameter.name}")
        if not self._input.has_focus:
            self.on_input_blurred()

    def on_input_blurred(self) -> None:
        """An emptied field means no change."""
        if self._input.value.strip() in ("", self._prefilled):
            self._prefilled = self._default_text
            with self._input.prevent(Input.Changed):
                self._input.value = self._prefilled

    @property
    def _default_text(self) -> str:
        value = self._setting.value if self._setting.implied_new_value is None else self._setting.implied_new_value
        return self.parameter.format_value(value)

    def _draw_current(self, _: int) -> list[Content]:
        return [draw_line(self._setting.display_text or self.parameter.format_value(self._setting.value))]

    def _draw_allowed(self, _: int) -> list[Content]:
        return [draw_line(Cell(self._setting.range_hint, MUTED_STYLE))]
