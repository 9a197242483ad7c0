"""The nodes of the three tiers in one line."""

from console.presentation.node_strip import StripNode, count_equal_nodes, present_node_strip
from console.presentation.rows import Status, StatusLevel
from tests.cluster.pictures import draining, primary_lost


def test_a_drained_server_and_a_lost_member_do_not_look_healthy() -> None:
    for snapshot, name, level in (
        (draining(), "app2", StatusLevel.CHANGING),
        (primary_lost(), "db1", StatusLevel.FAILED),
    ):
        levels = {node.name: node.status.severity for tier in present_node_strip(snapshot) for node in tier}
        assert levels[name] is level


def test_a_large_tier_keeps_its_target_and_its_single_fault_by_name() -> None:
    tier = [StripNode(f"app{number}", Status("up", StatusLevel.OK)) for number in range(40)]
    tier.append(StripNode("app40", Status("down", StatusLevel.FAILED)))
    assert [node.name for node in count_equal_nodes(tier, {"app7"})] == ["app7", "39 up", "app40"]
