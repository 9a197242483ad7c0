"""A runbook: reads and validates its file, and resolves the values of its parameters."""

import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from msgspec.structs import replace

from console.base.system.files import describe_world_writable_risk, read_limited
from console.base.toml.decode import InvalidValueError, decode_table, restore_key_alias
from console.base.toml.textfile import decode_text, parse_toml
from console.base.values.text import format_name_suggestion
from console.change.actions.members.member_settings import (
    choose_parameters_like,
    describe_special_settings,
    find_present_settings,
)
from console.change.actions.nodes.copy_file import PATTERN_AND_HINT_BY_FIELD, check_field
from console.change.planning.registry import find_action
from console.change.runbook.certificates import TLS_SELECTORS
from console.change.runbook.command_lines import (
    fill_words,
)
from console.change.runbook.command_secrets import check_no_secret
from console.change.runbook.conditions import (
    ALL_UPGRADED_CONDITION,
    CONDITIONS,
    HOST_REBOOTED_CONDITION,
    MEMBER_UPGRADED_CONDITION,
    TLS_END_CONDITION,
    VERSION_CONDITIONS,
    list_condition_questions,
)
from console.change.runbook.error import RunbookError
from console.change.runbook.markdown import MARKDOWN_SUFFIX, TextSection, split_front_matter
from console.change.runbook.tables import (
    PLACEHOLDER_PATTERN,
    HeaderValue,
    RunbookTable,
    StageTable,
    fill_placeholders,
    walk_stages,
)
from console.change.runbook.toml_lines import describe_path, find_line
from console.change.runbook.validation import validate_runbook
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import PlanError
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import Question

MAX_FILE_BYTES = 32 * 1024
"""The largest runbook, which must fit into a journal record: one that was cut could not be resumed."""
HEADER_NAME_PATTERN = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
SECRET_EXAMPLE = '{ file = "~/secrets/key" }'


