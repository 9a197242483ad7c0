"""Each rule of the comparison of application servers, on snapshots."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from console.base.values.freshness import NOT_READ_YET_REASON
from console.change.actions.nodes.installation_checks import (
    check_same_files,
)
from console.change.operations.nodes.preparation import PlaceFile
from console.change.planning.rules.installations import NO_SSH_ACCESS_REASON, UNCOMPARED_KEY_FIX, check_installation
from console.change.values.plan import Plan, PlannedHold
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.installations import (
    join_server_names,
    list_differences,
    list_servers_reporting_item,
)
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.installation import ComparedItem, ComparedItemKind, Installation
from console.cluster.snapshot.preparation import NeededFile
from console.watch.instances.plugin_instances import PluginInstances
from tests.change.planning.limits import make_plan
from tests.change.planning.rules.drafts import apply_rule
from tests.cluster.pictures import calm, with_pools, with_server, with_spare_server
from tests.cluster.situations import HOLD

CALM = calm()
DRAINED = with_pools(CALM, "app2", admin=Admin.DRAIN)
KEY = ComparedItem(kind=ComparedItemKind.KEY_FILE, path="key", value="a")
FILE = ComparedItem(kind=ComparedItemKind.FILE, path="config", value="a")
VERSION = ComparedItem(kind=ComparedItemKind.VERSION, path="version", value="7.1")
OTHER_KEY, OTHER_FILE = replace(KEY, value="b"), replace(FILE, value="b")
UNREAD_KEY, UNREAD_FILE = (replace(item, value="", read_error="denied") for item in (KEY, FILE))
MISSING_KEY = replace(KEY, value="", read_error="missing", is_default_path_missing=True)
MISSING_FILE = replace(FILE, value="", read_error="missing", is_default_path_missing=True)
MISSING_VERSION = replace(VERSION, value="", read_error="missing", is_default_path_missing=True)
PLUGINS = PluginInstances(balancers={}, shell_name_by_node={}, installation_readers=dict.fromkeys(("app1", "app2")))


def install(snapshot: Snapshot, **items: tuple[ComparedItem, ...]) -> Snapshot:
    return replace(snapshot, installations=tuple(Installation(node=name, items=own) for name, own in items.items()))


def check(
    snapshot: Snapshot, command: str = "ready app2", plugins: PluginInstances = PLUGINS, **changes: object
) -> Plan:
    """The plan with only the checks and notes of the comparison."""
    plan = replace(make_plan(DRAINED, command), checks=(), notes=(), **changes)
    return apply_rule(check_installation, snapshot, plan, plugins)


def list_results(plan: Plan) -> list[str]:
    return [f"{check.result}: {check.actual}" for check in plan.checks if check.fix != UNCOMPARED_KEY_FIX]


def list_unchecked_reasons(plan: Plan) -> list[str]:
    return [check.actual.removeprefix("not compared: ") for check in plan.checks if check.fix == UNCOMPARED_KEY_FIX]


@pytest.mark.parametrize(
    ("own", "other", "results", "reasons"),
    [
        ((KEY,), (KEY,), ["ok: the same as on app1"], []),
        ((OTHER_KEY,), (KEY,), ["failed: differs from that of app1"], []),
        ((OTHER_FILE,), (FILE,), ["warning: differs from that of app1"], []),
        ((replace(VERSION, value="7.2"),), (VERSION,), ["warning: is 7.2, but 7.1 on app1"], []),
        ((UNREAD_KEY,), (KEY,), [], ["denied"]),
        ((UNREAD_KEY,), (UNREAD_KEY,), [], ["denied"]),
        ((UNREAD_FILE,), (FILE,), ["warning: not checked: denied"], []),
        ((MISSING_KEY,), (KEY,), [], ["missing"]),
        ((MISSING_KEY,), (MISSING_KEY, FILE), [], ["no server has key"]),
        (
            (KEY,),
            (UNREAD_KEY, FILE),
            [],
            ["it was not read on any other server"],
        ),
    ],
)
def test_a_server_is_compared_before_it_gets_traffic(
    own: tuple[ComparedItem, ...], other: tuple[ComparedItem, ...], results: list[str], reasons: list[str]
) -> None:
    plan = check(install(DRAINED, app1=other, app2=own))
    assert (list_results(plan), list_unchecked_reasons(plan)) == (results, reasons)
    assert [risk.kind for risk in plan.risks] == [RiskKind.DATA_LOSS for _ in reasons]


def test_the_difference_of_another_server_is_not_that_of_the_target() -> None:
    snapshot = install(with_pools(CALM, "app3", admin=Admin.DRAIN), app1=(KEY,), app2=(KEY,), app3=(OTHER_KEY,))
    assert list_results(check(snapshot)) == ["ok: the same as on app1"]


def test_a_different_key_is_only_a_warning_if_the_right_one_is_unknown() -> None:
    snapshot = install(with_pools(DRAINED, "app1", admin=Admin.DRAIN), app1=(KEY,), app2=(OTHER_KEY,))
    assert list_results(check(snapshot)) == ["warning: differs from that of app1"]


@pytest.mark.parametrize(("target", "reason"), [("app2", NOT_READ_YET_REASON), ("app3", NO_SSH_ACCESS_REASON)])
@pytest.mark.parametrize("item", [KEY, FILE])
def test_an_unread_server_is_a_warning(target: str, reason: str, item: ComparedItem) -> None:
    plan = check(install(DRAINED, app1=(item,)), target=target)
    assert list_results(plan) == [f"warning: not checked: {reason}"]
    assert list_unchecked_reasons(plan) == [reason] * (item is KEY)


@pytest.mark.parametrize("effect", [Effect.ADD, Effect.READY])
def test_an_unknown_application_gets_no_remark_on_its_key(effect: Effect) -> None:
    plan = check(DRAINED, plugins=replace(PLUGINS, installation_readers={}), effect=effect)
    assert (plan.checks, plan.notes) == ((), ())


@pytest.mark.parametrize(("effect", "result"), [(Effect.ADD, "failed"), (Effect.READY, "warning")])
def test_a_key_that_cannot_be_read_counts_as_a_wrong_one(effect: Effect, result: str) -> None:
    plan = check(DRAINED, plugins=replace(PLUGINS, installation_readers={}, has_key_files=True), effect=effect)
    assert [check.result for check in plan.checks] == [result]
    assert list_unchecked_reasons(plan) == [NO_SSH_ACCESS_REASON]
    assert plan.blocking_checks or plan.risks[0].kind is RiskKind.DATA_LOSS


@pytest.mark.parametrize(
    ("marks", "peers", "is_safe"),
    [
        (("abc",), Health.DOWN, True),
        (("old",), Health.DOWN, False),
        ((), Health.DOWN, False),
        (("abc",), Health.UP, False),
    ],
    ids=["unchanged", "changed", "unknown", "no outage"],
)
def test_an_unchanged_key_is_enough_in_an_outage(marks: tuple[str, ...], peers: Health, is_safe: bool) -> None:
    snapshot = install(DRAINED, app2=(replace(KEY, key_mark="abc"),))
    for name in ("app1", "app3"):
        snapshot = with_pools(with_server(snapshot, name, health=Health.UNKNOWN), name, check=peers)
    plan = check(replace(snapshot, holds=(replace(HOLD, target="app2", key_marks=marks),)))
    assert [risk.kind for risk in plan.risks] == ([] if is_safe else [RiskKind.DATA_LOSS])


@pytest.mark.parametrize(("own", "kinds"), [(OTHER_KEY, [RiskKind.WEAKNESS]), (MISSING_KEY, [])])
def test_replacing_an_existing_key_is_a_named_harm(own: ComparedItem, kinds: list[RiskKind]) -> None:
    [step, *_] = make_plan(DRAINED, "ready app2").steps
    copy = replace(step, op=PlaceFile("app2", NeededFile(path=KEY.path, source="app1")))
    plan = check(install(DRAINED, app1=(KEY,), app2=(own,)), steps=(copy,), effect=Effect.ADD)
    assert [risk.kind for risk in plan.risks] == kinds


def test_the_return_of_an_older_version_is_not_safe() -> None:
    [risk] = check(install(DRAINED, app1=(VERSION,), app2=(replace(VERSION, value="7.0"),))).risks
    assert risk.text.startswith("app2 has the older version 7.0")


@pytest.mark.parametrize(
    ("items", "has_note"), [((KEY, VERSION), False), ((KEY,), True), ((KEY, MISSING_VERSION), True)]
)
def test_a_version_that_is_not_compared_is_named(items: tuple[ComparedItem, ...], has_note: bool) -> None:
    notes = check(install(DRAINED, app1=items, app2=items)).notes
    assert ["`version_file`" in note for note in notes] == [True] * has_note


@pytest.mark.parametrize(
    ("items", "names", "result", "text"),
    [
        ((KEY, VERSION), "app1 app2 app3", "ok", "the same"),
        ((KEY, VERSION, MISSING_FILE), "app1 app2 app3", "ok", "the same"),
        ((), "", "warning", "add [application]"),
        ((KEY, VERSION), "app1 app2", "warning", "not compared: the files of app3"),
        ((KEY,), "app1 app2 app3", "warning", "not compared: the version"),
        ((MISSING_KEY, MISSING_VERSION), "app1 app2 app3", "warning", "correct the paths"),
        ((UNREAD_KEY, VERSION), "app1 app2 app3", "warning", "not compared: the key file key"),
    ],
)
def test_servers_have_the_same_files_only_if_these_were_compared(
    items: tuple[ComparedItem, ...], names: str, result: str, text: str
) -> None:
    found = check_same_files(install(CALM, **dict.fromkeys(names.split(), items)), CALM.app_servers)
    assert found.result == result
    assert text in found.describe()


@pytest.mark.parametrize(
    ("snapshot", "changes", "is_compared"),
    [
        (DRAINED, {"effect": Effect.ADD}, True),
        (DRAINED, {"effect": Effect.DRAIN}, False),
        (CALM, {"effect": Effect.START, "hold": None}, True),
        (CALM, {"effect": Effect.START, "steps": ()}, False),
        (CALM, {"effect": Effect.START, "target": "db2"}, False),
        (DRAINED, {"effect": Effect.START, "hold": None}, False),
        (DRAINED, {"effect": Effect.START, "hold": PlannedHold(admin_state=Admin.READY)}, True),
    ],
)
def test_which_plans_compare(snapshot: Snapshot, changes: dict[str, object], is_compared: bool) -> None:
    assert bool(check(install(snapshot, app1=(KEY,), app2=(KEY,)), **changes).checks) is is_compared


@pytest.mark.parametrize(
    ("command", "task_servers", "health", "results"),
    [
        ("restart app2", "app1 app2", Health.UP, ["ok: app1"]),
        ("restart app2", "app1 app2", Health.DOWN, ["warning: none known; the tasks may not run until app2 is back"]),
        ("stop app2", "app2", Health.UP, ["warning: none known; the tasks may not run until app2 is back"]),
        ("stop app2", "app1", Health.UP, []),
        ("maint app2", "app2", Health.UP, []),
    ],
)
def test_only_a_stop_needs_another_server_for_the_background_tasks(
    command: str, task_servers: str, health: Health, results: list[str]
) -> None:
    installations = tuple(Installation(node=n, runs_background_tasks=n in task_servers) for n in ("app1", "app2"))
    snapshot = replace(with_server(CALM, "app1", health=health), installations=installations)
    assert list_results(check(snapshot, command)) == results


def test_without_a_server_in_service_those_in_a_pool_are_the_reference() -> None:
    snapshot = with_server(with_pools(DRAINED, "app1", admin=Admin.DRAIN), "app2", entries=())
    [difference] = list_differences(install(snapshot, app2=(OTHER_KEY,), app1=(KEY,)))
    assert (difference.node, difference.description) == ("app2", "differs from that of app1")
    assert not difference.is_expected_value_unknown


def test_a_tie_of_servers_in_service_makes_both_sides_differ() -> None:
    differences = list_differences(install(CALM, app1=(KEY,), app2=(OTHER_KEY,)))
    assert [(found.description, found.is_expected_value_unknown) for found in differences] == [
        ("differs from that of app2", False),
        ("differs from that of app1", False),
    ]


def test_only_the_same_item_with_a_value_counts_as_reported() -> None:
    assert list_servers_reporting_item(install(CALM, app1=(FILE,), app2=(UNREAD_KEY,), app3=(KEY,)), KEY) == ["app3"]


def test_more_than_three_servers_are_counted() -> None:
    assert [join_server_names(list(names)) for names in ("abc", "abcd")] == ["a, b and c", "4 servers"]


@pytest.mark.parametrize(("command", "has_readers"), [("ready app2", True), ("stop app2", True), ("ready app2", False)])
def test_the_other_checks_and_notes_of_a_plan_are_kept(command: str, has_readers: bool) -> None:
    own = Installation(node="app2", items=(UNREAD_KEY,), runs_background_tasks=True)
    plan = replace(make_plan(DRAINED, command), notes=("a note",), effect=Effect.ADD)
    without_readers = replace(PLUGINS, installation_readers={}, health=SimpleNamespace(get_application_defaults=dict))
    after = apply_rule(
        check_installation, replace(DRAINED, installations=(own,)), plan, PLUGINS if has_readers else without_readers
    )
    assert after != plan
    assert (after.checks[: len(plan.checks)], after.notes[-1]) == (plan.checks, "a note")


def test_a_spare_server_can_run_the_background_tasks() -> None:
    installations = tuple(Installation(node=name, runs_background_tasks=True) for name in ("app2", "app4"))
    assert list_results(check(replace(with_spare_server(CALM), installations=installations), "stop app2")) == [
        "ok: app4"
    ]


def test_one_key_among_several_items_is_enough() -> None:
    snapshot = install(DRAINED, app1=(FILE, KEY))
    assert list_servers_reporting_item(snapshot, KEY) == ["app1"]
    assert list_unchecked_reasons(check(snapshot)) == [NOT_READ_YET_REASON]


def test_each_of_several_values_is_compared_with_that_in_service() -> None:
    snapshot = install(
        with_pools(DRAINED, "app1", admin=Admin.DRAIN), app1=(OTHER_KEY,), app2=(replace(KEY, value="c"),), app3=(KEY,)
    )
    assert {found.node: found.description for found in list_differences(snapshot)} == dict.fromkeys(
        ("app1", "app2"), "differs from that of app3"
    )
