"""A restart and a new size reach the application of a server, and are proved on its processes."""

from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest
from msgspec.structs import replace

from console import api
from console.base.values.outcome import Outcome
from console.cluster.snapshot.node import ServicePart
from console.cluster.snapshot.questions import ApplicationStartQuestion
from console.ports.protocols.request_path import NamedService, PathService, RequestPath
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.engine.runs import read_plan
from tests.change.memory_session import memory_session
from tests.memory.nodes import MemoryNodeResizer, MemoryService

pytestmark = pytest.mark.virtual_time

PATH = RequestPath(
    proxies=(PathService(plugin="systemd", name="nginx.service"),),
    applications=(PathService(plugin="systemd", name="shop.service", uses_database=True),),
)


@asynccontextmanager
async def open_site(
    state_dir: Path, unit: str, *, left: tuple[int, ...] = (), checks_application: bool = True, path: RequestPath = PATH
) -> AsyncIterator[Session]:
    """nginx passes the requests of each server to shop.service. `service` and `size` name this unit."""
    named = NamedService(plugin="systemd", name=unit, checks_application=checks_application)
    look_at_service = MemoryService.look
    look_at_size = MemoryNodeResizer.look

    async def read_service(self: MemoryService) -> api.ServiceView:
        view = await look_at_service(self)
        if view.state is api.ServiceState.STOPPED:
            return replace(view, parts=(ServicePart(name=unit, left_process_ids=left),))
        starts = self.world.command_log.count(f"{self.name}: {self.command('start')}")
        return replace(view, parts=(ServicePart(name=unit, process_id=100 + starts),))

    async def read_size(self: MemoryNodeResizer) -> api.SizeView:
        return replace(await look_at_size(self), subject=unit)

    async def read_path(node: str, ports: Collection[int], services: Sequence[NamedService]) -> RequestPath:
        return path

    async def read_start(node: str, ports: Collection[int], services: Sequence[NamedService]) -> api.ApplicationStart:
        return api.ApplicationStart(services[0].name, datetime.now(UTC))

    with pytest.MonkeyPatch.context() as patch:
        for plugin, look in ((MemoryService, read_service), (MemoryNodeResizer, read_size)):
            patch.setattr(plugin, "look", look)
            patch.setattr(plugin, "get_named_service", lambda _: named, raising=False)
        async with memory_session(state_dir) as (session, world):
            world.supports_live_resize = True
            patch.setattr(session.plugins.host_facts, "read_request_path", read_path, raising=False)
            patch.setattr(session.plugins.host_facts, "read_application_start", read_start, raising=False)
            yield session


@pytest.mark.parametrize(
    ("action", "options", "line"),
    [
        ("restart", {}, 'unit = ["shop.service", "nginx.service"]'),
        ("stop", {}, 'unit = ["shop.service", "nginx.service"]'),
        ("resize", {"memory": "8GiB"}, 'unit = "shop.service"'),
    ],
)
async def test_a_plan_that_would_miss_the_application_is_refused(
    tmp_path: Path, action: str, options: dict[str, str], line: str
) -> None:
    async with open_site(tmp_path, "nginx.service") as session:
        [refusal] = (await read_plan(session, action, "app1", **options)).blocking_checks
    assert line in refusal.fix


async def test_the_check_can_be_turned_off_and_is_not_made_for_a_member(tmp_path: Path) -> None:
    async with open_site(tmp_path, "nginx.service", checks_application=False) as session:
        assert not (await read_plan(session, "restart", "app1")).blocking_checks
    async with open_site(tmp_path, "mongod.service") as session:
        assert not (await read_plan(session, "restart", "db2")).blocking_checks


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        (PATH, ("shop.service", None)),
        (replace(PATH, applications=(), doubt="its socket is unknown"), ("nginx.service", "its socket is unknown")),
    ],
)
async def test_the_start_of_the_web_server_is_not_taken_for_that_of_the_application(
    tmp_path: Path, path: RequestPath, expected: tuple[str, str | None]
) -> None:
    question = ApplicationStartQuestion("app1")
    async with open_site(tmp_path, "nginx.service", path=path) as session:
        await session.poller.inspect(question)
        start = session.snapshot.get_inspection(question).answer
    assert (start.name, start.doubt) == expected


async def test_a_restart_names_its_units_and_their_new_processes(tmp_path: Path) -> None:
    async with open_site(tmp_path, "shop.service") as session:
        plan = await read_plan(session, "restart", "app1")
        run = start_confirmed(session, plan)
        assert await run.wait() is Outcome.DONE
    descriptions = {step.description for step in plan.steps}
    assert {"stop shop.service on app1", "start shop.service on app1"} <= descriptions
    assert any("shop.service has PID 101" in event.message for event in run.events)


async def test_a_process_that_outlives_its_unit_fails_the_restart(tmp_path: Path) -> None:
    async with open_site(tmp_path, "shop.service", left=(812,)) as session:
        run = start_confirmed(session, await read_plan(session, "restart", "app1"))
        assert await run.wait() is Outcome.FAILED
        server = session.snapshot.find_app_server("app1")
    assert "shop.service is stopped, but has left processes (PID 812)" in run.events[-1].message
    assert server
    assert server.admin_states == {api.Admin.READY}


async def test_a_resize_names_the_unit_that_has_the_limit(tmp_path: Path) -> None:
    async with open_site(tmp_path, "shop.service") as session:
        run = start_confirmed(session, await read_plan(session, "resize", "app1", memory="8GiB"))
        assert await run.wait() is Outcome.DONE
    assert any("shop.service on app1 has 8 GiB of memory" in event.message for event in run.events)
