"""Sessions that a balancer does not tell are shown as not known, and never as none."""

from console.cluster.history.samples import make_sample
from console.presentation.status_json import status_to_json
from console.tui.screens.dashboard.tables import make_server_table
from tests.cluster.history.peaks import find_peaks
from tests.cluster.pictures import calm, with_pools

QUIET = with_pools(calm(), "app2", "lb2", sessions=None)


def test_the_table_shows_a_dash_where_one_balancer_does_not_tell() -> None:
    table = make_server_table(QUIET)
    column = [column.title for column in table.columns].index("sess")
    assert [row.cells[column].text for row in table.rows] == ["24", "-", "32"]


def test_the_document_says_null_for_the_place_alone() -> None:
    [app2] = [server for server in status_to_json(QUIET)["app_servers"] if server["name"] == "app2"]
    assert [(pool["balancer"], pool["sessions"]) for pool in app2["pools"]] == [
        ("lb1", 7),
        ("lb1", 7),
        ("lb2", None),
        ("lb2", None),
    ]


def test_a_peak_of_what_is_not_known_is_not_known() -> None:
    sample = make_sample(QUIET, 0.0)
    assert sample.sessions is None
    assert find_peaks(QUIET).peak_sessions is None
    assert find_peaks(QUIET, calm()).peak_sessions is not None
