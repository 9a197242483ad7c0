"""A start is not done while a server of its service can get no requests."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.engine.return_proof import describe_failed_return
from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.proofs import ServesTraffic
from console.change.values.plan import make_wait_step
from tests.change.memory_session import memory_session

pytestmark = pytest.mark.virtual_time


async def test_the_start_of_a_member_is_not_done_while_dns_lacks_a_server_of_its_service(tmp_path: Path) -> None:
    slots = (BackendServer("lb1", "app", "app2"),)
    wait = make_wait_step("wait for DNS", ServesTraffic("app2", slots, slots=slots), 90.0)
    async with memory_session(tmp_path) as (session, _):
        plan = replace(session.make_plan("start", "db1"), steps=(replace(wait, failure_warning="not in DNS"),))
        failure = await describe_failed_return(plan, session._make_live_cluster())
    assert failure.startswith("DNS does not list app2 for lb1 yet. Check its record in DNS")
