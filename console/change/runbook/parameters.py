"""Parameters of runbooks: texts, numbers, sizes and names of existing nodes."""

from collections.abc import Callable, Mapping
from typing import Literal

import msgspec

from console.base.values.bytesize import ByteSize, describe_ambiguous_size
from console.base.values.duration import Duration
from console.base.values.text import format_name_suggestion
from console.change.runbook.error import RunbookError
from console.change.runbook.selectors import (
    ALL_NODES_KEYWORD,
    MOVABLE_KEYWORD,
    NO_NODES_KEYWORD,
    NODE_LIST_KEYWORDS,
    SELECTOR_BY_NODE_LIST_TYPE,
    SELECTOR_BY_PARAMETER_TYPE,
    split_names,
)
from console.change.runbook.tier_state import UNREAD_FIX, explain_unread_tier
from console.change.runbook.typed_commands import check_typed_command
from console.change.values.action import INPUT_HINT_BY_TYPE, ParameterValue
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import get_machine_name
from console.config.node_names import AmbiguousNameError, complete_node_name


def _parse_names(raw: ParameterValue) -> ParameterValue:
    """Several names, without spaces and duplicates. Raises ValueError if there is none."""
    if names := split_names(str(raw)):
        return ",".join(names)
    raise ValueError(raw)


VALUE_PARSERS: Mapping[str, Callable[[ParameterValue], ParameterValue]] = {
    "text": str,
    "command": str,
    "integer": int,
    "number": float,
    "size": lambda raw: int(ByteSize(raw)),
    "duration": lambda raw: float(Duration(raw)),
    **dict.fromkeys(SELECTOR_BY_PARAMETER_TYPE, str),
    **dict.fromkeys(SELECTOR_BY_NODE_LIST_TYPE, _parse_names),
}

NUMERIC_TYPES: Mapping[str, type] = {"integer": int, "number": float, "size": ByteSize, "duration": Duration}
ROLE_BY_TYPE = {
    **dict.fromkeys(("app server", "app servers", "spare app server"), "app"),
    **dict.fromkeys(("member", "members", "secondary", "spare member"), "member"),
    **dict.fromkeys(("balancer", "balancers"), "balancer"),
}
"""The role for each type of parameter. The name of a machine means its node with this role."""


class ParameterError(RunbookError):
    """A value is missing or invalid; a form shows only the `problem`."""

    def __init__(self, option: str, problem: str) -> None:
        super().__init__(f"{option}: {problem}")
        self.problem = problem


class ParameterTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """One `[[parameters]]` table."""

    name: str
    type: Literal[
        "text",
        "command",
        "integer",
        "number",
        "size",
        "duration",
        "app server",
        "spare app server",
        "member",
        "secondary",
        "spare member",
        "balancer",
        "app servers",
        "members",
        "nodes",
        "balancers",
        "machines",
    ] = "text"
    says: str = ""
    default: str | int | float | None = None
    """The default. With None, a value is required; with an empty text, it can be left out, also a number."""
    choices: list[str] = msgspec.field(default_factory=list)
    required_unless: list[str] = msgspec.field(default_factory=list)
    like: str = ""
    """The name of a parameter for a member. If this one is empty, it gets that member's setting of the same name."""
    proposal: Literal["", "package updates"] = ""
    """What the form fills in for a command, from the hosts."""

    def resolve_value(self, given: Mapping[str, ParameterValue]) -> ParameterValue:
        """The given value or the default. Raises RunbookError."""
        raw = given.get(self.name, self.default)
        required = f"--param {self.name}=VALUE is required"
        alternatives = (self.name, *self.required_unless)
        if self.required_unless and not any(str(given.get(name, "")).strip() for name in alternatives):
            raise ParameterError(required, f"{self.says or self.type}; or give {' or '.join(self.required_unless)}")
        if raw is None:
            raise ParameterError(required, self.says or self.type)
        try:
            return self.parse(raw)
        except ValueError as error:
            raise ParameterError(f"--param {self.name}", str(error)) from None

    def check_typed_value(self, typed: Mapping[str, ParameterValue]) -> None:
        """Raise ParameterError for a size that is valid in a file, but that a person may have meant differently."""
        text = str(typed.get(self.name, ""))
        if self.type == "size" and text != self.default and (problem := describe_ambiguous_size(text)):
            raise ParameterError(f"--param {self.name}", problem)

    def check_command(self, values: Mapping[str, ParameterValue]) -> None:
        """Raise ParameterError if this parameter is a command, and its value must not run."""
        text = str(values.get(self.name, ""))
        is_left_out = self.name not in values or (self.default == "" and not text.strip())
        if self.type != "command" or is_left_out:
            return
        try:
            check_typed_command(text)
        except ValueError as error:
            raise ParameterError(f"--param {self.name}", str(error)) from None

    def parse(self, raw: ParameterValue) -> ParameterValue:
        """The value in the type of this parameter. Raises ValueError with what was expected."""
        if self.default == "" and not str(raw).strip():
            return ""
        try:
            value = VALUE_PARSERS[self.type](raw)
        except ValueError, OverflowError:  # an infinite number
            expected = INPUT_HINT_BY_TYPE[NUMERIC_TYPES[self.type]] if self.type in NUMERIC_TYPES else self.type
            raise ValueError(f"expected {expected}, got '{raw}'") from None
        if self.choices and str(value) not in self.choices:
            raise ValueError(f"expected one of {', '.join(self.choices)}, got '{raw}'")
        return value

    def complete_node_names(self, value: ParameterValue, layout: Layout) -> ParameterValue:
        """The value with the full name of each node in it. Raises RunbookError for an ambiguous one."""
        if self._is_keyword(value) or self.type not in {*SELECTOR_BY_PARAMETER_TYPE, *SELECTOR_BY_NODE_LIST_TYPE}:
            return value
        role = ROLE_BY_TYPE.get(self.type, "")
        try:
            return ",".join(
                dict.fromkeys(complete_node_name(layout, name, role=role) for name in split_names(str(value)))
            )
        except AmbiguousNameError as error:
            raise ParameterError(f"--param {self.name}", str(error)) from None

    def check_node_name(self, raw: ParameterValue, snapshot: Snapshot) -> None:
        """Check that each named node exists. Raises RunbookError with the nearest name."""
        is_list = self.type in SELECTOR_BY_NODE_LIST_TYPE
        if is_list and not self._is_keyword(raw):
            named = split_names(str(raw))
        else:
            named = (str(raw),) if self.type in SELECTOR_BY_PARAMETER_TYPE else ()
        kind = f"available {self.type.removesuffix('s')}" if is_list else self.type
        known = self.list_nodes(snapshot)
        for name in named:
            meant = get_machine_name(snapshot.nodes, name) if self.type == "machines" else name
            is_listed = snapshot.find_node(meant) is not None
            if meant not in known and is_listed and (unread := explain_unread_tier(snapshot, "servers", "members")):
                raise ParameterError(f"--param {self.name}", f"cannot use '{name}': {unread}. {UNREAD_FIX}")
            if meant not in known:
                hint = format_name_suggestion(name, known)
                names = ", ".join(known) or "none"
                raise ParameterError(f"--param {self.name}", f"no {kind} '{name}'; {hint}there are: {names}")

    def _is_keyword(self, value: ParameterValue) -> bool:
        keywords = NODE_LIST_KEYWORDS if self.type == "balancers" else (ALL_NODES_KEYWORD, NO_NODES_KEYWORD)
        return self.type in SELECTOR_BY_NODE_LIST_TYPE and value in keywords

    def suggest_node(self, snapshot: Snapshot) -> ParameterValue | None:
        """The first possible node; None if there is none, or if the value can be left out."""
        is_optional = self.default in ("", NO_NODES_KEYWORD, MOVABLE_KEYWORD)
        return None if is_optional else next(iter(self.list_nodes(snapshot)), None)

    def list_nodes(self, snapshot: Snapshot) -> tuple[str, ...]:
        """Possible nodes; empty for other types."""
        selector = SELECTOR_BY_PARAMETER_TYPE.get(self.type) or SELECTOR_BY_NODE_LIST_TYPE.get(self.type)
        return selector(snapshot) if selector else ()
