"""The JSON Schema of runbook files, for editors."""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from console.base.toml.decode import KEY_ALIASES
from console.change.planning.registry import ACTIONS
from console.change.runbook.conditions import CONDITIONS, LOOP_CONDITIONS, URL_CONDITION, VERSION_CONDITIONS
from console.change.runbook.machines import ROLE_BY_SELECTOR
from console.change.runbook.selectors import LOOP_SELECTORS, SELECTORS
from console.change.runbook.tables import (
    CONSOLE_PLACE,
    STAGE_KINDS,
    STAGE_KINDS_BY_FIELD,
    SUBSTITUTE_BY_KIND,
    RunbookTable,
)
from console.change.values.action import Action

Schema = dict[str, Any]
SCHEMA_DIALECT = "https://json-schema.org/draft/2020-12/schema"
SCHEMA_FILE = "runbook.schema.json"
"""The name of the schema's file, in the folder of the bundled runbooks."""
FIELD_DESCRIPTIONS: Mapping[str, Mapping[str, str]] = {
    "RunbookTable": {
        "title": "Short title of the runbook.",
        "purpose": "Purpose, in one or two sentences.",
        "about": "Longer description, in several paragraphs.",
        "use_when": "When to use it.",
        "not_when": "When not to use it.",
        "will_not": "What the runbook does not do.",
        "parameters": "Values that the operator gives for a run; `{name}` is replaced by the value.",
        "rehearsal": "Prepares the embedded lab for a rehearsal.",
        "stages": "Run in order; each is planned when it is reached.",
    },
    "RehearsalTable": {
        "breaks": "Lab nodes whose process is killed.",
        "until": "Condition to wait for before the first stage.",
        "with": "Parameters of the rehearsal.",
    },
    "ParameterTable": {
        "name": "Name; use it in braces where the value belongs.",
        "type": "Type of the value; a named node must exist when the run starts.",
        "says": "Description, with the unit.",
        "default": "Default; without one, a value is required.",
        "choices": "Allowed values.",
        "required_unless": "Other parameters: a value is required unless one of them is given.",
        "like": "A parameter for a member: if this one is empty, it gets that member's setting of the same name.",
        "proposal": "For a command: the form fills in the one that installs the updates of the hosts' packages.",
    },
    "StageTable": {
        "name": "Short name of the stage.",
        "says": "Explains the stage to the operator.",
        "action": "Action to run.",
        "on": "Target of the action, command or copy: a selector, a parameter in braces, a name, or `this machine`.",
        "command": "Program and arguments, which no shell reads; or a parameter of the type `command` in braces.",
        "user": "User of the command on a host (default: root); `you` is your login, without sudo.",
        "read_only": "The command changes nothing, so it is safe on a machine in service.",
        "folder": "Absolute path of the folder in which the command and its rollback start.",
        "copy": "File of the console's machine to copy; a relative path begins at the folder of the runbook.",
        "to": "Absolute path that the copied file gets on the host.",
        "owner": "`USER` or `USER:GROUP` of the copied file (default: as the present file, or root).",
        "mode": "Mode of the copied file, such as `640` (default: as the present file, or as its source).",
        "headers": "Headers of the request; a secret is written as `{ file = PATH }`.",
        "packages": "It installs packages: the command waits for their lock, and stopped services stay stopped.",
        "download": "A parameter with a `proposal`, in braces: if it has that value, all hosts fetch their updates.",
        "reboot": "Reboot the host of the target: `auto` (if that is due), `always` or `never`.",
        "url": "For `the URL answers`: a path on the target or the site, or a complete URL.",
        "expect_status": "Status codes and ranges that the URL may answer with (default: 200-299).",
        "expect": "Text that the answer of the URL must contain.",
        "with": "Parameters of the action.",
        "check": "Condition that must hold when the stage is reached.",
        "wait": "Condition to wait for.",
        "patience_s": "Time limit for `wait`, `command` or `reboot`: seconds, a duration, or a parameter in braces.",
        "steady_s": "Time for which the condition must keep holding, in seconds.",
        "question": "Question to the operator: yes continues, no stops.",
        "manual": "Manual task, which the operator confirms when it is done.",
        "each": "Targets for which `stages` run, one after the other; `{target}` is replaced by the current one.",
        "only": "Parameter in braces with the names of the targets to include; if its value is empty, all are.",
        "also": "For `each machine`: parameter in braces with load balancers whose machines are included, too.",
        "stages": "Stages to run for each target.",
        "unless": "The stage is left out if this condition holds.",
        "without_lease": "Run the action even if the lease cannot be acquired.",
        "measure": "Measure the effect of the action on clients, and compare it with earlier results.",
        "approval": "Another user must approve the stage in their own console.",
        "downtime": "A question asks for consent to a planned downtime; `maint`, `ready` or a task is part of it.",
        "rollback": "Command or manual task that reverses this stage in a rollback of the run.",
    },
}


