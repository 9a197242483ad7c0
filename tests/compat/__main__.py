"""Records the present interface and stored data: `python -m tests.compat NAME PREVIOUS`, right before a release.

`documents.json` is copied from the previous release. Add new keys by hand: no sample contains all of them.
"""

import json
import sys

from console.change.model.operation import Operation
from console.change.model.proof import Proof
from console.change.planning.plan_storage import encode_plan, index_classes_by_tag
from console.ports import protocols
from tests.change.planning.test_plan_storage import built, plan_with
from tests.compat.conftest import RELEASED, read_released
from tests.compat.interface import interface
from tests.compat.recording import record_fields
from tests.compat.state import record_state


def steps() -> dict[str, list[object]]:
    """Every op and every proof as it is stored, with no field at its default."""
    found: dict[str, list[object]] = {}
    for field, port, method in (("op", Operation, "apply"), ("proof", Proof, "look")):
        kinds = [kind for kind in index_classes_by_tag(port).values() if hasattr(kind, method)]
        found[field] = [encode_plan(plan_with(**{field: built(kind)}))["steps"][0][field] for kind in kinds]
    return found


def record(release: str, previous: str) -> None:
    """Writes the directory of a release."""
    names = {*read_released(previous, "interface")["plugin API"]}
    names |= {f"{protocols.__name__}:{name}" for name in protocols.__all__}
    files = {
        "runs": record_state(RELEASED / release / "state"),
        "interface": interface(names),
        "steps": steps(),
        "documents": read_released(previous, "documents"),
    }
    record_fields()
    for name, value in files.items():
        text = json.dumps(value, indent=1, sort_keys=True, ensure_ascii=False)
        (RELEASED / release / f"{name}.json").write_text(text + "\n", "utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    record(*sys.argv[1:])
