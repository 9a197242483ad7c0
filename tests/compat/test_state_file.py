"""HAProxy's state file, as Watchkeeper 0.4.0 wrote it."""

from pathlib import Path

from console.api import Admin
from plugins.haproxy.state_lines import OWNER_MARK, StateLine, parse_state_lines


def test_the_released_file_is_ours_and_is_read_completely() -> None:
    text = (Path(__file__).parent / "released/0.4.0/servers.state").read_text()
    assert OWNER_MARK in text.splitlines()
    assert parse_state_lines(text) == {
        ("app", "app1"): StateLine(Admin.DRAIN, 443, is_drained=True),
        ("app", "app2"): StateLine(Admin.MAINT, 443, is_stopped=True),
    }
