"""A machine is lost or retired, and an operator with a sudo password does only what the console shows."""

# ruff: noqa: T201 - the screens explain a failure
import json
import re
import termios
import time

import pytest

from tests.live.hosts.site.administrator import FOUND_FILE, SUDO_PASSWORD
from tests.live.hosts.site.clients import send_request
from tests.live.hosts.site.terminal import CommandLine
from tests.live.hosts.small_site.site import SmallSite, remove_control_sequences
from tests.live.hosts.waiting import wait_until
from tests.live.terminal import COLUMNS
from tests.live.working_day import ENTER, ESCAPE, SHIFT_TAB, TAB, Console

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

MACHINE_FINDING = r"(?s)machine pw1 does not answer.*pw1 \(load balancer\), pw1-app \(server\) and pw1-db \(member\)"
HANDOVER_NOTE = "hands over first"
TALL_ROWS = 100
MAX_QUESTIONS = 30


@pytest.fixture(autouse=True)
def slow_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    """Their TLS handshakes would take the CPU time that the fourth machine needs."""
    monkeypatch.setattr("tests.live.hosts.site.clients.PAUSE_S", 0.5)


class ReplacingConsole(Console):
    def replace_pw1(self, site: SmallSite, host: str) -> None:
        self._screen.resize(TALL_ROWS, COLUMNS)  # so that no line needs scrolling
        termios.tcsetwinsize(self._keyboard, (TALL_ROWS, COLUMNS))
        self._enter_command("replace pw1")
        self.wait_for("Which machine replaces pw1")
        self.type(host)
        self.wait_for(f"host +{host}")
        self.type(SHIFT_TAB)
        self._press_button("Show the steps")
        step = "none"
        while step != "DONE":
            pattern = rf"(?s)(?!{step} )(Step \d+|DONE) .*ress Enter to (see the \w+|check \w+|continue|close)"
            step, purpose = self.wait_for(pattern).groups()
            print(time.strftime("%T"), self.screen, flush=True)
            self.read_during(site.enter_shown_lines, self.screen)
            has_second_plan = HANDOVER_NOTE in self.screen
            self.type(ENTER)
            if purpose == "see the edit":
                self._confirm_edit()
            elif purpose == "see the plan":
                self._follow_plan(site)
                if has_second_plan:
                    self.wait_for(rf"(?s)\A(?!.*{HANDOVER_NOTE}).*{step} .*ress Enter to see the plan")
                    step = "none"
            elif purpose == "check again":
                self.wait_for("Reading the hosts")
                step = "none"

    def _confirm_plan(self, command: str) -> None:
        """The reason is filled in."""
        self.wait_for(r"\$ watchkeeper .*run ")
        self._record_plan(command)
        self.read_during(time.sleep, 1)  # the focus follows the form
        if self.is_bold(self.wait_for(r"\n +reason(?=  )").end() - 1):
            self.type(ENTER)
        self._start_plan()

    def _confirm_edit(self) -> None:
        self.wait_for("Cancel(?= +Change the file)", bold=True)
        print(self.screen)
        self.type(TAB)
        self._press_button("Change the file")

    def _follow_plan(self, site: SmallSite) -> None:
        if self.wait_for(r"(as root:)|\$ watchkeeper .*run ")[1]:
            print(self.screen)
            self.read_during(site.enter_shown_lines, self.screen)
        self._run_plan("replace")
        print(self.screen)
        self.type(ESCAPE)


def follow_command(site: SmallSite) -> None:
    with CommandLine(site.alice, "watchkeeper replace pw1 pw4") as terminal:
        terminal.wait_for("sudo password")
        answer = SUDO_PASSWORD
        for _ in range(MAX_QUESTIONS):
            terminal.output = ""
            terminal.type(f"{answer}\n")
            while not (asked := re.search(r"Type (\S+) to confirm: \Z|type stop: \Z|(has replaced)", terminal.output)):
                assert terminal.read(1.0) or terminal.process.poll() is None, terminal.screen
            text = remove_control_sequences(terminal.output)
            print(time.strftime("%T"), text[max(0, text.rfind("Step ") - 300) :], flush=True)
            if asked[2]:
                break
            site.enter_shown_lines(text)
            answer = asked[1] or ""
        terminal.finish({})


def can_write(site: SmallSite) -> bool:
    return not send_request(site.virtual_address, "POST", "/write", json.dumps({"id": str(time.time())}))


def is_served_steadily(site: SmallSite) -> bool:
    """Health checks that began during an election can still take the servers out after the first success."""
    with site.make_clients() as clients:
        time.sleep(5)
    return bool(clients.acknowledged_writes) and not clients.failures


