"""Prepares the import of pymongo; imported before all other modules of this plugin.

pymongo loads cryptography for PyOpenSSL before it notices that PyOpenSSL is not installed.
"""

import sys
import traceback
from contextlib import suppress
from importlib.util import find_spec
from types import SimpleNamespace
from typing import Any

if find_spec("OpenSSL") is None:
    sys.modules.setdefault("pymongo.pyopenssl_context", None)  # type: ignore[arg-type]

from pymongo import periodic_executor

RARELY_NEEDED_TASKS = ("pymongo_server_rtt_task", "pymongo_kill_cursors_thread")
"""Two background tasks of PyMongo that detect no failure.

One measures the round trip, the other closes abandoned cursors.
"""
RARE_TASK_INTERVAL_S = 4.0


def _reduce_wakeups() -> None:
    """Let the rarely needed tasks of each client wake less often.

    PyMongo wakes them twice a second, and has no option for that. With a version whose private classes differ, its own
    intervals stay.
    """

    def make_executor(*arguments: Any, **options: Any) -> Any:
        executor = original(*arguments, **options)
        if options.get("name") in RARELY_NEEDED_TASKS:
            vars(executor).update(_interval=RARE_TASK_INTERVAL_S, _min_interval=RARE_TASK_INTERVAL_S)
        return executor

    with suppress(AttributeError):
        original = periodic_executor.AsyncPeriodicExecutor
        vars(periodic_executor)["AsyncPeriodicExecutor"] = make_executor


def _skip_creation_stacks() -> None:
    """Keep PyMongo from formatting the call stack of each new client.

    That reads the source files, and serves only its own test suite.
    """
    if settings := sys.modules.get("pymongo.settings_shared"):
        vars(settings)["traceback"] = SimpleNamespace(vars(traceback), format_stack=list)


_reduce_wakeups()
_skip_creation_stacks()
