"""A summary names a reboot by the kind of its command, or by its title if an earlier version has stored it."""

import pytest

from console.watch.team.summaries import name_change


@pytest.mark.parametrize(
    ("action", "title", "parameters", "name"),
    [
        ("run-command", "Restart the machine", {"kind": "reboot"}, "reboot app1"),
        ("run-command", "Reboot app1", {"kind": "read"}, "run-command app1"),
        ("run-command", "Reboot app1", {}, "reboot app1"),
        ("run-command", "Run apt on app1", {}, "run-command app1"),
        ("drain", "Reboot app1", {}, "drain app1"),
    ],
)
def test_only_a_reboot_has_another_name(action: str, title: str, parameters: dict[str, str], name: str) -> None:
    assert name_change(action, "app1", title, parameters) == name
