"""A server that another console has taken out returns while the hosts of its peers are off."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Health, Installation, ShellError
from tests.change.action_cases import complete
from tests.change.actions.new_hosts import KEY_PATH, NewHosts

pytestmark = pytest.mark.virtual_time(step_s=0.5)


class HostsWithPower(NewHosts):
    async def _read_installation(self, name: str) -> Installation:
        if self.world.health.get(name) is Health.DOWN:
            raise ShellError("connection refused")
        found = await super()._read_installation(name)
        return replace(found, items=tuple(replace(item, key_mark=item.value[-5:]) for item in found.items))


@pytest.mark.parametrize("is_key_changed", [False, True])
async def test_only_a_changed_key_needs_a_typed_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_key_changed: bool
) -> None:
    hosts = HostsWithPower()
    hosts.install(monkeypatch)
    async with hosts.open_session(tmp_path / "ann") as session:
        await complete(session, await session.wait_for_plan("maint", "app2", {}))
    hosts.world.health |= dict.fromkeys(("app1", "app3", "app4"), Health.DOWN)
    if is_key_changed:
        hosts.files["app2", KEY_PATH] = b"another key"
    async with hosts.open_session(tmp_path / "bob") as session:
        await session.refresh_for_plan("ready", "app2")
        plan = await session.wait_for_plan("ready", "app2", {})
    assert not plan.blocking_checks
    assert plan.text_to_type == (plan.cluster if is_key_changed else None), plan.impact.summary
