"""Fixtures for the tests of the state file."""

from collections.abc import AsyncIterator

import pytest

from tests.plugins.haproxy.saving_balancer import Balancer, open_balancer


@pytest.fixture
async def balancer() -> AsyncIterator[Balancer]:
    async with open_balancer() as opened:
        yield opened
