"""A failed check says what is wrong, and never begins with the opposite."""

import ast
import re
from pathlib import Path

import console
from console.change.values.plan import Check

CLAIM = Check(name="lb1 accepts changes", ok=False, actual="no", expected="yes", failure="lb1 accepts no changes")


def test_a_failed_claim_says_what_is_wrong() -> None:
    assert CLAIM.describe() == "lb1 accepts no changes"
    permission = Check(name="permission to resize db1", ok=False, actual="denied", expected="yes", fix="use sudo")
    assert permission.describe() == "permission to resize db1: denied (fix: use sudo)"


def test_a_slow_read_is_no_failure_of_the_claim() -> None:
    assert CLAIM.mark_if_unanswered("no answer within 2 s").describe().startswith("lb1 accepts changes: unknown")


def test_every_check_that_expects_yes_has_a_text_for_its_failure() -> None:
    """Only a permission is named by a noun, which is right also after a failure."""
    lacking = []
    for path in (Path(console.__file__).parent / "change").rglob("*.py"):
        if 'expected="yes"' not in (text := path.read_text()):
            continue
        for call in (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call)):
            values = {keyword.arg: ast.unparse(keyword.value) for keyword in call.keywords}
            is_permission = re.search("permission|denial", values.get("name", "") + values.get("actual", ""))
            if values.get("expected") == "'yes'" and "failure" not in values and not is_permission:
                lacking.append(f"{path.name}:{call.lineno}")
    assert lacking == []
