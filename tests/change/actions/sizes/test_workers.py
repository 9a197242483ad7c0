"""Workers against memory. Four workers use 88 MiB of a limit of 256 MiB, unless a test says otherwise."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.change.actions.sizes.checks import measure_memory_of_others
from console.change.actions.sizes.resize import ACTION
from console.change.actions.sizes.workers import check_memory_for_workers, list_worker_notes
from console.cluster.prediction import replace_member
from console.cluster.sizing import GIB, MIB, MONGOD_OVERHEAD_BYTES
from console.cluster.snapshot import Admin, Size
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, with_pools
from tests.cluster.small_site import make_small_site

SIZE = Size(memory_bytes=256 * MIB, workers=4)
SERVER = replace(calm().find_node("app2"), size=SIZE, service_memory_bytes=88 * MIB, memory_bytes=8 * GIB)


@pytest.mark.parametrize(
    ("wanted", "results"),
    [
        (Size(workers=10), ["ok"]),
        (Size(workers=11), ["warning"]),
        (Size(workers=24, memory_bytes=GIB), ["ok"]),
        (Size(memory_bytes=128 * MIB), ["ok"]),
        (Size(memory_bytes=90 * MIB), ["warning"]),
        (Size(memory_bytes=90 * MIB, workers=3), ["ok"]),
        (Size(workers=2), []),
        (Size(memory_bytes=GIB), []),
        (Size(cpus=4), []),
    ],
)
def test_more_workers_and_less_memory_are_compared(wanted: Size, results: list[str]) -> None:
    assert [check.result for check in check_memory_for_workers(SERVER, wanted, 0)] == results


def test_the_warning_has_both_sizes_and_the_number_that_fits() -> None:
    [check] = check_memory_for_workers(SERVER, Size(workers=24), 0)
    assert check.describe() == (
        "memory for 24 workers on app2: about 528 MiB, at the 22 MiB that one uses now "
        "(expected: at most 90% of the 256 MiB available; choose at most --workers 10, or more memory)"
    )


@pytest.mark.parametrize("size", [SIZE, Size(workers=4)])
def test_the_rest_of_the_machine_takes_memory_away(size: Size) -> None:
    [check] = check_memory_for_workers(replace(SERVER, size=size), Size(workers=8), 8 * GIB - 128 * MIB)
    assert (check.result, check.expected) == ("warning", "at most 90% of the 128 MiB available")


def test_a_member_on_the_same_machine_will_fill_its_cache() -> None:
    snapshot = make_small_site()
    server = next(node for node in snapshot.nodes if node.roles == ("app",))
    member = next(node for node in snapshot.nodes if node.roles == ("member",) and node.machine == server.machine)
    with_large_cache = replace_member(snapshot, member.name, cache_bytes=20 * GIB)
    assert measure_memory_of_others(snapshot, server) < 20 * GIB
    assert measure_memory_of_others(with_large_cache, server) >= 20 * GIB + MONGOD_OVERHEAD_BYTES


@pytest.mark.parametrize(
    "unknown", [{"service_memory_bytes": None}, {"size": Size(workers=4), "memory_bytes": None}], ids=["use", "size"]
)
def test_what_cannot_be_compared_is_not_checked(unknown: dict[str, object]) -> None:
    [check] = check_memory_for_workers(replace(SERVER, **unknown), Size(workers=8), 0)
    assert (check.result, check.actual.startswith("not checked: ")) == ("warning", True)


def test_unknown_workers_and_uncounted_sessions_are_named() -> None:
    without_workers = replace(SERVER, size=Size(memory_bytes=GIB))
    [note] = list_worker_notes(calm(), without_workers, Size(memory_bytes=512 * MIB))
    assert note.startswith("Not checked: whether all workers of app2 fit")
    [note] = list_worker_notes(calm(), SERVER, Size(workers=2))
    assert note.endswith("The sessions of app2 are not counted.")


@pytest.mark.parametrize(
    ("changes", "is_live", "wanted", "warnings"),
    [
        ({"sessions": 2}, True, {"workers": 8}, 1),
        ({"sessions": None}, True, {"workers": 8}, 1),
        ({"sessions": 2, "admin": Admin.MAINT}, True, {"workers": 8}, 1),
        ({"sessions": 0}, True, {"workers": 8}, 1),
        ({"sessions": 0, "admin": Admin.MAINT}, True, {"workers": 8}, 0),
        ({"sessions": 2}, False, {"workers": 8}, 0),
        ({"sessions": 2}, True, {"cpus": 8}, 0),
    ],
)
def test_a_live_change_of_workers_names_the_requests_in_flight(
    changes: dict[str, Any], is_live: bool, wanted: dict[str, int], warnings: int
) -> None:
    snapshot = with_pools(calm(), "app2", **changes)
    nodes = (replace(SERVER, can_resize_live=is_live) if node.name == "app2" else node for node in snapshot.nodes)
    plan = make_graded_plan(ACTION, replace(snapshot, nodes=tuple(nodes)), "app2", ACTION.parse_parameters(wanted))
    assert [check.result for check in plan.checks if "`maint app2` first" in check.fix] == ["warning"] * warnings
    assert plan.impact.grade != "safe" or not warnings
