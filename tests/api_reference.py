"""Makes the reference of `console.api` from the source."""

import ast
import inspect
import sys
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from console import api

ROOT = Path(__file__).resolve().parents[1]
NAMES = sorted(name for name, value in vars(api).items() if not name.startswith("_") and not inspect.ismodule(value))
Function = ast.FunctionDef | ast.AsyncFunctionDef


class Definition(NamedTuple):
    path: Path
    node: ast.stmt
    description: str


@cache
def read_definitions(module: str) -> dict[str, Definition]:
    path = Path(inspect.getfile(sys.modules[module]))
    definitions = {}
    for node, following in pairwise([*ast.parse(path.read_text("utf-8")).body, None]):
        match node, following:
            case ast.Assign(targets=[ast.Name(name)]), ast.Expr(ast.Constant(str(description))):
                definitions[name] = Definition(path, node, description)
            case ast.ClassDef() | ast.FunctionDef() | ast.AsyncFunctionDef(), _:
                definitions[node.name] = Definition(path, node, ast.get_docstring(node) or "")
    return definitions


def find_definition(name: str) -> Definition:
    value = getattr(api, name)
    if inspect.isclass(value) or inspect.isfunction(value):
        return read_definitions(value.__module__)[value.__name__]
    for module in sorted(sys.modules):
        exports = module.startswith("console.") and vars(sys.modules[module]).get(name) is value
        if exports and name in read_definitions(module):
            return read_definitions(module)[name]
    raise LookupError(f"{name} has no docstring")


def list_protocol_methods(name: str) -> list[Function]:
    """Empty if the name is not that of a protocol."""
    if not getattr(getattr(api, name), "_is_protocol", False):
        return []
    return [node for node in find_definition(name).node.body if isinstance(node, Function)]


def describe_function(node: Function) -> str:
    prefixes = [f"@{ast.unparse(decorator)} " for decorator in node.decorator_list]
    prefixes += ["async "] if isinstance(node, ast.AsyncFunctionDef) else []
    signature = f"{''.join(prefixes)}{node.name}({ast.unparse(node.args)}) -> {ast.unparse(node.returns)}"
    return f"- `{signature}`<br>\n  {' '.join((ast.get_docstring(node) or '').split())}"


def describe_api() -> str:
    protocols, functions, types = ["## Protocols"], ["\n## Functions\n"], ["\n## Types, errors and constants\n"]
    for name in NAMES:
        path, node, description = find_definition(name)
        if methods := list_protocol_methods(name):
            protocols += [f"\n### {name}\n\n{description}\n", *map(describe_function, methods)]
        elif isinstance(node, Function):
            functions.append(describe_function(node))
        else:
            summary = " ".join(description.partition("\n\n")[0].split())
            types.append(f"- [`{name}`](../{path.relative_to(ROOT)}): {summary}")
    return "\n".join([*protocols, *functions, *types])
