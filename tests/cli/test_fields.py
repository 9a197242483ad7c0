"""The plain command `show`."""

from console.cli.output.fields import described
from tests.cluster.pictures import calm


def test_the_oplog_window_has_the_same_name_value_and_unit_as_on_the_screens() -> None:
    lines = [line for line in described("replica_set", calm().replica_set.members[0]) if "oplog" in line]
    assert lines == ["  oplog window: 2 d"]
