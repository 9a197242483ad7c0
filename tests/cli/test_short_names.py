"""Wherever a node is named, its short name or its host name is accepted if it means only that node."""

import json
from pathlib import Path

import pytest

from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.config.node_names import AmbiguousNameError, complete_node_name
from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file

LAYOUT = Layout(
    cluster="shop",
    nodes=(
        NodeLine(name="db1.example.com", address="10.0.0.1", roles=("member",)),
        NodeLine(name="db10.example.com", address="10.0.0.2", roles=("member",)),
        NodeLine(name="app1.east.example.com", address="10.0.0.3", roles=("app",)),
        NodeLine(name="app1.west.example.com", address="10.0.0.4", roles=("app",)),
        NodeLine(name="app2", address="app2.example.com", roles=("app",)),
        NodeLine(name="app2.west.example.com", address="10.0.0.5", roles=("app",)),
        NodeLine(name="db4", address="shared.example.com", port=27017, roles=("member",)),
        NodeLine(name="db5", address="shared.example.com", port=27018, roles=("member",)),
        NodeLine(name="10.0.0.9", address="10.0.0.9", roles=("app",)),
        NodeLine(name="lb1.example.com", address="lb1.example.com", roles=("balancer",)),
    ),
    balancers=(BalancerLine(name="lb1.example.com", plugin="haproxy"),),
)
TWINS = "".join(
    f'[[nodes]]\nname = "web.{site}"\naddress = "web.{site}"\nroles = ["app"]\nspare = true\n' for site in "ab"
)


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("db1", "db1.example.com"),
        ("DB1", "db1.example.com"),
        ("lb1", "lb1.example.com"),
        ("app1.west", "app1.west.example.com"),
        ("app2", "app2"),
        ("app2.example.com", "app2"),
        *((unknown, unknown) for unknown in ("db", "db1.other.org", "10", "10.0.0.1", "", ".")),
    ],
)
def test_a_name_is_completed_only_by_whole_labels(typed: str, expected: str) -> None:
    assert complete_node_name(LAYOUT, typed) == expected


@pytest.mark.parametrize(
    ("typed", "candidates"),
    [("app1", "app1.east.example.com or app1.west.example.com"), ("shared.example.com", "db4 or db5")],
)
def test_an_ambiguous_name_is_refused_with_the_candidates(typed: str, candidates: str) -> None:
    with pytest.raises(AmbiguousNameError, match=f"'{typed}' is ambiguous: type {candidates}"):
        complete_node_name(LAYOUT, typed)


def test_a_new_member_may_be_on_the_host_of_another_node() -> None:
    names = [complete_node_name(LAYOUT, typed, new_role="member") for typed in ("db1", "lb1", "shared.example.com")]
    assert names == ["db1.example.com", "lb1", "shared.example.com"]


def run(tmp_path: Path, line: str, typed: str = "") -> tuple[int, str, str]:
    """The nodes of the plugin `memory` have fixed names, so their second names here are their host names."""
    path = tmp_path / "cluster.toml"
    text = cluster_file() + TWINS
    for name in ("app1", "app2", "db2"):
        text = text.replace(f'address = "{name}"', f'address = "{name}.example.com"')
    path.write_text(text)
    return watchkeeper(tmp_path, "--cluster", str(path), *line.split(), typed=typed)


@pytest.mark.thorough
@pytest.mark.virtual_time
class TestCommands:
    @pytest.mark.parametrize("line", ["plan drain {app2}", "plan step-down --to {db2}", "plan promote {db2}"])
    def test_the_plan_is_the_same(self, tmp_path: Path, line: str) -> None:
        names = {"app2": "app2", "db2": "db2"}
        others = {name: f"{name}.example.com" for name in names}
        first, second = (json.loads(run(tmp_path, f"{line.format(**words)} --json")[1]) for words in (names, others))
        assert first["hash"] == second["hash"]

    @pytest.mark.parametrize(
        ("line", "typed", "expected"),
        [
            ("raw db2.example.com --json", "", '"node":"db2"'),
            ("logs db2.example.com --json", "", '"node":"db2"'),
            ("operations db2.example.com --json", "", '"db2"'),
            ("runbook run drain app1.example.com app2.example.com --dry-run", "", "app2"),
            ("runbook run server-drill --param server=app2.example.com --dry-run", "", "app2"),
            ("--plain", "show app2.example.com\n", "application server app2\n"),
        ],
    )
    def test_the_node_is_found(self, tmp_path: Path, line: str, typed: str, expected: str) -> None:
        code, out, err = run(tmp_path, line, typed)
        assert code != 2, err
        assert expected in out

    @pytest.mark.parametrize(
        "line",
        [
            "plan drain web",
            "run stop web --yes --reason test",
            "plan step-down --to web",
            "raw web",
            "logs web",
            "runbook run drain app1 web --dry-run",
            "runbook run server-drill --param server=web --dry-run",
        ],
    )
    def test_an_ambiguous_name_is_a_mistake(self, tmp_path: Path, line: str) -> None:
        code, _, err = run(tmp_path, line)
        assert code == 2
        assert "'web' is ambiguous: type web.a or web.b" in err

    @pytest.mark.parametrize(("name", "code"), [("db2.example.com", 0), ("app2.example.com", 3), ("web", 3)])
    def test_only_a_name_of_the_target_confirms(self, tmp_path: Path, name: str, code: int) -> None:
        assert run(tmp_path, f"run stop db2 --reason test --confirm {name}")[0] == code
