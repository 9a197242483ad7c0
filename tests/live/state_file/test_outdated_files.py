"""What the console shows and does when a state file does not have the running states; a client is the judge."""

import asyncio

import pytest

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.watch.polling.source import MAX_CONFIG_AGE_FOR_PLAN_S
from tests.live.state_file.pair import open_pair

pytestmark = pytest.mark.live


async def test_a_server_that_was_made_ready_by_hand_stays_in_service() -> None:
    async with open_pair() as pair:
        await pair.complete("drain", "app3")
        await pair.set_by_hand("app3", "ready")
        assert (await pair.plan("reload", "lb1")).impact.grade == "degraded"
        await pair.complete("drain", "app1")
        await pair.complete("drain", "app2")
        await pair.balancers[0].reload()
        assert await pair.balancers[0].find_answering_servers() == {"app3"}


async def test_a_reload_is_refused_until_the_file_has_the_last_server_in_service() -> None:
    async with open_pair() as pair:
        await pair.complete("drain", "app3")
        for server, state in {"app3": "ready", "app1": "maint", "app2": "maint"}.items():
            await pair.set_by_hand(server, state)
        [check] = (await pair.plan("reload", "lb1")).blocking_checks
        assert (check.actual, check.fix) == ("takes app3 out of service", "run `ready` for app3 first")
        finding, *_ = await pair.list_findings("state-file-differs")
        assert (finding.severity, finding.fix_action) == ("critical", "ready app3")
        await pair.complete("ready", "app3")
        await pair.complete("reload", "lb1")
        assert await pair.balancers[0].find_answering_servers() == {"app3"}


async def test_a_stopped_load_balancer_starts_with_the_server_that_has_returned_meanwhile() -> None:
    async with open_pair() as pair:
        stopped = pair.balancers[0]
        await pair.complete("drain", "app3")
        await stopped.stop()
        await pair.complete("ready", "app3")
        pair.servers["app1"].is_on = False
        pair.servers["app2"].is_on = False
        await stopped.reload()
        assert await stopped.find_answering_servers() == {"app3"}


async def test_the_advice_repairs_a_file_of_0_4_0_with_which_haproxy_cannot_start() -> None:
    async with open_pair("-dW") as pair:
        balancer = pair.balancers[0]
        line = f"0 app 0 app2 - 0 1 1 1 0 1 0 0 0 2 0 0 - {pair.servers['app2'].port} -\n"
        balancer.state_file.write_text(balancer.state_file.read_text() + line)
        await pair.set_by_hand("app2", "maint")
        with pytest.raises(AssertionError, match="does not start"):
            await balancer.reload()
        [finding] = await pair.list_findings("state-file-blocks-start")
        await pair.complete(*finding.fix_action.split())
        assert not await pair.list_findings("state-file-blocks-start")
        await balancer.reload()
        assert await balancer.find_answering_servers() == {"app1", "app3"}


async def test_a_state_that_was_not_saved_is_no_success_and_the_next_plan_writes_the_line() -> None:
    async with open_pair() as pair:
        second = pair.balancers[1]
        second.state_file.unlink()
        second.state_file.mkdir()  # a missing file would be created
        run = await pair.attempt("drain", "app2")
        assert run.outcome is Outcome.PARTIAL
        assert "not saved on lb2, so a reload can revert it" in run.events[-1].message
        await pair.complete("drain", "app2")
        await second.reload()
        assert await second.find_answering_servers() == {"app1", "app3"}


async def test_opening_a_plan_reads_an_edited_configuration(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("plugins.haproxy.CONFIG_POLL_INTERVAL_S", 3600)
    monkeypatch.setattr("console.watch.polling.source.CONFIG_POLL_INTERVAL_S", 3600)
    async with open_pair() as pair:
        await asyncio.sleep(MAX_CONFIG_AGE_FOR_PLAN_S)
        config = pair.balancers[0].config
        config.write_text(config.read_text().replace("load-server-state-from-file global", ""))
        assert await wait_until(lambda: pair.session.make_plan("drain", "app2").steps[-1].op.writes_only_files, 30)