class Runbook:
    """A valid runbook."""

    def __init__(self, name: str, table: RunbookTable, path: Path, text: str) -> None:
        self.name = name
        self.table = table
        self.path = path
        self.text = text
        """Content of the file, which a run stores."""

    @classmethod
    def read(cls, path: Path) -> Runbook:
        """Read and validate a file. Raises RunbookError."""
        try:
            if insecure := describe_world_writable_risk(path):
                raise RunbookError(f"Runbook {path} changes the cluster, but {insecure}")
            runbook = cls.decode(path.stem, decode_text(read_limited(path, MAX_FILE_BYTES)), path)
        except OSError as error:
            raise RunbookError(f"Cannot read runbook {path}: {error.strerror}") from None
        except ValueError as error:
            raise RunbookError(f"{path}: {error}") from None
        if not runbook.table.title.strip():  # not in `decode`, which also opens the stored runs
            raise runbook.make_error("$.title", "expected a few words; lists and reports show them")
        for field, read, value in _list_literals(runbook.table):
            try:
                read(value)
            except (ValueError, PlanError) as error:
                raise runbook.make_error(field, error.problem if isinstance(error, PlanError) else str(error)) from None
        return runbook

    @classmethod
    def decode(cls, name: str, text: str, path: Path) -> Runbook:
        """Validate a text. Raises RunbookError with the line, the number of the stage, and the field."""
        sections: tuple[TextSection, ...] = ()
        lines: dict[str, int] = {}
        tables = text
        raw: object = None
        try:
            if path.suffix == MARKDOWN_SUFFIX:
                tables, sections = split_front_matter(text)
            lines = {section.error_location: section.line for section in sections}
            raw = parse_toml(tables)
            table = decode_table(raw, RunbookTable, "$")
            lines |= _add_descriptions(table, sections)
            validate_runbook(table)
        except ValueError as error:
            raise RunbookError(f"{path}: {error}") from None
        except InvalidValueError as invalid:
            field = restore_key_alias(invalid.path, raw)
            raise _locate_error(path, lines.get(field) or find_line(tables, field), field, invalid.message) from None
        return cls(name, table, path, text)

    @property
    def default_values(self) -> dict[str, ParameterValue]:
        return {p.name: p.default for p in self.table.parameters if p.default is not None}

    @property
    def actions(self) -> list[Action]:
        """The actions of its stages, each once."""
        names = dict.fromkeys(stage.action for _, stage in walk_stages("$", self.table.stages) if stage.action)
        return [find_action(name) for name in names]

    @property
    def can_be_rehearsed(self) -> bool:
        """Whether the lab can run it: not if it needs TLS or another version of the database."""
        return not self.needs_tls and all(
            stage.wait not in (MEMBER_UPGRADED_CONDITION, ALL_UPGRADED_CONDITION)
            for _, stage in walk_stages("$", self.table.stages)
        )

    @property
    def expects_reboots(self) -> bool:
        stages = (stage for _, stage in walk_stages("$", self.table.stages))
        return any(s.reboot or HOST_REBOOTED_CONDITION in (s.unless, s.check, s.wait) for s in stages)

    @property
    def may_ask(self) -> bool:
        """Whether a stage can need a person, as a command does if sudo refuses it."""
        return any(s.question or s.manual or s.works_on_host for _, s in walk_stages("$", self.table.stages))

    @property
    def has_commands(self) -> bool:
        return any(stage.runs_command for _, stage in walk_stages("$", self.table.stages))

    @property
    def has_copies(self) -> bool:
        return any(stage.copy for _, stage in walk_stages("$", self.table.stages))

    @property
    def folder(self) -> Path:
        """Where the relative paths of its copies begin."""
        return self.path.absolute().parent

    def choose_stage_kinds(self, values: Mapping[str, ParameterValue]) -> Runbook:
        """The runbook as it runs with these values: a stage without its command is a manual task."""
        has_commands = any(stage.has_command(values) for _, stage in walk_stages("$", self.table.stages))
        stages = [stage.choose_kind(values, has_commands=has_commands) for stage in self.table.stages]
        if self.has_copies:
            stages = [stage.locate_sources(self.folder, values) for stage in stages]
        return Runbook(self.name, replace(self.table, stages=stages), self.path, self.text)

    def check_commands(self, values: Mapping[str, ParameterValue]) -> None:
        """Raise RunbookError if a new run must not begin with these commands, rollbacks, paths and headers."""
        for index, parameter in enumerate(self.table.parameters):
            parameter.check_command(values)
            if parameter.type == "command":  # the journal also gets the text of the runbook
                self._check_no_secret(f"$.parameters[{index}].default", str(parameter.default or ""))
        for path, words in self.fill_word_lists(values).items():
            self._check_no_secret(path, shlex.join(words))
        for path, stage in walk_stages("$", self.table.stages):
            self._check_filled_fields(path, stage, values)

    def _check_filled_fields(self, path: str, stage: StageTable, values: Mapping[str, ParameterValue]) -> None:
        if stage.folder and not fill_placeholders(stage.folder, values).startswith("/"):
            raise self.make_error(f"{path}.folder", "expected an absolute path")
        try:
            for field in PATTERN_AND_HINT_BY_FIELD if stage.copy else ():
                check_field(field, fill_placeholders(getattr(stage, field), values))
            for name, value in stage.headers.items():
                check_header(name, value, values)
        except PlanError as error:
            raise self.make_error(f"{path}.{error.parameter}", error.problem) from None
        except ValueError as error:
            raise self.make_error(f"{path}.headers", str(error)) from None

    def fill_word_lists(self, values: Mapping[str, ParameterValue]) -> dict[str, tuple[str, ...]]:
        """The words of each command and rollback that is a list, by path. Raises RunbookError for an unsafe value."""
        filled = {}
        for path, stage in walk_stages("$", self.table.stages):
            for field, words in stage.list_word_lists():
                try:
                    filled[f"{path}.{field}"] = fill_words(words, values)
                except ValueError as error:
                    raise self.make_error(f"{path}.{field}", str(error)) from None
        return filled

    def _check_no_secret(self, path: str, command: str) -> None:
        try:
            check_no_secret(command)
        except ValueError as error:
            raise self.make_error(path, str(error)) from None

    @property
    def needs_tls(self) -> bool:
        return any(stage.each in TLS_SELECTORS or stage.on in TLS_SELECTORS for stage in self.table.stages)

    @property
    def has_downtime(self) -> bool:
        return any(stage.asks_for_downtime for stage in self.table.stages)

    @property
    def has_manual_downtime(self) -> bool:
        """Whether the operator keeps clients out, and the run only records that."""
        return any(stage.downtime and stage.manual for _, stage in walk_stages("$", self.table.stages))

    def list_questions(self, snapshot: Snapshot, values: Mapping[str, object]) -> list[Question]:
        """What a dry run must inspect for the selectors, and for the conditions on the whole cluster."""
        stages = (stage for _, stage in walk_stages("$", self.table.stages))
        used = {condition for stage in stages for condition in (stage.check, stage.wait, stage.unless)}
        if self.needs_tls:
            used.add(TLS_END_CONDITION)
        names = used & {*CONDITIONS, *VERSION_CONDITIONS}
        return [question for name in names for question in list_condition_questions(name, snapshot, values)]

    def make_error(self, field: str, message: str) -> RunbookError:
        """An error in the field at a path such as `$.stages[1].on`, with its line."""
        return _locate_error(self.path, find_line(self.text, field), field, message)

    def complete_node_names(self, values: Mapping[str, ParameterValue], layout: Layout) -> dict[str, ParameterValue]:
        """The values of all parameters, with the full names of nodes. Raises RunbookError."""
        return {p.name: p.complete_node_names(values[p.name], layout) for p in self.table.parameters}

    def check_node_names(self, values: Mapping[str, ParameterValue], snapshot: Snapshot) -> None:
        """Check node names in parameters. Raises RunbookError with the nearest name."""
        for parameter in self.table.parameters:
            parameter.check_node_name(values[parameter.name], snapshot)

    def copy_member_settings(
        self, values: Mapping[str, ParameterValue], snapshot: Snapshot
    ) -> dict[str, ParameterValue]:
        """The values, with those that `like` takes from a member while it is still in the set. Raises RunbookError."""
        copied = dict(values)
        for parameter in (parameter for parameter in self.table.parameters if parameter.like):
            name = str(values[parameter.like])
            settings = find_present_settings(snapshot, name)
            if settings is None:
                raise RunbookError(f"Cannot read the settings of {name}. Try again when the replica set answers")
            if special := describe_special_settings(settings):
                way_on = "For an ordinary member, run `remove-member` and `add-secondary`"
                raise RunbookError(f"{name} is {special}, which a new member cannot get. {way_on}")
            if values.get(parameter.name, "") == "":
                copied[parameter.name] = choose_parameters_like(settings).get(parameter.name, "")
        return copied

    def resolve_rehearsal_values(
        self, given: Mapping[str, ParameterValue], snapshot: Snapshot
    ) -> dict[str, ParameterValue]:
        """Parameter values for a rehearsal: given, from the runbook, or the first suitable node."""
        values = {**self.table.rehearsal.parameters, **given}
        suggested = {p.name: p.suggest_node(snapshot) for p in self.table.parameters if p.name not in values}
        return self.resolve_values(values | {name: value for name, value in suggested.items() if value is not None})

    def resolve_values(self, given: Mapping[str, ParameterValue]) -> dict[str, ParameterValue]:
        """Values of all parameters. Raises RunbookError."""
        known = {parameter.name: parameter for parameter in self.table.parameters}
        # Earlier versions wrote `at_deadline` for several targets.
        older = {name.replace("-", "_"): name for name in known}
        given = {name if name in known else older.get(name, name): value for name, value in given.items()}
        for name in given:
            if name not in known:
                hint = format_name_suggestion(name, known)
                raise RunbookError(f"{self.name} has no parameter '{name}'; {hint}it has: {', '.join(known) or 'none'}")
        return {name: parameter.resolve_value(given) for name, parameter in known.items()}


