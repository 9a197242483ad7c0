"""The parts of the docs that are made from the project itself: keys and findings.

`make documents` writes them and the runbook schema; tests compare them.
"""

from collections.abc import Callable
from functools import partial
from importlib import import_module
from pathlib import Path

from console.change.model.action import Action
from console.change.planning.registry import ACTIONS
from console.change.runbook import schema
from console.cluster.diagnoses.finding import FINDING_TYPES
from console.ports.protocols.declaration import CAPABILITIES
from console.tui.key_table import format_default_keys
from tests.api_reference import describe_api
from tests.faults.catalogue import tabulate_marks

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"


def list_findings() -> str:
    """A table for each section, from the declarations in the code."""
    sections: dict[str, list[str]] = {}
    import_module("console.cluster.diagnoses")
    for declared in sorted(
        FINDING_TYPES.values(), key=lambda declared: (min(declared.rank_by_severity.values()), declared.code)
    ):
        meaning = " ".join((declared.detect.__doc__ or "").split())
        row = f"| `{declared.code}` | {', '.join(declared.rank_by_severity)} | {meaning} | {declared.advice} |\n"
        sections.setdefault(import_module(declared.detect.__module__).DOCS_SECTION_TITLE, []).append(row)
    head = "| code | severity | meaning | what to do |\n|---|---|---|---|\n"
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


def list_options(action: Action) -> str:
    """One row for each parameter."""
    rows = [f"| option of `{action.name}` | default | values | meaning |", "|---|---|---|---|"]
    for option in action.parameters:
        default = "none" if option.default == "" else f"`{option.format_value(option.default)}`"
        limits = " to ".join(
            option.format_value(limit) for limit in (option.minimum, option.maximum) if limit is not None
        )
        values = ", ".join(f"`{choice}`" for choice in option.choices) or limits
        scope = {"app": " (application servers only)", "replica_set": " (members only)"}.get(option.tier or "", "")
        rows.append(f"| `--{option.name}` | {default} | {values} | {option.help}{scope} |")
    return "\n".join(rows)


GENERATED: dict[str, Callable[[], str]] = {
    "api": describe_api,
    "faults": tabulate_marks,
    "keys": format_default_keys,
    "findings": list_findings,
}
"""By the name in the comments around a part."""
PAGES = {
    "api": DOCS / "plugin-api.md",
    "faults": DOCS / "limits.md",
    "keys": DOCS / "keys.md",
    "findings": DOCS / "findings.md",
}
ACTION_PARTS = {"actions": list_actions} | {
    f"options of {action.name}": partial(list_options, action) for action in ACTIONS if action.parameters
}
GENERATED |= ACTION_PARTS
PAGES |= dict.fromkeys(ACTION_PARTS, DOCS / "actions.md")


def written(name: str) -> str:
    """The text of a part's page, with the part as it should be."""
    begin, end = f"<!-- {name} -->", f"<!-- /{name} -->"
    head, _, rest = PAGES[name].read_text("utf-8").partition(begin)
    assert end in rest, f"add the lines {begin} and {end} to docs/{PAGES[name].name}"
    return f"{head}{begin}\n\n{GENERATED[name]().strip()}\n\n{end}{rest.split(end)[1]}"


if __name__ == "__main__":
    for part, page in PAGES.items():
        page.write_text(written(part), "utf-8")
    (ROOT / "console/runbooks" / schema.SCHEMA_FILE).write_bytes(schema.encode_schema())
