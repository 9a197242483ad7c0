"""The command line: results go to stdout, messages to stderr."""

import atexit
import gc
import os
import resource
import sys

from console.cli.common.echo import flush_before_exit, replace_unencodable_output
from console.cli.common.exit_codes import run_for_exit_code

COMPLETION_VARIABLE = "_WATCHKEEPER_COMPLETE"
GC_THRESHOLD = 500_000
"""How many new objects make the garbage collector run, until the start has ended.

The imports alone create 250,000 objects and almost no garbage. One collection of them takes a tenth of a start.
"""


def main() -> None:
    """Run the command line and exit with a documented exit code, without a traceback."""
    _protect_memory()
    replace_unencodable_output()
    gc.set_threshold(GC_THRESHOLD)
    atexit.register(gc.freeze)  # the last garbage collection would take a fifth of the time of a short command
    code = run_for_exit_code(_run)
    flush_before_exit()
    sys.exit(code)


def _run() -> int | None:
    if instruction := os.environ.get(COMPLETION_VARIABLE):
        from console.cli.completion import answer_shell

        return answer_shell(COMPLETION_VARIABLE, instruction)
    from console.cli.root import root  # not above, so that Ctrl-C during these imports shows no traceback

    code: int | None = root.main(standalone_mode=False)
    return code


def _protect_memory() -> None:
    """Prevent core dumps, files that others can read, and textual's debugging output: memory contains secrets."""
    os.umask(0o077)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    for name in ("TEXTUAL", "TEXTUAL_LOG", "TEXTUAL_DEVTOOLS_HOST", "TEXTUAL_DEVTOOLS_PORT", "TEXTUAL_SCREENSHOT"):
        os.environ.pop(name, None)  # they write the screen to a file or send it to a server
