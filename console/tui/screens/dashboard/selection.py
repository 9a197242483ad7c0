"""The panel that follows the selection: the main facts about one node, and the keys of the main actions."""

from collections.abc import Iterator, Sequence

from rich.cells import cell_len
from textual.content import Content

from console.cluster.snapshot import Snapshot
from console.presentation.main_actions import MAIN_ACTIONS, MainAction, choose_main_action
from console.presentation.node_summary import Fact, NodeSummary
from console.presentation.tiers import Usage
from console.tui.commands import COMMANDS_BY_ID
from console.tui.keymap import Keymap
from console.tui.screens.dashboard.tables import make_cell
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, cut_lines, draw_line, draw_paragraph, make_key_hint, pad_to_width

MIN_LABEL_WIDTH = 13
MAX_LABEL_WIDTH = 22
MAX_LINES_OF_FACT = 3


def draw_summary(summary: NodeSummary, width: int, height: int) -> list[Content]:
    """The facts that fit. Long texts are wrapped only with the lines that no further fact needs."""
    facts = summary.facts[:height]
    label_width = min(MAX_LABEL_WIDTH, max([MIN_LABEL_WIDTH, *(cell_len(fact.label) + 2 for fact in facts)]))
    free = height - len(facts)
    lines = []
    for fact in facts:
        wrapped = _draw_fact(fact, label_width, width)
        shown = cut_lines(wrapped, min(1 + free, MAX_LINES_OF_FACT))
        free -= len(shown) - 1
        lines += [line.truncate(width, ellipsis=True) for line in shown]
    return lines


def name_own_actions(snapshot: Snapshot, selected: str) -> dict[str, str]:
    """The labels of the main actions whose target is the selected node, by the id of their command."""
    return {id: choice.label for id, choice in _list_choices(snapshot, selected) if choice.target == selected}


def draw_action_keys(snapshot: Snapshot, selected: str, keymap: Keymap, width: int) -> Content:
    """The other main actions, which are those for the replica set. They name their targets if there is room."""
    forms = (("step-down", "add-secondary"), ("step-down",), ())
    lines = (draw_line(*_list_keys(snapshot, selected, keymap, named)) for named in forms)
    return next((line for line in lines if line.cell_length <= width), Content(""))


def _list_choices(snapshot: Snapshot, selected: str) -> Iterator[tuple[str, MainAction]]:
    """The main actions that have a plan, each with the id of its command."""
    for name in MAIN_ACTIONS:
        choice = choose_main_action(snapshot, name, selected)
        if not choice.problem:
            yield f"dashboard.{name}", choice


def _list_keys(snapshot: Snapshot, selected: str, keymap: Keymap, named: Sequence[str]) -> Iterator[Cell]:
    for id, choice in _list_choices(snapshot, selected):
        if choice.target != selected and (key := keymap.get_main_key(COMMANDS_BY_ID[id])):
            title = f"{choice.label} {choice.target}".strip() if choice.action in named else choice.label
            yield from make_key_hint(key, title)


def _draw_fact(fact: Fact, label_width: int, width: int) -> list[Content]:
    """Draw one fact. If it is too long, its last value is wrapped; a usage loses its bar instead."""
    label = Cell(pad_to_width(f" {fact.label} ", label_width + 1), styles.MUTED)
    values = [value for value in fact.values if value != ""]
    *first, last = [make_cell(value) for value in values] or [Cell("")]
    prefix = [label, *_separate(first)]
    line = draw_line(*prefix, last)
    if line.cell_length <= width:
        return [line]
    if isinstance(values[-1], Usage):
        return [draw_line(*prefix, Cell(last.text.rstrip("━─ "), last.style))]
    return draw_paragraph(prefix, last.text, width - 2, last.style, indent=label_width + 1).split("\n")


def _separate(cells: Sequence[Cell]) -> Iterator[Cell]:
    for cell in cells:
        yield cell
        yield Cell(" ")
