"""Keeps `make test` short: a test of a costly kind gets the marker `thorough`, unless it is the basic one of its kind.

Costly are the tests that are async, that run commands, or that generate their examples. Basic are those with the marker
`basic`, and the first costly test in each file of a screen, a command or a plugin.
"""

from pathlib import Path

import hypothesis
import pytest

COMMAND_FOLDERS = ("tests/cli/", "tests/compat/")
FOLDERS_WITH_BASIC_TESTS = ("tests/cli/", "tests/plugins/", "tests/tui/")
SUITE_MARKERS = ("basic", "thorough", "live", "hosts", "slow")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    files_with_basic_test: set[Path] = set()
    for item in items:
        if any(map(item.get_closest_marker, SUITE_MARKERS)) or not is_costly(item):
            continue
        if item.nodeid.startswith(FOLDERS_WITH_BASIC_TESTS) and item.path not in files_with_basic_test:
            files_with_basic_test.add(item.path)
        else:
            item.add_marker(pytest.mark.thorough(sampled=False))


def is_costly(item: pytest.Item) -> bool:
    return (
        item.get_closest_marker("asyncio") is not None
        or item.nodeid.startswith(COMMAND_FOLDERS)
        or hypothesis.is_hypothesis_test(item.function)
    )
