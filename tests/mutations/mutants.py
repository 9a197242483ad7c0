"""Generates mutations, and builds them into a syntax tree as switches. No file is changed.

mutmut skips properties and other decorated functions; Cosmic Ray edits the files and starts pytest for each mutation.
"""

import ast
import hashlib
import operator
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

SWITCH = "__mutation_switch__"
"""The global name by which instrumented code calls `Switchboard.evaluate`."""

Variant = Callable[..., Any]
VARIANTS: dict[str, tuple[Variant, Variant]] = {
    "always true": (lambda value: value, lambda value: value or True),
    "always false": (lambda value: value, lambda value: value and False),
    "< becomes <=": (operator.lt, operator.le),
    "<= becomes <": (operator.le, operator.lt),
    "> becomes >=": (operator.gt, operator.ge),
    ">= becomes >": (operator.ge, operator.gt),
    "- becomes +": (operator.sub, operator.add),
    "one more": (lambda number: number, lambda number: number + 1),
    "opposite function": (lambda function: function, {min: max, max: min, any: all, all: any}.get),
    "statement removed": (lambda: True, lambda: False),
    "items removed": (lambda *items: items, lambda *_: ()),
}
"""By kind of mutation, the original and the mutated result for the same operands."""
BOUNDARIES = {ast.Lt: "< becomes <=", ast.LtE: "<= becomes <", ast.Gt: "> becomes >=", ast.GtE: ">= becomes >"}


@dataclass(frozen=True, eq=False)
class Mutation:
    """One small change at one place."""

    key: str
    """Depends on the file and the shape of the statement, not on names, texts or line numbers."""
    path: str
    kind: str
    node: ast.AST
    description: str


class Switchboard:
    """Selects the active mutation. While there is none, it notes those that would change a value."""

    def __init__(self) -> None:
        self.active = ""
        self.effective: set[str] = set()

    def evaluate(self, key: str, kind: str, *operands: Any) -> Any:
        original, mutated = VARIANTS[kind]
        if key == self.active:
            return mutated(*operands)
        result = original(*operands)
        if not self.active and key not in self.effective:
            try:
                other = mutated(*operands)
            except TypeError:
                other = TypeError
            if other is not result and other != result:
                self.effective.add(key)
        return result


def find_mutations(path: str, tree: ast.Module) -> Iterator[Mutation]:
    """Every mutation inside the functions of a module."""
    occurrences: Counter[str] = Counter()
    for statement, parent, node in _walk(tree, None):
        for kind in _list_kinds(parent, node):
            header = (child for child in ast.iter_child_nodes(statement) if isinstance(child, ast.expr))
            shape = " ".join((path, kind, *(type(part).__name__ for child in header for part in ast.walk(child))))
            occurrences[shape] += 1
            key = hashlib.sha256(f"{shape} {occurrences[shape]}".encode()).hexdigest()[:10]
            yield Mutation(key, path, kind, node, f"{path}:{node.lineno}: {kind}: {ast.unparse(node)[:80]}")


def choose_sample(mutations: list[Mutation], count: int, seed: int) -> list[Mutation]:
    """A random sample that changes little when the source changes."""
    return sorted(mutations, key=lambda mutation: hashlib.sha256(f"{seed} {mutation.key}".encode()).digest())[:count]


def instrument(tree: ast.Module, mutations: list[Mutation]) -> ast.Module:
    """Add a switch for each of these mutations, which must be in the order in which they were found."""
    by_node: dict[ast.AST, list[Mutation]] = {}
    for mutation in mutations:
        by_node.setdefault(mutation.node, []).append(mutation)
    return ast.fix_missing_locations(_SwitchInserter(by_node).visit(tree))


class _SwitchInserter(ast.NodeTransformer):
    def __init__(self, mutations: Mapping[ast.AST, list[Mutation]]) -> None:
        self._mutations = mutations

    def visit(self, node: ast.AST) -> ast.AST:
        result = self.generic_visit(node)
        for mutation in self._mutations.get(node, ()):
            result = ast.copy_location(_insert_switch(mutation, result), node)
        return result


