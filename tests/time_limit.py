"""The option `--time-limit SECONDS`: start no test after that time, and print how many are left.

Running out of time is no failure, because it says nothing about the code. A test that has failed before still is one.
"""

import time

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--time-limit", type=float, metavar="SECONDS", help=__doc__.partition("\n")[0])


def pytest_configure(config: pytest.Config) -> None:
    limit_s = config.getoption("time_limit")
    is_worker = hasattr(config, "workerinput")
    if limit_s is not None and not is_worker:
        config.pluginmanager.register(TimeLimit(limit_s))


class TimeLimit:
    """Ends the run after the first test that finishes too late."""

    def __init__(self, limit_s: float) -> None:
        self._end_s = time.monotonic() + limit_s
        self._finished_count = 0

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._session = session

    def pytest_runtest_logfinish(self) -> None:
        self._finished_count += 1
        left_count = self._session.testscollected - self._finished_count
        if left_count > 0 and time.monotonic() > self._end_s:
            exit_code = pytest.ExitCode.TESTS_FAILED if self._session.testsfailed else pytest.ExitCode.OK
            pytest.exit(f"The time is up. `.ci/run all` also runs the {left_count} tests that are left.", exit_code)
