"""The output of the connection test, for `config test` and `init`."""

from contextlib import aclosing
from pathlib import Path

import msgspec

from console.change.journal.self_test import check_journal
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import settings
from console.cli.output.tables import say, text
from console.ports.connections import Row, TrialResult, connection_test

STYLES = {TrialResult.OK: "up", TrialResult.FAILED: "down", TrialResult.SKIPPED: "unknown"}


async def tested(path: Path, *, as_json: bool) -> int:
    """Test every connection in the cluster file; returns the number of failures."""
    failed = 0
    async with aclosing(connection_test(path, settings().plugins, settings().state_dir, check_journal)) as rows:
        async for row in rows:
            if row.verdict is TrialResult.TRYING:
                continue
            failed += row.verdict is TrialResult.FAILED
            if as_json:
                echo_json({**msgspec.to_builtins(row), "took_s": round(row.took_s, 3)})
            else:
                print_connection(row)
    if not as_json:
        echo(f"{failed} failed" if failed else "all connections work", err=True)
    return failed


def print_connection(row: Row) -> None:
    """Print one row of the connection test, and below it the fix if it failed."""
    word = text(f"{row.verdict.upper() if row.verdict is TrialResult.FAILED else row.verdict:<8}", STYLES[row.verdict])
    say(word.append_text(text(f"{row.subject:<14} {row.what:<10} {row.says}", "default")))
    if row.mend:
        say(text(f"        fix: {row.mend}"))
