"""The cluster in memory behind a load balancer that is not managed, with flags whose measurements a test sets."""

import itertools
import re
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import patch

from msgspec.structs import replace

from console import api
from console.cluster.merging.unmanaged import IMPLICIT_BACKEND_NAME, make_assumed_entry
from console.ports.flags import CheckAnswer, LoggedRequests, RequestsInFlight
from console.session import Session
from tests.change.action_cases import read_all
from tests.change.memory_session import open_cluster_file
from tests.memory import PROVIDES, World, cluster_file, world
from tests.memory.world import APP_SERVER_NAMES, MemoryPort

WAIT_S = 30.0
_numbers = itertools.count()


class ScriptedCounter:
    """A server without a flag gets ten requests a second."""

    def __init__(self, flags: ScriptedFlags, server: str) -> None:
        self._flags = flags
        self._server = server
        self._began_s = time.monotonic()

    async def read(self) -> LoggedRequests:
        elapsed_s = time.monotonic() - self._began_s
        logged = LoggedRequests(quiet_s=elapsed_s, failed_check_count=1)
        if self._flags.states[self._server] is api.Admin.READY:
            logged = LoggedRequests(request_count=int(10 * elapsed_s), series_count=1)
        return replace(logged, **self._flags.log_overrides.get(self._server, {}))


class ScriptedFlags(MemoryPort):
    """By default, the load balancer reacts at once, and everything can be measured."""

    def __init__(self, settings: MemoryPort.Settings, context: api.Context) -> None:
        super().__init__(settings, context)
        self.states = dict.fromkeys(APP_SERVER_NAMES, api.Admin.READY)
        self.entry_overrides: dict[str, dict[str, object]] = {}
        self.log_overrides: dict[str, dict[str, object]] = {}
        self.in_flight = RequestsInFlight(count=0)
        self.flagged_status: int | None = 503
        self.refusal = ""
        self.wait_s = WAIT_S

    async def look(self) -> api.BalancerView:
        entries = (
            replace(
                make_assumed_entry(self.name, name, name),
                admin=admin,
                flag_wait_s=self.wait_s,
                **self.entry_overrides.get(name, {}),
            )
            for name, admin in self.states.items()
        )
        pools = (api.Backend(name=IMPLICIT_BACKEND_NAME, lasts=True),)
        view = api.BalancerView(balancer=self.name, health=api.Health.UP, is_managed=False, writable=True, pools=pools)
        return replace(view, servers=tuple(entries))

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        if self.refusal and admin is not self.states[server]:
            raise api.Refused(self.refusal)
        self.states[server] = admin

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        return f"on {server}: set the flag to {admin}"

    def get_quiet_s(self) -> float:
        return 5.0

    async def read_check_answer(self, server: str) -> CheckAnswer:
        return CheckAnswer(
            path="/health", status=200 if self.states[server] is api.Admin.READY else self.flagged_status
        )

    def make_request_counter(self, server: str) -> ScriptedCounter:
        return ScriptedCounter(self, server)

    async def read_requests_in_flight(self, server: str) -> RequestsInFlight:
        return self.in_flight

    def list_setup_tests(self, server: str) -> dict[str, object]:
        return {}


@asynccontextmanager
async def open_unmanaged_site(folder: Path, *, has_flags: bool) -> AsyncIterator[tuple[Session, World]]:
    name = f"unmanaged{next(_numbers)}"
    tables = [table for table in cluster_file(name).split("\n\n") if not re.search(r'name = "lb\d"', table)]
    if has_flags:
        tables.append(f'[[balancers]]\nname = "external"\nplugin = "memory"\nworld = "{name}"\n')
    with patch.dict(PROVIDES, balancer=ScriptedFlags):
        async with open_cluster_file(folder, "\n\n".join(tables)) as session:
            await read_all(session)
            yield session, world(name)