def make_schema() -> Schema:
    """The schema in draft 2020-12, without `const` and `if`, which older editors do not support."""
    tables: dict[str, Schema] = msgspec.json.schema(RunbookTable)["$defs"]
    for name, table in tables.items():
        for field, description in FIELD_DESCRIPTIONS.get(name, {}).items():
            if field in table["properties"]:
                table["properties"][field]["description"] = description
        for property in table["properties"].values():
            if property.get("default") in ("", None, [], {}):
                property.pop("default", None)  # editors should not offer an empty default
        fields = table["properties"]
        fields |= {alias: fields[field] for field in fields for alias in KEY_ALIASES.get(field, ())}
    tables["RunbookTable"]["properties"]["stages"]["minItems"] = 1
    until = tables["RehearsalTable"]["properties"]["until"]
    until["enum"] = sorted(CONDITIONS)
    outer = tables["StageTable"]
    tables["StageTable"] = _make_stage_schema(outer, STAGE_KINDS)
    tables["Parameters"] = {"allOf": [_make_with_schema(action) for action in ACTIONS]}
    tables["StageWithinEach"] = _make_stage_schema(outer, [kind for kind in STAGE_KINDS if kind != "each"])
    return {"$schema": SCHEMA_DIALECT, "title": "A runbook", "$ref": "#/$defs/RunbookTable", "$defs": tables}


def encode_schema() -> bytes:
    """Content of the schema file."""
    return msgspec.json.format(msgspec.json.encode(make_schema(), order="sorted"), indent=2) + b"\n"


def _make_stage_schema(table: Schema, kinds: Iterable[str]) -> Schema:
    """Schema of a stage with exactly one of these kinds."""
    kinds = tuple(kinds)
    fields = dict(table["properties"])
    within_each = () if "each" in kinds else LOOP_CONDITIONS
    for field in ("check", "wait", "unless"):
        fields[field] = {
            **fields[field],
            "type": "string",
            "enum": sorted({*CONDITIONS, URL_CONDITION, *VERSION_CONDITIONS, *within_each}),
        }
    for field in ("question", "manual"):
        fields[field] = {**fields[field], "minLength": 1}
    timeout = [{"type": "number"}, {"type": "string", "pattern": r"^(\d|\{)"}]
    fields |= {field: {**fields[field], "anyOf": timeout} for field in ("patience_s", *KEY_ALIASES["patience_s"])}
    fields["action"] = {**fields["action"], "enum": [action.name for action in ACTIONS]}
    selectors = sorted({*SELECTORS, CONSOLE_PLACE, *(ROLE_BY_SELECTOR if within_each else ())})
    fields["on"] = {**fields["on"], "anyOf": [{"enum": selectors}, {"type": "string", "minLength": 1}]}
    fields["each"] = {**fields["each"], "enum": sorted(LOOP_SELECTORS)}
    fields["stages"] = {**fields["stages"], "minItems": 1, "items": {"$ref": "#/$defs/StageWithinEach"}}
    if "each" not in kinds:
        del fields["each"], fields["only"], fields["also"], fields["stages"]
    return {
        **table,
        "properties": fields,
        "oneOf": [_require_kind(kind) for kind in kinds],
        "allOf": [
            {"anyOf": [_forbid("command"), {"required": ["on"]}]},
            {"anyOf": [_forbid("copy"), {"required": ["on", "to"]}]},
            {"anyOf": [_forbid("action"), {"required": ["on"]}]},
            *([{"anyOf": [_forbid("each"), {"required": ["stages"]}]}] if "each" in kinds else []),
            *(
                {"anyOf": [_forbid(field), *_require_any(kinds, allowed)]}
                for field, allowed in STAGE_KINDS_BY_FIELD.items()
            ),
            {"$ref": "#/$defs/Parameters"},
        ],
    }


def _require_kind(kind: str) -> Schema:
    """Return the schema of a stage that has this kind, and not only as the substitute of another one."""
    others = [_forbid(main) for main, substitute in SUBSTITUTE_BY_KIND.items() if substitute == kind]
    return {"required": [kind], "allOf": others} if others else {"required": [kind]}


def _forbid(field: str) -> Schema:
    """Return the schema of a stage in which this field is missing or false."""
    return {"not": {"required": [field], "properties": {field: {"not": {"enum": [False]}}}}}


def _require_any(kinds: Iterable[str], allowed: Iterable[str]) -> list[Schema]:
    return [{"required": [kind]} for kind in allowed if kind in kinds]


def _make_with_schema(action: Action) -> Schema:
    """Schema of `with` for stages with this action."""
    known = {parameter.name: {"description": parameter.help} for parameter in action.parameters}
    given = {"properties": known, "additionalProperties": False}
    other = {"not": {"required": ["action"], "properties": {"action": {"enum": [action.name]}}}}
    return {"anyOf": [other, {"properties": {"with": given}}]}
