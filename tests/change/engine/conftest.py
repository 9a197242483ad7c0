"""A session on the cluster in memory, and the world that it shows."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.session import Session
from tests.change.memory_session import memory_session
from tests.memory import WORLDS_BY_NAME, World


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with memory_session(tmp_path) as (session, _):
        yield session
        session.stop_runs("the end of the test")


@pytest.fixture
def world(session: Session) -> World:
    return WORLDS_BY_NAME[session.cluster]