def check_pw4_has_replaced_pw1(site: SmallSite) -> None:
    """By the programs themselves. At the end, pw4 must keep the site working without pw2."""
    members = site.database.run({"replSetGetConfig": 1})["config"]["members"]
    assert {member["host"][:3]: member["votes"] for member in members} == {"pw2": 1, "pw3": 1, "pw4": 1}
    assert {member["host"][:3]: member["priority"] for member in members} == {"pw2": 1, "pw3": 1, "pw4": 2}
    for balancer in ("pw2", "pw4"):
        assert site.read_server_states(balancer) == {"pw2": "UP", "pw3": "UP", "pw4-app": "UP"}
        assert site.run(balancer, "awk '$1 == \"server\" {print $2}' /etc/haproxy/haproxy.cfg").split() == [
            "pw2",
            "pw3",
            "pw4-app",
        ]
        assert site.run(balancer, "find /home -name '*.tar'").strip() == ""
    assert site.find_address_holders() == ["pw2"]
    assert not re.search(r"(?m)^[^#]*(pw1|spare)", site.type_line(f"cat {FOUND_FILE}"))
    site.cut_power("pw2")
    wait_until("pw4 has the address", lambda: site.find_address_holders() == ["pw4"])
    wait_until("pw4 misses pw2", lambda: site.read_server_states("pw4")["pw2"] == "DOWN")
    wait_until("a client writes", lambda: can_write(site))


def test_a_power_cut_is_one_finding_and_a_stopped_sshd_is_none(site: SmallSite) -> None:
    with site.open_console() as console, site.make_clients():
        site.run("pw1", "systemctl stop ssh; systemctl kill --signal=KILL user.slice")
        console.wait_for("2 of 3 seen")
        console.read_during(time.sleep, 20)
        print(console.screen)
        assert "The machine" not in console.output
        site.run("pw1", "systemctl start ssh")
        console.wait_until_healthy("pw1-db")
        cut_s = time.monotonic()
        console.read_during(site.cut_power, "pw1")
        console.wait_for(MACHINE_FINDING)
        print(f"{console.screen}\nFIGURE: the finding is shown after {time.monotonic() - cut_s:.1f} s")
        console.wait_for(r"(?s)\A(?!.*Also ).*or else replace pw1")
        print(f"{console.screen}\nFIGURE: it is the only one after {time.monotonic() - cut_s:.1f} s")


@pytest.mark.parametrize("variant", ["packages"])
def test_the_last_machine_recovers_the_majority(site: SmallSite) -> None:
    site.cut_power("pw1")
    site.cut_power("pw3")
    wait_until("pw2 misses both", lambda: site.read_server_states("pw2")["pw3"] == "DOWN")
    with CommandLine(site.alice, "watchkeeper") as console:
        console.wait_for("sudo password")
        console.type(f"{SUDO_PASSWORD}\n")
        console.wait_for("recover-majority")
        print(console.screen)
    line = "watchkeeper runbook run recover-majority --param survivor=pw2 --reason lost --confirm passwork"
    site.type_line(f"{line} --dry-run")
    assert "lost: pw1-app, pw3-app" in site.type_line(line, {"Have you checked": "y"})
    assert can_write(site)


@pytest.mark.parametrize("variant", ["packages"])
def test_a_dead_machine_is_replaced_on_the_screens(site: SmallSite) -> None:
    site.cut_power("pw1")
    site.power_on("pw4")
    with ReplacingConsole(site.alice.make_command("watchkeeper")) as console:
        console.enter_sudo_password(SUDO_PASSWORD)
        console.wait_for(r"requests ok.*writes ok")
        console.read_during(wait_until, "the outage has ended", lambda: is_served_steadily(site))
        with site.make_clients() as clients:
            started_s = time.monotonic()
            console.replace_pw1(site, "pw4")
            console.wait_until_healthy(r"[\w-]+")
        print(f"{console.screen}\nFIGURE: {time.monotonic() - started_s:.0f} s, {clients.request_count} requests")
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    check_pw4_has_replaced_pw1(site)


@pytest.mark.parametrize("variant", ["packages"])
def test_a_living_machine_is_replaced_on_the_command_line(site: SmallSite) -> None:
    site.power_on("pw4")
    with site.make_clients() as clients:
        follow_command(site)
    print(f"FIGURE: of {clients.request_count} requests, these failed: {clients.failures}")
    assert clients.count_lost_writes() == 0
    assert "HEALTHY" in site.type_line("watchkeeper status")
    check_pw4_has_replaced_pw1(site)


def test_a_dead_machine_is_replaced_on_the_command_line(site: SmallSite) -> None:
    site.cut_power("pw1")
    site.power_on("pw4")
    wait_until("pw2 misses pw1", lambda: site.read_server_states("pw2").get("pw1", "DOWN") == "DOWN")
    wait_until("the outage has ended", lambda: is_served_steadily(site))
    started_s = time.monotonic()
    with site.make_clients() as clients:
        follow_command(site)
    print(f"FIGURE: {time.monotonic() - started_s:.0f} s, {clients.request_count} requests, failed: {clients.failures}")
    assert "HEALTHY" in site.type_line("watchkeeper status")
    assert clients.count_lost_writes() == 0
    check_pw4_has_replaced_pw1(site)
    assert clients.failures == []
