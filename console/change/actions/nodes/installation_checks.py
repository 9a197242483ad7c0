"""Compares the version, the key and other files of application servers."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.values.plan import Check
from console.cluster.installations import (
    join_server_names,
    list_differences,
    list_servers_reporting_item,
)
from console.cluster.snapshot import AppServer, Snapshot
from console.cluster.snapshot.installation import ComparedItemKind, Installation

NO_APPLICATION_FIX = "add [application] to the cluster file"
NO_VERSION_FIX = "set `version_file` in [application]"
SAME_ON_ALL_SERVERS_TEXT = "the same on all servers"


def check_items(snapshot: Snapshot, own: Installation) -> Iterator[Check]:
    if own.reason:
        yield _make_warning(f"files of {own.node}", f"not checked: {own.reason}")
    differences = {d.item.title: d for d in list_differences(snapshot) if d.node == own.node}
    for item in own.items:
        if item.is_default_path_missing and not list_servers_reporting_item(snapshot, item):
            continue
        name = f"{item.title} of {own.node}"
        difference = differences.get(item.title)
        equal = [other.node for other in snapshot.installations if other.node != own.node and item in other.items]
        if difference and item.kind is ComparedItemKind.KEY_FILE and not difference.is_expected_value_unknown:
            fix = "save the wrong key, then replace it with the one that the data was written with"
            yield Check(name=name, ok=False, actual=difference.description, expected=SAME_ON_ALL_SERVERS_TEXT, fix=fix)
        elif difference:
            yield _make_warning(name, difference.description)
        elif item.kind is ComparedItemKind.KEY_FILE and (item.read_error or not equal):
            continue  # the rule `check_installation` reports it
        elif item.read_error or not equal:
            yield _make_warning(name, f"not checked: {item.read_error or 'not read on another server in service'}")
        else:
            value = f"the same as on {join_server_names(equal)}"
            yield Check(name=name, ok=True, actual=value, expected=SAME_ON_ALL_SERVERS_TEXT)


def _make_warning(name: str, value: str) -> Check:
    return Check(name=name, ok=False, actual=value, expected=SAME_ON_ALL_SERVERS_TEXT, is_warning_only=True)


def check_same_files(snapshot: Snapshot, servers: Sequence[AppServer]) -> Check:
    """Check that these servers can serve together. What none of them lets the console read is only a warning."""
    names = {server.name for server in servers}
    own = replace(snapshot, installations=tuple(each for each in snapshot.installations if each.node in names))
    check = Check(
        name="version, key and files of the servers",
        ok=True,
        actual="the same" if len(names) > 1 else "there is only one server",
        expected="the same",
        fix="correct this on the hosts",
    )
    if problems := list(_list_file_problems(own)):
        return replace(check, ok=False, actual="; ".join(problems))
    if len(names) > 1 and (gaps := dict(_list_gaps(own, names))):
        actual = f"not compared: {join_names(gaps)}"
        return replace(check, ok=False, actual=actual, fix=join_names(gaps.values()), is_warning_only=True)
    return check


def _list_file_problems(snapshot: Snapshot) -> Iterator[str]:
    yield from (f"the {d.item.title} of {d.node} {d.description}" for d in list_differences(snapshot))
    for installation in snapshot.installations:
        if installation.reason:
            yield f"{installation.node} cannot be read: {installation.reason}"
            continue
        for item in installation.items:
            if item.read_error and list_servers_reporting_item(snapshot, item):
                yield f"the {item.title} of {installation.node} cannot be read: {item.read_error}"


def _list_gaps(snapshot: Snapshot, names: set[str]) -> Iterator[tuple[str, str]]:
    """What was not compared, and how to change that. A usual file that no server has is no gap, unless it is needed."""
    if not snapshot.installations:
        yield "all files", NO_APPLICATION_FIX
        return
    for name in names - {installation.node for installation in snapshot.installations}:
        yield f"the files of {name}", "give each server a `shell` in the cluster file"
    items = [item for installation in snapshot.installations for item in installation.items]
    for item in (item for item in items if item.read_error):
        if not item.is_default_path_missing:
            yield f"the {item.title}", "run `watchkeeper config test` for the reason"
        elif item.kind in (ComparedItemKind.KEY_FILE, ComparedItemKind.VERSION):
            yield f"the {item.title}", "correct the paths in [application]"
    if all(item.kind is not ComparedItemKind.VERSION for item in items):
        yield "the version", NO_VERSION_FIX
