"""Compares the current interface with the released one: what is missing or stricter; additions are allowed."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from typing import Any

from console.base.values.reason import from_stored_text

Shape = dict[str, list[str]]
"""The types that a script finds at each path of a document; `absent` where the key is not always there."""


def breaks(released: Any, now: Any, where: str) -> Iterator[str]:
    """Each difference that would break an existing user, script or plugin."""
    if not isinstance(released, dict) or not isinstance(now, dict):
        if isinstance(released, list) and isinstance(now, list):
            yield from (f"{where}: {item} is gone" for item in released if item not in now)
        elif released != now:
            yield f"{where}: was {released}, is {now}"
        return
    for key, value in released.items():
        if key == "required":
            yield from (f"{where}: {name} is now required" for name in now.get(key, []) if name not in value)
        elif key == "choices":
            yield from _narrower(value, now.get(key, []), where)
        elif key not in now:
            yield f"{where}: {key} is gone"
        else:
            yield from breaks(value, now[key], f"{where}: {key}")


def lost(old: Any, new: Any, path: str = "$") -> list[str]:
    """Values that the released version stored differently. `test_stored_questions.py` compares the requests."""
    if path.endswith(".request") and isinstance(old, dict) and old["topic"] == "stop":
        return lost(old["member"], new["member"], path)
    if isinstance(old, dict) and isinstance(new, dict):
        return [one for key in old for one in lost(old[key], new.get(key, "absent"), f"{path}.{key}")]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [one for place, item in enumerate(old) for one in lost(item, new[place], f"{path}[{place}]")]
    if isinstance(old, str) and isinstance(new, str) and from_stored_text(old) == from_stored_text(new):
        return []  # a reason is stored with its code, and compared by its words
    return [] if old == new else [f"{path}: {old!r} became {new!r}"]


def count_facts(stored: Any) -> Counter[object]:
    """The values in stored inspections, wherever they are, without their requests and without empty values."""
    if isinstance(stored, dict):
        return count_facts([value for key, value in stored.items() if key != "request"])
    if isinstance(stored, list):
        return sum(map(count_facts, stored), Counter())
    if stored is None or stored == "":
        return Counter()
    return Counter([from_stored_text(stored) if isinstance(stored, str) else stored])


def _narrower(released: list[str], now: list[str], where: str) -> Iterator[str]:
    if now and not released:
        yield f"{where}: took any value, and now only {', '.join(now)}"
    elif now:
        yield from (f"{where}: {word} is no longer accepted" for word in released if word not in now)


def shape(documents: Iterable[object], named: Collection[str] = ()) -> Shape:
    """The types at each path of these documents; at the paths `named`, keys are names of nodes and the like."""
    types: dict[str, set[str]] = {}
    keys: dict[str, list[set[str]]] = {}
    rest = [("$", document) for document in documents]
    while rest:
        path, value = rest.pop()
        types.setdefault(path, set()).add(_type(value))
        if isinstance(value, list):
            rest += [(f"{path}[]", item) for item in value]
        elif isinstance(value, dict) and path in named:
            rest += [(f"{path}.*", item) for item in value.values()]
        elif isinstance(value, dict):
            keys.setdefault(path, []).append(set(value))
            rest += [(f"{path}.{key}", item) for key, item in value.items()]
    for path, found in keys.items():
        for key in set().union(*found) - set.intersection(*found):
            types[f"{path}.{key}"].add("absent")
    return {path: sorted(found) for path, found in sorted(types.items())}


def document_breaks(released: Shape, now: Shape) -> Iterator[str]:
    """Missing keys, and values of a type that did not occur before; parts that no sample contains are skipped."""
    for path, types in released.items():
        parent = path.rpartition(".")[0]
        if path in now:
            new = [kind for kind in now[path] if kind not in types and not (kind == "integer" and "number" in types)]
            if new:
                yield f"{path} was {' or '.join(types)}, is now also {' or '.join(new)}"
        elif (
            "absent" not in types
            and not path.endswith(("[]", ".*"))
            and any(other.startswith(f"{parent}.") for other in now)
        ):
            yield f"{path} is gone"


def _type(value: object) -> str:
    if value is None or isinstance(value, bool):
        return "null" if value is None else "boolean"
    names = {int: "integer", float: "number", str: "string", list: "array", dict: "object"}
    return names[type(value)]
