"""Servers leave and return on shared machines, for an administrator whose sudo needs a password."""

import pytest

from tests.live.hosts.layout import HAPROXY_SOCKET
from tests.live.hosts.site.administrator import FOUND_FILE
from tests.live.hosts.site.clients import send_request
from tests.live.hosts.site.files import KEY_PATH
from tests.live.hosts.small_site.files import COMPOSE_DIR, STATE_FILE_SCRIPT
from tests.live.hosts.small_site.machines import BALANCERS
from tests.live.hosts.small_site.site import REFUSED, SmallSite
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800)]

RENAME_PHP_SCRIPT = """systemctl disable php8.4-fpm
rm /etc/init.d/php8.4-fpm
mv /lib/systemd/system/php8.4-fpm.service /lib/systemd/system/php8.5-fpm.service
systemctl enable php8.5-fpm"""


def run_on_balancers(site: SmallSite, script: str) -> None:
    for name in BALANCERS:
        site.run(name, script)


def list_serving(site: SmallSite, balancer: str) -> list[str]:
    return [server for server, state in site.read_server_states(balancer).items() if state.startswith("UP")]


def test_a_server_returns_only_with_the_right_key_also_while_a_load_balancer_has_no_power(site: SmallSite) -> None:
    site.run_action("drain pw3-app")
    key_file = site.get_path("pw3", f"{COMPOSE_DIR}/conf/keys/encryption_key" if site.variant == "docker" else KEY_PATH)
    key = key_file.read_text()
    key_file.write_text("key-of-a-separate-installation")
    assert "differs from that of" in site.run_action("ready pw3-app", REFUSED)
    assert list_serving(site, "pw1") == ["pw1", "pw2"]
    key_file.write_text(key)

    site.cut_power("pw1")
    wait_until("another member is the Primary", site.database.find_primary)
    wait_until("only pw2 serves", lambda: list_serving(site, "pw2") == ["pw2"])
    site.type_line("watchkeeper run ready pw3-app --reason test --confirm passwork")
    assert list_serving(site, "pw2") == ["pw2", "pw3"]


@pytest.mark.parametrize("variant", ["packages"])
def test_the_state_file_keeps_a_drain_and_never_stops_the_service(site: SmallSite) -> None:
    run_on_balancers(site, STATE_FILE_SCRIPT)
    site.run_action("drain pw3-app")
    run_on_balancers(site, "systemctl reload haproxy")
    assert list_serving(site, "pw1") == list_serving(site, "pw2") == ["pw1", "pw2"]

    run_on_balancers(site, f"echo set server passwork/pw3 state ready | socat - {HAPROXY_SOCKET}")
    site.run_action("drain pw1-app")
    site.run_action("drain pw2-app")
    run_on_balancers(site, "systemctl reload haproxy")
    assert list_serving(site, "pw1") == list_serving(site, "pw2") == ["pw3"]
    assert send_request(site.virtual_address, "GET", "/read") == ""
    site.type_line("watchkeeper run ready pw1-app --reason test --yes")


@pytest.mark.parametrize("variant", ["packages"])
def test_the_cluster_file_follows_a_renamed_unit(site: SmallSite) -> None:
    site.run_action("stop pw3-app")
    site.run("pw3", RENAME_PHP_SCRIPT)
    assert "config update pw3-app" in site.run_action("start pw3-app", REFUSED)
    assert "php8.5-fpm" in site.type_line("watchkeeper config test", exit_code=REFUSED)
    site.type_line("watchkeeper config update pw3-app --yes")
    assert site.alice.read(FOUND_FILE).count("php8.5-fpm") == 2, "its service and its size"
    site.run_action("start pw3-app")
    assert list_serving(site, "pw1") == ["pw1", "pw2", "pw3"]
