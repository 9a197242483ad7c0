"""The tables of a runbook file: a description, and stages that are planned when they are reached.

    title, purpose, use_when, not_when, will_not
    [[parameters]]  name, type, says, default, choices
    [[stages]]      name, says, and one of: action (with `on` and `with`), command (with `on`), copy (with
                    `to` and `on`), download, reboot, check, wait, question, manual, or `each` with stages of its own
                    that run for one target after the other

`{name}` is replaced by the value of a parameter, `{target}` by the current target of an `each`. A file is TOML, or
Markdown with TOML front matter (markdown.py).
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import msgspec
from msgspec.structs import replace

from console.base.system.files import expand_home
from console.base.values.duration import Duration
from console.change.actions.nodes import copy_file, run_command
from console.change.runbook.command_lines import (
    fill_words,
    format_value,
)
from console.change.runbook.parameters import ParameterTable
from console.change.runbook.selectors import ALL_NODES_KEYWORD, MOVABLE_KEYWORD, NO_NODES_KEYWORD
from console.change.values.action import ParameterValue
from console.ports.protocols.commands import SHELL_PROGRAM

STAGE_KINDS = ("action", "command", "copy", "download", "reboot", "check", "wait", "question", "manual", "each")
"""Kinds of stages; each stage has exactly one, apart from a substitute."""
WORK_KINDS = ("action", "command", "copy", "reboot", "manual")
SUBSTITUTE_BY_KIND = {"command": "manual", "reboot": "question"}
"""What a stage may have beside its kind, to be asked instead in a run without a command."""
STAGE_KINDS_BY_FIELD: Mapping[str, tuple[str, ...]] = {
    "on": ("action", "command", "copy"),
    "to": ("copy",),
    "owner": ("copy",),
    "mode": ("copy",),
    "folder": ("command",),
    "user": ("command",),
    "read_only": ("command",),
    "packages": ("command", "manual"),
    "with": ("action",),
    "without_lease": ("action",),
    "measure": ("action",),
    "stages": ("each",),
    "only": ("each",),
    "also": ("each",),
    "approval": ("action", "command", "copy", "reboot", "question", "manual"),
    "downtime": ("action", "question", "manual"),
    "rollback": ("command", "manual"),
    "unless": tuple(kind for kind in STAGE_KINDS if kind != "each"),
}
"""Kinds that each field can be combined with; with others it would have no effect."""
CONSOLE_PLACE = "this machine"
"""The value of `on` for a command on the console's machine."""
OWN_USER = "you"
"""The value of `user` for the operator's login, without sudo."""
PLACEHOLDER_PATTERN = re.compile(r"{([a-z_-]*)}")
LIMIT_PARAMETER = "only"
TARGET_PARAMETER = "target"
HOST_PARAMETER = "host"
"""The parameter with the address of an `each`'s current target, unless the runbook has one of that name."""
NODES_PARAMETER = "nodes"
"""The parameter with the nodes of the current machine, within an `each machine`."""
HeaderValue = str | dict[str, str]
"""A text, or the reference to a secret."""


class StageTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """One `[[stages]]` table."""

    name: str
    says: str = ""
    """Explains the stage to the operator."""
    action: str = ""
    on: str = ""
    """Target of the action: a selector, a parameter in braces, or a name."""
    parameters: dict[str, str | int | float] = msgspec.field(default_factory=dict, name="with")
    command: list[str] | str = ""
    """The words of the command, or a parameter of the type `command` in braces."""
    user: str = ""
    """The user of the command. If it is empty, that is root on a host, and the operator on the console's machine."""
    read_only: bool = False
    """Whether the command changes nothing."""
    packages: bool = False
    """Whether the command or the manual task installs packages."""
    download: str = ""
    """A parameter with a proposal, in braces: the command whose updates are fetched in advance."""
    folder: str = ""
    """Where the command and its rollback start."""
    copy: str = ""
    """A file of the console's machine. A relative path begins at the runbook's folder."""
    to: str = ""
    """The path that the copied file gets on the host."""
    owner: str = ""
    """The owner of the copied file; empty for that of the present file. The same holds for `mode`."""
    mode: str = ""
    reboot: str = ""
    """When the host of the target is rebooted: one of REBOOT_MODES, or a parameter in braces."""
    check: str = ""
    """Condition that must hold when the stage is reached."""
    wait: str = ""
    """Condition to wait for."""
    url: str = ""
    """The URL that URL_CONDITION requests. `headers`, `expect_status` and `expect` belong to it."""
    headers: dict[str, HeaderValue] = msgspec.field(default_factory=dict)
    expect_status: list[int | str] = msgspec.field(default_factory=list)
    expect: str = ""
    patience_s: float | str = 300.0
    """The time limit of a wait, a command or a reboot. A text is a duration, or a parameter in braces."""
    steady_s: float = 0.0
    """Time for which the condition must keep holding."""
    question: str = ""
    """A question to the operator: yes continues, no stops."""
    manual: str = ""
    """Manual task; the stage ends when the operator confirms it."""
    each: str = ""
    only: str = ""
    """Parameter in braces with the names of the targets to include; if its value is empty, all are."""
    also: str = ""
    """A parameter in braces with load balancers whose machines `each machine` includes, too."""
    stages: list[StageTable] = msgspec.field(default_factory=list)
    unless: str = ""
    """The condition on which the stage is left out."""
    without_lease: bool = False
    """Run the action even if the lease cannot be acquired; other consoles can then make changes, too."""
    measure: bool = False
    """Measure the effect of the action on clients, and compare it with earlier results."""
    approval: bool = False
    """Another user must approve the stage in their own console."""
    downtime: bool = False
    """A question asks for the consent to a planned downtime; an action or a manual task is a part of it."""
    rollback: list[str] | str = ""
    """The words of the command that reverses this stage, or a manual task."""

    @property
    def is_step_down_drill(self) -> bool:
        return bool(self.measure) and self.action == "step-down"

    @property
    def runs_command(self) -> bool:
        return bool(self.command or self.reboot)

    @property
    def planned_action(self) -> str:
        """The action that makes its plans; empty for a stage without any."""
        if self.copy:
            return copy_file.COPY_NAME
        return run_command.NAME if self.runs_command else self.action

    @property
    def works_on_host(self) -> bool:
        """Whether it needs the operator's own rights on a machine."""
        return self.runs_command or bool(self.copy)

    @property
    def command_user(self) -> str:
        """The user as whom its command runs; empty for the operator's login."""
        return "" if self.on == CONSOLE_PLACE or self.user == OWN_USER else self.user or "root"

    def fill_timeout_s(self, values: Mapping[str, ParameterValue]) -> float:
        """Return its time limit in seconds. Raises ValueError, but not for a validated stage and resolved values."""
        timeout = self.patience_s
        return float(Duration(fill_placeholders(timeout, values))) if isinstance(timeout, str) else timeout

    def fill_command(self, values: Mapping[str, ParameterValue]) -> tuple[str, ...]:
        """The words of its command. Raises ValueError with the fix."""
        if self.reboot:
            return run_command.REBOOT_ARGV
        if isinstance(self.command, str):
            return SHELL_PROGRAM, fill_placeholders(self.command, values).strip()
        # The parameters were tested when the run began or was taken over, by the rules of that version.
        return fill_words(
            self.command, values, accepted=values.keys() - {TARGET_PARAMETER, HOST_PARAMETER, NODES_PARAMETER}
        )

    def list_word_lists(self) -> list[tuple[str, list[str]]]:
        """Return the stage's command and rollback, each with its field name, if it is a list of words."""
        fields = ("command", self.command), ("rollback", self.rollback)
        return [(field, words) for field, words in fields if isinstance(words, list) and words]

    def has_command(self, values: Mapping[str, ParameterValue]) -> bool:
        """Whether it has a command that these values do not leave empty."""
        return bool(fill_placeholders(self.command, values) if isinstance(self.command, str) else self.command)

    def choose_kind(self, values: Mapping[str, ParameterValue], *, has_commands: bool) -> StageTable:
        """The stage with either its own kind or its substitute. `has_commands` is about the whole run."""
        if self.command:
            return replace(self, manual="") if self.has_command(values) else replace(self, command="")
        if self.reboot:
            is_asked = self.question and not has_commands and fill_placeholders(self.reboot, values) == "auto"
            return replace(self, reboot="") if is_asked else replace(self, question="")
        return replace(self, stages=[stage.choose_kind(values, has_commands=has_commands) for stage in self.stages])

    def locate_sources(self, folder: Path, values: Mapping[str, ParameterValue]) -> StageTable:
        """The stage with an absolute path in each `copy`."""
        if self.copy:
            return replace(self, copy=str(folder / expand_home(fill_placeholders(self.copy, values))))
        return replace(self, stages=[stage.locate_sources(folder, values) for stage in self.stages])

    @property
    def installs_packages(self) -> bool:
        """Whether it is an `each` with a stage that installs packages."""
        return any(stage.packages for stage in self.stages)

    @property
    def asks_for_downtime(self) -> bool:
        return self.downtime and bool(self.question)

    @property
    def kind(self) -> str:
        return next(kind for kind in STAGE_KINDS if getattr(self, kind))

    @property
    def is_interactive(self) -> bool:
        """Whether the stage, or one within it, has a question or a manual task that is asked in every run."""
        return (self.kind in ("question", "manual") and not self.unless) or any(
            stage.is_interactive for stage in self.stages
        )

    def is_switched_off(self, values: Mapping[str, ParameterValue]) -> bool:
        """Whether it is an `each` for which these values choose no target."""
        only, also = self.fill_target_lists(values)
        return only == NO_NODES_KEYWORD and also in ("", NO_NODES_KEYWORD)

    def fill_target_lists(self, values: Mapping[str, ParameterValue]) -> tuple[str, str]:
        """The values of `only` and `also`. In a run that is limited to some nodes, `auto` adds no load balancer."""
        is_limited = values.get(LIMIT_PARAMETER, "") not in ("", ALL_NODES_KEYWORD)
        lists = (fill_placeholders(text, values) for text in (self.only, self.also))
        only, also = (NO_NODES_KEYWORD if is_limited and names == MOVABLE_KEYWORD else names for names in lists)
        return only, also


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


def fill_placeholders(text: str, values: Mapping[str, ParameterValue]) -> str:
    """The text with `{name}` replaced."""
    return PLACEHOLDER_PATTERN.sub(lambda match: format_value(values.get(match[1], match[0])), text)


def walk_stages(path: str, stages: Iterable[StageTable]) -> Iterator[tuple[str, StageTable]]:
    """All stages with their paths."""
    for index, stage in enumerate(stages):
        yield f"{path}.stages[{index}]", stage
        yield from walk_stages(f"{path}.stages[{index}]", stage.stages)
