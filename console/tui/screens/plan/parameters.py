"""The fields of the plan screen for the parameters of its action, and the plan that they give."""

from collections.abc import Mapping
from contextlib import suppress

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Input

from console.change.planning.registry import find_action
from console.change.values.action import CurrentParameterValue, Parameter, ParameterValue
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Snapshot
from console.presentation.plans import describe_missing_value
from console.session import Session
from console.tui.form import compose_field
from console.tui.widgets.common import TextBlock, make_label, redraw_text_blocks
from console.tui.widgets.fields import TextField
from console.tui.widgets.styled_text import draw_line, draw_note


class ParameterFields(Vertical):
    """The fields of a plan: first the values that the action changes, then its other parameters."""

    def __init__(self, session: Session, action: str, target: str, values: Mapping[str, ParameterValue]) -> None:
        super().__init__(id="parameters")
        self._session = session
        self._action = find_action(action)
        self._target = target
        self._values = dict(values)
        self._chosen_names = set(values)
        self._settings = self._action.read_current_values(session.snapshot, target, {})
        self._field_names: set[str] = set()

    def compose(self) -> ComposeResult:
        if self._settings:
            with Horizontal(classes="field setting"):
                yield TextBlock(fixed=True)
                yield TextBlock(lambda _: [draw_note("now")], fixed=True)
                yield TextBlock(lambda _: [draw_note("new")], fixed=True)
        by_name = {parameter.name: parameter for parameter in self._action.parameters}
        for name, setting in self._settings.items():
            yield SettingField(by_name[name], setting, by_name[name].format_for_field(self._values.get(name, "")))
        self._field_names = set(self._settings)
        yield from self._compose_new_options(self._session.snapshot)

    def _compose_new_options(self, snapshot: Snapshot) -> ComposeResult:
        """A field for each option that applies now and has none yet. None is removed: its value is part of the plan."""
        for parameter in self._action.list_parameters(snapshot, self._target):
            if parameter.name not in self._field_names:
                self._field_names.add(parameter.name)
                text = parameter.format_value(self._values.get(parameter.name, parameter.default))
                hints = (parameter.hint,) if parameter.hint else parameter.choices or (parameter.help,)
                widget = TextField(text, name=parameter.name, compact=True)
                [field] = compose_field(parameter.name, widget, hints, below_settings=bool(self._settings))
                field.display = not parameter.is_rare or parameter.name in self._values
                yield field

    @property
    def names(self) -> list[str]:
        return [parameter.name for parameter in self._action.parameters]

    @property
    def missing_value_hint(self) -> str | None:
        """What to enter if the plan changes nothing; None if the action needs no value."""
        return describe_missing_value(self._settings)

    def make_plan(self) -> Plan:
        """The plan in the current state of the cluster. Raises PlanError."""
        snapshot = self._session.snapshot
        self._action.check_typed_values(self._values)
        self._add_proposals(snapshot)
        values = self._action.with_current_values(snapshot, self._target, self._values)
        return self._session.make_plan(self._action.name, self._target, values)

    def _add_proposals(self, snapshot: Snapshot) -> None:
        """Fill in the options that have no chosen value. The data for a proposal may arrive after the form opens."""
        for name, value in self._action.propose_values(snapshot, self._target).items():
            if name in self._chosen_names or self._values.get(name) == value:
                continue
            self._values[name] = value
            parameter = next(parameter for parameter in self._action.parameters if parameter.name == name)
            for field in self.query(f"#field-{name}"):
                field.display = True
            for widget in self.query(f"#field-{name} Input").results(Input):
                widget.value = parameter.format_value(value)

    def set_value(self, name: str, text: str) -> bool:
        """Keep a typed value; returns whether the plan must be made again. An empty or current value is no change."""
        parameter = next((parameter for parameter in self._action.parameters if parameter.name == name), None)
        if parameter is None:
            return False
        if name not in self._settings and text == parameter.format_value(self._values.get(name, parameter.default)):
            return False  # a new field reports its first text
        self._values[name] = text
        self._chosen_names.add(name)
        if name in self._settings and not self._settings[name].is_changed_by(parameter, text):
            del self._values[name]
        return True

    def focus_first_setting(self) -> bool:
        """Go to the first value to change; False if none is needed, or if one was given when the screen was opened."""
        if not self.missing_value_hint or self._values.keys() & self._settings.keys():
            return False
        self.screen.set_focus(self.setting_inputs[0])
        return True

    @property
    def folded_fields(self) -> list[Widget]:
        """The fields of the options that are rarely needed, until they are shown."""
        return [field for field in self.children if not field.display]

    @property
    def setting_inputs(self) -> list[Input]:
        """The fields for the values that the action changes."""
        return [field.query_one(Input) for field in self.query(SettingField)]

    def update_from_plan(self, plan: Plan, snapshot: Snapshot) -> None:
        """Show the current values, and those that follow others in this plan."""
        with suppress(PlanError):  # the target is gone, which the plan screen reports
            self._settings = self._action.read_current_values(snapshot, self._target, plan.parameters)
        if self._settings and not (self.query(SettingField) or self.has_focus_within):
            self._compose_with_current_values()
        elif fields := list(self._compose_new_options(snapshot)):
            self.mount_all(fields)
        for widget in self.query(SettingField):
            if (setting := self._settings.get(widget.parameter.name)) is not None:
                widget.show(setting)

    def _compose_with_current_values(self) -> None:
        """Build the fields again, because the current values have only now been read.

        The defaults that the fields showed until now were not chosen by the operator, so they are dropped.
        """
        defaults = {parameter.name: parameter.format_value(parameter.default) for parameter in self._action.parameters}
        self._values = {name: value for name, value in self._values.items() if value != defaults.get(name)}
        self.refresh(recompose=True)


class SettingField(Horizontal):
    """One value: its name, the current value, a field for the new one, and a note on its limits.

    Beside a complete plan, only the field with the focus has its note. So the notes are no column with a title.
    """

    def __init__(self, parameter: Parameter, setting: CurrentParameterValue, typed: str = "") -> None:
        super().__init__(id=f"field-{parameter.name}", classes="field setting")
        self.parameter = parameter
        self._setting = setting
        self._prefilled = parameter.format_current_value(setting.next_value)
        """The value that was not typed but shown: the current one, or one that follows another."""
        self._input = TextField(typed or self._prefilled, name=parameter.name, compact=True)

    def compose(self) -> ComposeResult:
        yield make_label(f" {self.parameter.name}")
        yield TextBlock(self._draw_current, id=f"now-{self.parameter.name}", fixed=True)
        yield self._input
        yield TextBlock(self._draw_allowed, id=f"says-{self.parameter.name}", fixed=True).add_class("note")

    def show(self, setting: CurrentParameterValue) -> None:
        """Show the current state; without a typed value, the field shows what the value will be."""
        if setting != self._setting:
            self._setting = setting
            redraw_text_blocks(self, f"now-{self.parameter.name}", f"says-{self.parameter.name}")
        if not self._input.has_focus:
            self.on_input_blurred()

    def on_input_blurred(self) -> None:
        """Show again what the value will be, unless one was typed: an emptied field means no change."""
        if self._input.value.strip() in ("", self._prefilled):
            self._prefilled = self.parameter.format_current_value(self._setting.next_value)
            with self._input.prevent(Input.Changed):
                self._input.value = self._prefilled

    def _draw_current(self, _: int) -> list[Content]:
        return [draw_line(self._setting.display_text or self.parameter.format_current_value(self._setting.value))]

    def _draw_allowed(self, _: int) -> list[Content]:
        return [draw_note(self._setting.range_hint)]
