"""The parts of the docs that are made from the project itself, such as actions and findings.

`make documents` writes them and the runbook schema; tests compare them.
"""

import re
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path

from console.change.planning.registry import ACTIONS
from console.change.runbook import schema
from console.change.values.action import Parameter
from console.cluster.findings.finding import FINDING_TYPES
from console.ports.protocols.declaration import CAPABILITIES
from tests.api_reference import describe_api
from tests.faults.catalogue import tabulate_marks

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
ANIMATION = ROOT / "screenshots/animation.svg"
SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z`])")
CODE_BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)


def list_shell_lines(path: Path) -> Iterator[str]:
    """What a reader types: each line of a code block without a language, and after `$` in a `console` block."""
    for language, block in CODE_BLOCK.findall(path.read_text("utf-8")):
        for line in map(str.strip, block.replace("\\\n", " ").splitlines()):
            if not language or (language == "console" and line.startswith("$ ")):
                yield line.removeprefix("$ ")


def list_findings() -> str:
    """A table for each section, from the declarations in the code."""
    sections: dict[str, list[str]] = {}
    import_module("console.cluster.findings")
    for declared in sorted(
        FINDING_TYPES.values(), key=lambda declared: (min(declared.rank_by_severity.values()), declared.code)
    ):
        meaning = SENTENCE_END.split(" ".join((declared.detect.__doc__ or "").split()))[0]
        row = f"| `{declared.code}` | {', '.join(declared.rank_by_severity)} | {meaning} |\n"
        sections.setdefault(import_module(declared.detect.__module__).DOCS_SECTION_TITLE, []).append(row)
    head = "| code | severity | meaning |\n|---|---|---|\n"
    return "\n".join(f"## {title}\n\n{head}{''.join(rows)}" for title, rows in sorted(sections.items()))


def list_actions() -> str:
    """One row for each action."""
    rows = ["| action | effect | capability of the plugin |", "|---|---|---|"]
    for action in ACTIONS:
        target = {"app": "SERVER", "replica_set": "MEMBER"}.get(action.tier, action.tier.upper())
        needs = ", ".join(CAPABILITIES[protocol].name for protocol in action.capabilities)
        rows.append(
            f"| `{action.name} {target if action.needs_target else f'[{target}]'}` | {action.description} | {needs} |"
        )
    return "\n".join(rows)


def describe_option(option: Parameter) -> str:
    """The cells for default, values and meaning. A default such as -1 is replaced by what its help says of it."""
    default = "none" if option.default == "" else f"`{option.format_value(option.default)}`"
    meaning = option.help
    if special := re.search(rf"; {re.escape(default.strip('`'))}: ([^;]+)$", meaning):
        default = special[1]
        meaning = meaning[: special.start()]
    if option.propose_value:
        default = "depends on the cluster"
    minimum = option.minimum
    if special and minimum == option.default == -1:
        minimum = 0
    limits = " to ".join(option.format_value(limit) for limit in (minimum, option.maximum) if limit is not None)
    values = ", ".join(f"`{choice}`" for choice in option.choices) or limits
    return f"{default} | {values} | {meaning}"


def list_options() -> str:
    """One row for each option, with all actions in which it is the same."""
    actions_by_option: dict[tuple[str, str], list[str]] = {}
    for action in ACTIONS:
        for option in action.parameters:
            scope = {"app": " SERVER", "replica_set": " MEMBER"}.get(option.tier or "", "")
            actions_by_option.setdefault((option.name, describe_option(option)), []).append(action.name + scope)
    rows = [
        f"| `--{name}` | {', '.join(actions)} | {cells} |"
        for (name, cells), actions in sorted(actions_by_option.items())
    ]
    return "\n".join(["| option | of | default | values | meaning |", "|---|---|---|---|---|", *rows])


GENERATED: dict[str, Callable[[], str]] = {
    "actions": list_actions,
    "api": describe_api,
    "faults": tabulate_marks,
    "findings": list_findings,
    "options": list_options,
}
"""By the name in the comments around a part."""
PAGES = {
    "actions": DOCS / "reference/actions.md",
    "api": DOCS / "development/plugin-api.md",
    "faults": DOCS / "development/testing.md",
    "findings": DOCS / "reference/findings.md",
    "options": DOCS / "reference/actions.md",
}


def written(name: str) -> str:
    """The text of a part's page, with the part as it should be."""
    begin, end = f"<!-- {name} -->", f"<!-- /{name} -->"
    head, _, rest = PAGES[name].read_text("utf-8").partition(begin)
    assert end in rest, f"add the lines {begin} and {end} to {PAGES[name].relative_to(ROOT)}"
    return f"{head}{begin}\n\n{GENERATED[name]().strip()}\n\n{end}{rest.split(end)[1]}"


if __name__ == "__main__":
    for part, page in PAGES.items():
        page.write_text(written(part), "utf-8")
    (ROOT / "console/change/runbook/bundled" / schema.SCHEMA_FILE).write_bytes(schema.encode_schema())
