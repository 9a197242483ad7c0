"""From the name of one machine to the dashboard."""

import pytest

from tests.live.hosts.site.administrator import LOGIN_ANSWERS, SUDO_PASSWORD, Dialogue
from tests.live.hosts.small_site.site import SmallSite

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800)]


def test_init_needs_one_command_and_four_answers(site: SmallSite) -> None:
    site.alice.run_script("rm -r .config")
    with Dialogue(site.alice, "watchkeeper init pw1") as terminal:
        terminal.answer(("sudo password", SUDO_PASSWORD), *LOGIN_ANSWERS, ("Is this right", ""))
        terminal.wait_for(r"(?s)HEALTHY +requests ok.*writes ok.*2 of 2 up.*3 of 3 serving.*3 of 3 votes")