def _locate_error(path: Path, line: int | None, field: str, message: str) -> RunbookError:
    location = f"{path}:{line}" if line else str(path)
    return RunbookError(": ".join(filter(None, (location, describe_path(field), message))))


def _list_literals(
    table: RunbookTable,
) -> Iterator[tuple[str, Callable[[ParameterValue], ParameterValue], ParameterValue]]:
    """Each literal value of the file, with its path and its parser. Raises ValueError or PlanError."""
    known = {parameter.name: parameter for parameter in table.parameters}
    for index, parameter in enumerate(table.parameters):
        if parameter.default is not None:
            yield f"$.parameters[{index}].default", parameter.parse, parameter.default
    for name, value in table.rehearsal.parameters.items():
        yield f"$.rehearsal.with.{name}", known[name].parse, value
    for path, stage in walk_stages("$", table.stages):
        for option in find_action(stage.action).parameters if stage.action else ():
            if option.name in stage.parameters and not PLACEHOLDER_PATTERN.search(str(stage.parameters[option.name])):
                yield f"{path}.with.{option.name}", option.parse, stage.parameters[option.name]


def _add_descriptions(table: RunbookTable, sections: Iterable[TextSection]) -> dict[str, int]:
    """Copy the texts into the runbook; return their line numbers by field path."""
    lines = {}
    stages = list(walk_stages("$", table.stages))
    for section in sections:
        if not section.heading:
            if table.about:
                raise InvalidValueError(section.error_location, "is both in the TOML and below it; delete one")
            table.about = section.text
            continue
        matches = [(at, stage) for at, stage in stages if stage.name == section.heading]
        if not matches:
            names = [stage.name for _, stage in stages]
            hint = format_name_suggestion(section.heading, names).rstrip() or "use ### for headings within a text"
            raise InvalidValueError(section.error_location, f"no stage has that name; {hint}")
        if len(matches) > 1:
            raise InvalidValueError(section.error_location, f"{len(matches)} stages have that name; use unique names")
        [(at, stage)] = matches
        if stage.says:
            raise InvalidValueError(
                section.error_location,
                f"duplicate text: here and in {describe_path(f'{at}.says')}, or twice here; delete one",
            )
        stage.says = section.text
        lines[f"{at}.says"] = section.line
    return lines


def check_header(name: str, value: HeaderValue, values: Mapping[str, ParameterValue]) -> None:
    """Check that a header has a valid name, and a text without a secret or a reference.

    The journal stores the text of a runbook, so a secret may only be a reference there. Raises ValueError with the fix.
    """
    if not HEADER_NAME_PATTERN.fullmatch(name):
        raise ValueError(f"{name!r} is no name of a header")
    if isinstance(value, str):
        _check_header_text(name, fill_placeholders(value, values))
    elif list(value) not in (["file"], ["env"], ["keyring"]):
        raise ValueError(
            f'expected a text for {name}, or one of {SECRET_EXAMPLE}, {{ env = "…" }}, {{ keyring = "…" }}'
        )
    elif not value.get("file", "/").startswith(("/", "~")):
        raise ValueError(f"the file for {name} needs an absolute path, or one that begins with ~")


def _check_header_text(name: str, text: str) -> None:
    if not (text.isascii() and text.isprintable()):
        raise ValueError(f"the value of {name} may have only printable ASCII characters")
    try:
        check_no_secret(f"{name}: {text}")
    except ValueError:
        problem = f"{name} seems to have a secret, which the journal would store"
        raise ValueError(f"{problem}. Write {SECRET_EXAMPLE} as its value") from None
