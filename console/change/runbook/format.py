"""The format of runbook files: a description, and stages that are planned when they are reached.

    title, purpose, use_when, not_when, will_not
    [[parameters]]  name, type, says, default, choices
    [[stages]]      name, says, and one of: action (with `on` and `with`), check, wait, question, manual,
                    or `each` with stages of its own that run for one target after the other

`{name}` is replaced by the value of a parameter, `{target}` by the current target of an `each`. A file is TOML, or
Markdown with TOML front matter (markdown.py).
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from console.change.model.action import Value
from console.change.model.plan import PlanError
from console.change.planning.registry import action_named
from console.change.runbook.conditions import CONDITIONS, TARGET_CONDITIONS
from console.change.runbook.error import RunbookError
from console.change.runbook.markdown import SUFFIX, Words, fill, parted
from console.change.runbook.parameters import ParameterTable
from console.change.runbook.selectors import LISTED, SELECTORS
from console.change.runbook.toml_lines import line_of, place
from console.cluster.snapshot import Snapshot
from console.cluster.text import meant
from console.ports.system.files import changeable_by_anyone, read_limited
from console.ports.toml.decode import Mistake, convert, spell_as_written
from console.ports.toml.textfile import decode_text, parsed

KINDS = ("action", "check", "wait", "question", "manual", "each")
"""Kinds of stages; each stage has exactly one."""
BELONGS: Mapping[str, tuple[str, ...]] = {
    "on": ("action",),
    "with": ("action",),
    "without_lease": ("action",),
    "stages": ("each",),
    "only": ("each",),
    "approval": ("action", "question", "manual"),
    "unless": tuple(kind for kind in KINDS if kind != "each"),
}
"""Kinds that each field can be combined with; with others it would have no effect."""
FIELD = re.compile(r"{([a-z_-]*)}")
LIMIT_BYTES = 32 * 1024
"""Limit of a journal record: a runbook that was cut could not be resumed."""
TARGET = "target"
OF_EACH = {("parameter", TARGET), *(("condition", name) for name in TARGET_CONDITIONS)}
"""What exists only in the stages of an `each`."""


class StageTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """One `[[stages]]` table."""

    name: str
    says: str = ""
    """Explains the stage to the operator."""
    action: str = ""
    on: str = ""
    """Target of the action: a selector, a parameter in braces, or a name."""
    parameters: dict[str, str | int | float] = msgspec.field(default_factory=dict, name="with")
    check: str = ""
    """Condition that must hold when the stage is reached."""
    wait: str = ""
    """Condition to wait for."""
    patience_s: float = 300.0
    steady_s: float = 0.0
    """Time for which the condition must keep holding."""
    question: str = ""
    """Yes continues, no stops."""
    manual: str = ""
    """Manual task; the stage ends when the operator confirms it."""
    each: str = ""
    only: str = ""
    """Parameter in braces with the names of the targets to include; if its value is empty, all are."""
    stages: list["StageTable"] = msgspec.field(default_factory=list)
    unless: str = ""
    """The stage is left out if this condition holds."""
    without_lease: bool = False
    """Run the action even if the lease cannot be acquired; other consoles can then make changes, too."""
    approval: bool = False
    """Another user must approve the stage in their own console."""

    @property
    def kind(self) -> str:
        """The kind of the stage."""
        return next(kind for kind in KINDS if getattr(self, kind))

    @property
    def asks(self) -> bool:
        """Whether it asks the operator something."""
        return bool(self.question or self.manual) or any(stage.asks for stage in self.stages)


class RehearsalTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The `[rehearsal]` table: prepares the embedded lab for a rehearsal."""

    breaks: list[str] = msgspec.field(default_factory=list)
    """Lab nodes whose process is killed."""
    until: str = ""
    """Condition to wait for before the first stage."""
    parameters: dict[str, str | int | float] = msgspec.field(default_factory=dict, name="with")


class RunbookTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The whole file."""

    title: str
    purpose: str
    about: str = ""
    """Longer description, in several paragraphs."""
    use_when: list[str] = msgspec.field(default_factory=list)
    not_when: list[str] = msgspec.field(default_factory=list)
    will_not: list[str] = msgspec.field(default_factory=list)
    """What the runbook does not do."""
    parameters: list[ParameterTable] = msgspec.field(default_factory=list)
    rehearsal: RehearsalTable = msgspec.field(default_factory=RehearsalTable)
    stages: list[StageTable]


class Runbook:
    """A valid runbook."""

    def __init__(self, name: str, table: RunbookTable, path: Path, text: str) -> None:
        self.name = name
        self.table = table
        self.path = path
        self.text = text
        """Content of the file, which a run stores."""

    @classmethod
    def read(cls, path: Path) -> "Runbook":
        """Read and validate a file. Raises RunbookError."""
        try:
            if insecure := changeable_by_anyone(path):
                raise RunbookError(f"Runbook {path} changes the cluster, but {insecure}")
            found = cls.decode(path.stem, decode_text(read_limited(path, LIMIT_BYTES)), path)
        except OSError as error:
            raise RunbookError(f"Cannot read runbook {path}: {error.strerror}") from None
        except ValueError as error:
            raise RunbookError(f"{path}: {error}") from None
        for at, read, value in _fixed_values(found.table):
            try:
                read(value)
            except (ValueError, PlanError) as error:
                raise found.mistake(at, error.problem if isinstance(error, PlanError) else str(error)) from None
        return found

    @classmethod
    def decode(cls, name: str, text: str, path: Path) -> "Runbook":
        """Validate a text. Raises RunbookError with the line, the number of the stage, and the field."""
        words: tuple[Words, ...] = ()
        places: dict[str, int] = {}
        tables = text
        raw: object = None
        try:
            if path.suffix == SUFFIX:
                tables, words = parted(text)
            places = {one.path: one.line for one in words}
            raw = parsed(tables)
            table = convert(raw, RunbookTable, "$")
            places |= fill(table, words)
            _validate(table)
        except ValueError as error:
            raise RunbookError(f"{path}: {error}") from None
        except Mistake as mistake:
            at = spell_as_written(mistake.path, raw)
            raise _located(path, places.get(at) or line_of(tables, at), Mistake(at, mistake.says)) from None
        return cls(name, table, path, text)

    def mistake(self, at: str, says: str) -> RunbookError:
        """An error in the field at a path such as `$.stages[1].on`, with its line."""
        return _located(self.path, line_of(self.text, at), Mistake(at, says))

    def check_names(self, values: Mapping[str, Value], snapshot: Snapshot) -> None:
        """Check node names in parameters. Raises RunbookError with the nearest name."""
        for parameter in self.table.parameters:
            parameter.check_name(values[parameter.name], snapshot)

    def rehearsed(self, given: Mapping[str, Value], snapshot: Snapshot) -> dict[str, Value]:
        """Parameter values for a rehearsal: given, from the runbook, or the first suitable node."""
        values = {**self.table.rehearsal.parameters, **given}
        fitting = {p.name: p.fitting(snapshot) for p in self.table.parameters if p.name not in values}
        return self.values(values | {name: value for name, value in fitting.items() if value is not None})

    def values(self, given: Mapping[str, Value]) -> dict[str, Value]:
        """Values of all parameters. Raises RunbookError."""
        known = {parameter.name: parameter for parameter in self.table.parameters}
        # Earlier versions wrote `at_deadline` for several targets.
        older = {name.replace("-", "_"): name for name in known}
        given = {name if name in known else older.get(name, name): value for name, value in given.items()}
        for name in given:
            if name not in known:
                hint = meant(name, known)
                raise RunbookError(f"{self.name} has no parameter '{name}'; {hint}it has: {', '.join(known) or 'none'}")
        return {name: parameter.value(given) for name, parameter in known.items()}


def filled(text: str, values: Mapping[str, Value]) -> str:
    """The text with `{name}` replaced."""
    return FIELD.sub(lambda found: str(values.get(found[1], found[0])), text)


def _located(path: Path, line: int | None, mistake: Mistake) -> RunbookError:
    return RunbookError(
        ": ".join(filter(None, (f"{path}:{line}" if line else f"{path}", place(mistake.path), mistake.says)))
    )


def _fixed_values(table: RunbookTable) -> Iterator[tuple[str, Callable[[Value], Value], Value]]:
    """The path of each value that is in the file itself, and what reads it. Raises ValueError or PlanError."""
    known = {parameter.name: parameter for parameter in table.parameters}
    for index, parameter in enumerate(table.parameters):
        if parameter.default is not None:
            yield f"$.parameters[{index}].default", parameter.read, parameter.default
    for name, value in table.rehearsal.parameters.items():
        yield f"$.rehearsal.with.{name}", known[name].read, value
    for at, stage in stages_in("$", table.stages):
        for one in action_named(stage.action).parameters if stage.action else ():
            if one.name in stage.parameters and not FIELD.search(str(stage.parameters[one.name])):
                yield f"{at}.with.{one.name}", one.read, stage.parameters[one.name]


def stages_in(at: str, stages: Iterable[StageTable]) -> Iterator[tuple[str, StageTable]]:
    """All stages with their paths."""
    for index, stage in enumerate(stages):
        yield f"{at}.stages[{index}]", stage
        yield from stages_in(f"{at}.stages[{index}]", stage.stages)


def _validate(table: RunbookTable) -> None:
    """Raises Mistake."""
    names = [parameter.name for parameter in table.parameters]
    for index, name in enumerate(names):
        at = f"$.parameters[{index}].name"
        if name in names[:index] or name == TARGET:
            raise Mistake(at, f"the name '{name}' is already in use")
    if not table.stages:
        raise Mistake("$.stages", "at least one stage is required")
    if table.rehearsal.until:
        _known("$.rehearsal.until", table.rehearsal.until, CONDITIONS, "condition")
    for name in table.rehearsal.parameters:
        _known("$.rehearsal.with", name, names, "parameter")
    lists = [f"{{{parameter.name}}}" for parameter in table.parameters if parameter.type in LISTED]
    for index, stage in enumerate(table.stages):
        _stage(stage, f"$.stages[{index}]", set(names))
        if stage.only:
            _known(f"$.stages[{index}].only", stage.only, lists, "parameter for several nodes")


def _stage(stage: StageTable, at: str, names: set[str]) -> None:
    given = [kind for kind in KINDS if getattr(stage, kind)]
    if len(given) != 1:
        said = " and ".join(given) or "none"
        raise Mistake(at, f"expected one of {', '.join(KINDS)}; found {said}")
    for field, text in _texts(stage):
        for name in _in_braces(text, names):
            _known(f"{at}.{field}", name, names, "parameter")
    allowed = {*CONDITIONS, *(TARGET_CONDITIONS if TARGET in names else ())}
    for field in ("check", "wait", "unless"):
        if condition := getattr(stage, field):
            _known(f"{at}.{field}", condition, allowed, "condition")
    for field, kinds in BELONGS.items():
        if getattr(stage, "parameters" if field == "with" else field) and stage.kind not in kinds:
            raise Mistake(f"{at}.{field}", f"allowed only with {' or '.join(kinds)}; this stage has {stage.kind}")
    if stage.action:
        _action(stage, at)
    if stage.each:
        _group(stage, at, names)


def _group(stage: StageTable, at: str, names: set[str]) -> None:
    _known(f"{at}.each", stage.each, SELECTORS, "selector")
    if not stage.stages:
        raise Mistake(f"{at}.stages", "`each` needs at least one stage")
    for index, inner in enumerate(stage.stages):
        if inner.each:
            raise Mistake(f"{at}.stages[{index}].each", "`each` cannot be nested")
        _stage(inner, f"{at}.stages[{index}]", names | {TARGET})


def _in_braces(text: str, names: Collection[str]) -> list[str]:
    """Names in braces; an unknown one with a dash is plain text, such as `{a-z}` in a command."""
    return [name for name in FIELD.findall(text) if "-" not in name or name in names]


def _texts(stage: StageTable) -> Iterator[tuple[str, str]]:
    """Fields that can contain names in braces."""
    for field in ("says", "on", "question", "manual"):
        yield field, getattr(stage, field)
    for name, value in stage.parameters.items():
        yield f"with.{name}", str(value)


def _action(stage: StageTable, at: str) -> None:
    try:
        action = action_named(stage.action)
    except PlanError as problem:
        raise Mistake(f"{at}.action", str(problem)) from None
    if not stage.on:
        raise Mistake(f"{at}.on", "missing: the target of the action, as a selector, a parameter in braces, or a name")
    known = {parameter.name for parameter in action.parameters}
    for name in stage.parameters:
        _known(f"{at}.with", name, known, f"parameter of {action.name}")


def _known(at: str, name: str, names: Any, what: str) -> None:
    if name in names:
        return
    if (what, name) in OF_EACH and at.startswith("$.stages"):
        fix = "write [[stages.stages]] above this stage if it is one of them"
        raise Mistake(at, f"the {what} '{name}' exists only in the stages of an `each`; {fix}")
    hint = meant(name, names).rstrip() or f"there are: {', '.join(sorted(names)) or 'none'}"
    raise Mistake(at, f"no {what} '{name}'; {hint}")
