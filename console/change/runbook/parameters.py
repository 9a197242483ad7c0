"""Parameters of runbooks: texts, numbers, sizes and names of existing nodes."""

from collections.abc import Callable, Mapping
from typing import Literal

import msgspec

from console.change.model.action import EXPECTED, Value
from console.change.runbook.error import RunbookError
from console.change.runbook.selectors import LISTED, NAMED, names_in
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.snapshot import Snapshot
from console.cluster.text import meant


def _listed(said: Value) -> Value:
    """Several names, without spaces and duplicates. Raises ValueError if there is none."""
    if names := names_in(str(said)):
        return ",".join(names)
    raise ValueError(said)


TYPES: Mapping[str, Callable[[Value], Value]] = {
    "text": str,
    "integer": int,
    "number": float,
    "size": lambda said: int(ByteSize(said)),
    "duration": lambda said: float(Duration(said)),
    **dict.fromkeys(NAMED, str),
    **dict.fromkeys(LISTED, _listed),
}

KINDS: Mapping[str, type] = {"integer": int, "number": float, "size": ByteSize, "duration": Duration}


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
    ] = "text"
    says: str = ""
    default: str | int | float | None = None
    """None: a value is required; an empty text: the value can be left out, also a number."""
    choices: list[str] = msgspec.field(default_factory=list)

    def value(self, given: Mapping[str, Value]) -> Value:
        """The given value or the default. Raises RunbookError."""
        said = given.get(self.name, self.default)
        if said is None:
            raise ParameterError(f"--param {self.name}=VALUE is required", self.says or self.type)
        try:
            return self.read(said)
        except ValueError as error:
            raise ParameterError(f"--param {self.name}", str(error)) from None

    def read(self, said: Value) -> Value:
        """The value in the type of this parameter. Raises ValueError with what was expected."""
        if self.default == "" and not str(said).strip():
            return ""
        try:
            value = TYPES[self.type](said)
        except (ValueError, OverflowError):  # an infinite number
            expected = EXPECTED[KINDS[self.type]] if self.type in KINDS else self.type
            raise ValueError(f"expected {expected}, got '{said}'") from None
        if self.choices and str(value) not in self.choices:
            raise ValueError(f"expected one of {', '.join(self.choices)}, got '{said}'")
        return value

    def check_name(self, said: Value, snapshot: Snapshot) -> None:
        """Check that each named node exists. Raises RunbookError with the nearest name."""
        there = self.names(snapshot)
        named = names_in(str(said)) if self.type in LISTED else (said,) if self.type in NAMED else ()
        what = f"available {self.type.removesuffix('s')}" if self.type in LISTED else self.type
        for name in named:
            if name not in there:
                hint, names = meant(str(name), there), ", ".join(there) or "none"
                raise ParameterError(f"--param {self.name}", f"no {what} '{name}'; {hint}there are: {names}")

    def fitting(self, snapshot: Snapshot) -> Value | None:
        """The first possible node; None if there is none, or if the value can be left out."""
        return None if self.default == "" else next(iter(self.names(snapshot)), None)

    def names(self, snapshot: Snapshot) -> tuple[str, ...]:
        """Possible nodes; empty for other types."""
        found = NAMED.get(self.type) or LISTED.get(self.type)
        return found(snapshot) if found else ()
