"""A real HAProxy that was down during a change gives a held server no client, from its first moment."""

import pytest

from tests.live.state_file.pair import open_pair

pytestmark = pytest.mark.live


@pytest.mark.parametrize("has_state_file", [True, False])
async def test_a_start_keeps_a_held_server_out_before_the_first_client(has_state_file: bool) -> None:
    async with open_pair() as pair:
        first = pair.balancers[0]
        service = pair.session.plugins.services["lb1"]
        turn_in_memory = service.turn
        first_answers: set[str] = set()

        async def start(verb: str) -> None:
            await first.reload()
            first_answers.update(await first.find_answering_servers())
            await turn_in_memory(verb)

        if not has_state_file:
            first.config.write_text(first.config.read_text().replace("from-file global", "from-file none"))
            await first.reload()
        await first.stop()
        await turn_in_memory("stop")
        await pair.complete("maint", "app2")
        service.turn = start  # in the place of systemd
        assert (await pair.plan("start", "lb1")).text_to_type is None
        await pair.complete("start", "lb1")
        assert first_answers == {"app1", "app3"}
        await pair.complete("ready", "app2")
        await first.reload()
        assert await first.find_answering_servers() == {"app1", "app2", "app3"}
