"""The output of the connection test, for `config test` and `init`."""

from collections import defaultdict
from contextlib import aclosing
from pathlib import Path

import msgspec

from console.change.journal.self_check import check_journal
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import get_settings
from console.cli.output.tables import make_text, print_line
from console.config.clusterfile import ClusterFile, ClusterFileError, get_probe_name
from console.watch.connections.file import list_secret_references
from console.watch.connections.row import ConnectionTestResult, ConnectionTestStatus
from console.watch.connections.run import run_connection_test

RESULT_STYLES = {
    ConnectionTestStatus.OK: "up",
    ConnectionTestStatus.FAILED: "down",
    ConnectionTestStatus.SKIPPED: "unknown",
}
MIN_SUBJECT_WIDTH = 14
MAX_SUBJECT_WIDTH = 32
"""The widest column of subjects. A longer one moves only its own row, so that the others keep room for messages."""
TEST_WIDTH = 13


async def print_connection_test(path: Path, *, as_json: bool) -> int:
    """Test every connection in the cluster file; returns the number of failures."""
    settings = get_settings()
    subject_width = _measure_subjects(path)
    failed = 0
    async with aclosing(run_connection_test(path, settings.plugins, settings.state_dir, check_journal)) as rows:
        async for row in rows:
            if row.status is ConnectionTestStatus.TRYING:
                continue
            failed += row.status is ConnectionTestStatus.FAILED
            if as_json:
                echo_json({**msgspec.to_builtins(row, enc_hook=str.__str__), "took_s": round(row.duration_s, 3)})
            else:
                _print_result(row, subject_width)
    if not as_json:
        echo(f"{failed} failed" if failed else "all connections work", err=True)
    return failed


def _measure_subjects(path: Path) -> int:
    """Return the width of the subjects. It comes from the cluster file, as each row is printed when its test ends."""
    try:
        file = ClusterFile.read(path, get_settings().plugins)
    except ClusterFileError:  # the first row reports it
        return MIN_SUBJECT_WIDTH
    nodes_by_host = defaultdict(list)
    for node, host in file.shell_hosts_by_node.items():
        nodes_by_host[host].append(node)
    subjects = (
        *file.layout.names,
        *map(", ".join, nodes_by_host.values()),
        *map(get_probe_name, file.table.probes),
        *(key for key, _ in list_secret_references(file)),
    )
    return max([MIN_SUBJECT_WIDTH, *(len(subject) for subject in subjects if len(subject) <= MAX_SUBJECT_WIDTH)])


def _print_result(row: ConnectionTestResult, subject_width: int) -> None:
    """Print one row of the connection test, and below it the fix if it failed."""
    status = row.status.upper() if row.status is ConnectionTestStatus.FAILED else row.status
    label = make_text("WARNING ", "warning") if row.is_warning else make_text(f"{status:<8}", RESULT_STYLES[row.status])
    columns = f"{row.subject:<{subject_width}} {row.test:<{TEST_WIDTH}} {row.message}"
    print_line(label.append_text(make_text(columns, "default")))
    if row.fix:
        print_line(make_text(f"        fix: {row.fix}"))