def _insert_switch(mutation: Mutation, node: Any) -> ast.AST:
    def call(*operands: ast.expr) -> ast.Call:
        arguments = [ast.Constant(mutation.key), ast.Constant(mutation.kind), *operands]
        return ast.Call(ast.Name(SWITCH, ast.Load()), arguments, [])

    if mutation.kind in BOUNDARIES.values():
        return call(node.left, *node.comparators)
    if mutation.kind == "- becomes +":
        return call(node.left, node.right)
    if mutation.kind == "statement removed":
        return ast.If(call(), [node], [])
    return ast.Starred(call(node), ast.Load()) if mutation.kind == "items removed" else call(node)


def _walk(parent: ast.AST, statement: ast.stmt | None) -> Iterator[tuple[ast.stmt, ast.AST, Any]]:
    """Statement, parent and node of everything inside functions, except signatures and the wording of messages."""
    is_function = isinstance(parent, ast.FunctionDef | ast.AsyncFunctionDef)
    for node in parent.body if is_function else ast.iter_child_nodes(parent):
        if _is_wording(node) or isinstance(node, ast.pattern):
            continue
        current = node if isinstance(node, ast.stmt) and (statement or is_function) else statement
        if current:
            yield current, parent, node
        yield from _walk(node, current)


def _is_wording(node: ast.AST) -> bool:
    """A text, or a choice between texts. An empty text often means "no problem", so that choice is mutated."""
    match node:
        case ast.JoinedStr() | ast.keyword(arg="value" | "limit" | "fix"):
            return True
        case ast.Constant(value=str(text)):
            return " " in text
        case ast.IfExp():
            return _is_wording(node.body) and _is_wording(node.orelse)
        case ast.BinOp():
            return _is_wording(node.left) or _is_wording(node.right)
    return False


def _list_kinds(parent: ast.AST, node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Compare(ops=[comparison]) if type(comparison) in BOUNDARIES:
            yield BOUNDARIES[type(comparison)]
        case ast.BinOp(op=ast.Sub()):
            yield "- becomes +"
        case ast.Constant(value=int()) if isinstance(parent, ast.BinOp | ast.Compare) and type(node.value) is int:
            yield "one more"
        case ast.Name(id="min" | "max" | "any" | "all"):
            yield "opposite function"
        case ast.Expr(value=ast.Call() | ast.Await() | ast.Yield() | ast.YieldFrom()) | ast.Raise() | ast.AugAssign():
            yield "statement removed"
        case ast.Starred() | ast.Call() if _is_open_list(parent):
            yield "items removed"
    yield from _list_forced_results(parent, node)


def _is_open_list(node: ast.AST) -> bool:
    """A sequence without a fixed length, such as the checks of a plan."""
    is_value = isinstance(node, ast.Tuple | ast.List) and isinstance(node.ctx, ast.Load)
    return is_value and any(isinstance(item, ast.Starred) for item in node.elts)


def _list_forced_results(parent: ast.AST, node: ast.AST) -> tuple[str, ...]:
    if isinstance(node, ast.Constant) and isinstance(node.value, bool) and not isinstance(parent, ast.While):
        return ("always false" if node.value else "always true",)
    if not isinstance(node, ast.expr) or isinstance(node, ast.Constant | ast.Tuple):
        return ()
    if isinstance(parent, ast.BoolOp):  # as if this operand were missing
        return ("always true" if isinstance(parent.op, ast.And) else "always false",)
    is_condition = node is getattr(parent, "test", None) or node in getattr(parent, "ifs", ())
    is_boolean = isinstance(node, ast.Compare) or isinstance(getattr(node, "op", None), ast.Not)
    is_verdict = isinstance(parent, ast.keyword) and parent.arg == "ok"
    return ("always true", "always false") if is_condition or is_boolean or is_verdict else ()
