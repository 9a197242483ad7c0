"""The fields of the plan screen for the parameters of its action, and the plan that they give."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.widgets import Input

from console.change.model.action import Action, Value
from console.change.model.plan import Plan, PlanError
from console.session import Session
from console.tui.screens.plan.setting_field import SettingField, titles
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import QUIET, Cell, line
from console.tui.widgets.text_field import TextField


class ParameterFields(Vertical):
    """First what the action changes, from its current values; then the other parameters."""

    def __init__(self, session: Session, action: str, target: str, given: Mapping[str, Value]) -> None:
        super().__init__(id="parameters")
        self._session = session
        self._action: Action = next(a for a in session.actions if a.name == action)
        self._target = target
        self._given: dict[str, Value] = dict(given)
        self._settings = self._action.settings(session.snapshot, target, {})

    def compose(self) -> ComposeResult:
        """One line for each parameter."""
        if self._settings:
            yield from titles()
        known = {parameter.name: parameter for parameter in self._action.parameters}
        for name, setting in self._settings.items():
            yield SettingField(known[name], setting, str(self._given.get(name, "")))
        for parameter in self._action.asked_of(self._session.snapshot, self._target):
            if parameter.name not in self._settings:
                shown = parameter.written(self._given.get(parameter.name, parameter.default))
                says = (parameter.note,) if parameter.note else parameter.choices or (parameter.help,)
                typed = TextField(shown, name=parameter.name, compact=True)
                yield from field(parameter.name, typed, says, below_settings=bool(self._settings))

    @property
    def incomplete(self) -> str:
        """What to enter if the plan changes nothing; empty if the action needs no value."""
        *first, last = self._settings or [""]
        names = f"{', '.join(first)} or {last}" if first else last
        return f"Nothing to change yet: enter a new value for {names}." if names else ""

    def plan(self) -> Plan:
        """The plan in the current state of the cluster. Raises PlanError."""
        given = self._action.with_current(self._session.snapshot, self._target, self._given)
        return self._session.plan(self._action.name, self._target, given)

    def give(self, name: str, typed: str) -> bool:
        """Keep a typed value; returns False if there is no such parameter. An empty or current value is no change."""
        parameter = next((parameter for parameter in self._action.parameters if parameter.name == name), None)
        if parameter is None:
            return False
        self._given[name] = typed
        if (setting := self._settings.get(name)) is not None:
            with suppress(PlanError):
                if not typed.strip() or (setting.follows is None and parameter.read(typed) == setting.now):
                    del self._given[name]
        return True

    def enter(self) -> bool:
        """Go to the first value to change; False if there is none, or if one was given when the screen was opened."""
        if not self.settings or self._given:
            return False
        self.screen.set_focus(self.settings[0])
        return True

    @property
    def settings(self) -> list[Input]:
        """The fields for the values that the action changes."""
        return [field.query_one(Input) for field in self.query(SettingField)]

    def show(self, plan: Plan) -> None:
        """Show the current values, and those that follow others in this plan."""
        with suppress(PlanError):  # the target is gone, which the plan screen reports
            self._settings = self._action.settings(self._session.snapshot, self._target, plan.parameters)
        for shown in self.query(SettingField):
            if (setting := self._settings.get(shown.parameter.name)) is not None:
                shown.show(setting)


def field(name: str, typed: Input, says: Sequence[str], *, below_settings: bool = False) -> ComposeResult:
    """One line of a form: the name, the field, and a note; in the columns of the settings if it is below them."""
    with Horizontal(id=f"field-{name}", classes="field setting" if below_settings else "field"):
        yield TextBlock(lambda _: [line(f" {name}")], fixed=True)
        if below_settings:
            yield TextBlock(fixed=True)
        yield typed
        yield TextBlock(lambda width: [line(Cell(_listed(says, width), QUIET))], id=f"says-{name}", fixed=True)


def _listed(choices: Sequence[str], width: int) -> str:
    """Separated by commas, or by `|` where that is too long."""
    words = ", ".join(choices)
    return words if len(words) <= width else "|".join(choices)
