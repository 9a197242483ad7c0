"""From `init` to `rolling-patch` behind Traefik, with only the printed lines and permissions."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import asyncio
import json
import re
import shutil

import pytest

from console.lab.files import HEALTH_PATH
from tests.live.hosts.site.administrator import LOGIN_ANSWERS, Dialogue
from tests.live.hosts.site.terminal import type_line
from tests.live.hosts.site.web_servers import HOST_NAME
from tests.live.hosts.small_site.machines import BALANCERS, MACHINES, SERVING, SPARE
from tests.live.hosts.small_site.site import SmallSite, remove_control_sequences
from tests.live.hosts.waiting import wait_until
from tests.live.unmanaged.balancers import find_program
from tests.live.unmanaged.clients import SLOW_REQUEST_S, run_clients, send_new_request
from tests.live.working_day import Console, read_finished_plans

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800), pytest.mark.parametrize("variant", ["packages"])]

APACHE_SITE = "/etc/apache2/sites-available/000-default.conf"


def replace_balancers_with_traefik(site: SmallSite) -> str:
    """It runs on the spare machine, which the console does not know. Returns the address of the clients."""
    for name in BALANCERS:
        site.run(name, "systemctl disable --now keepalived haproxy")
    site.power_on(SPARE)
    path = f"{HEALTH_PATH}?token={site.layout.secret('health.token')}"
    service = {
        "servers": [{"url": f"https://{name}:8443"} for name in SERVING],
        "healthCheck": {"path": path, "hostname": HOST_NAME, "interval": "2s"},
    }
    routes = {
        "routers": {"app": {"rule": "PathPrefix(`/`)", "service": "app", "middlewares": ["name"]}},
        "middlewares": {"name": {"headers": {"customRequestHeaders": {"Host": HOST_NAME}}}},
        "services": {"app": {"loadBalancer": service}},
    }
    site.get_path(SPARE, "/etc/traefik.yml").write_text(json.dumps({"http": routes}))
    shutil.copy(find_program("traefik"), site.get_path(SPARE, "/usr/bin/traefik"))
    options = "--entrypoints.web.address=:80 --providers.file.filename=/etc/traefik.yml --global.checknewversion=false"
    site.run(SPARE, f"systemd-run traefik {options} --serverstransport.insecureskipverify")
    address = site.layout.service(MACHINES[SPARE])
    wait_until("Traefik serves", lambda: not send_new_request(address, "GET", "/read"))
    return address


def run_init(site: SmallSite, address: str) -> str:
    site.bob.run_script("rm -r .config")
    with Dialogue(site.bob, "watchkeeper init") as terminal:
        terminal.answer(
            ("Host of a load balancer", "none"),
            ("All application servers", " ".join(SERVING)),
            ("URL that the load balancer checks", f"https://{HOST_NAME}:8443{HEALTH_PATH}"),
            ("Public URL", f"http://{address}/read"),
            *LOGIN_ANSWERS,
            ("Is this right", "file"),
        )
        assert terminal.wait_for_end() == 0
    return remove_control_sequences(terminal.output).replace("\r", "")


def enter_printed_lines(site: SmallSite, output: str) -> None:
    command, lines = re.findall(r"(?m)^(?:    .*\n)+", output.partition("To drain")[2])[:2]
    for name in SERVING:
        path = site.get_path(name, APACHE_SITE)
        path.write_text(re.sub(r"<VirtualHost.*\n", lambda head: head[0] + lines, path.read_text()))
        site.get_path(name, "/var/www/public/slow.php").write_text(f"<?php sleep({SLOW_REQUEST_S});")
        site.run(name, f"{command}a2enmod -q rewrite status; systemctl reload apache2")


def keep_only_printed_permissions(site: SmallSite) -> None:
    output = asyncio.run(site.bob.succeed("config", "roles", "--use=administrator", "--scripts=roles")).stdout
    commands = re.findall(r"(?m)^  (ssh .*)", output)
    assert len(commands) == len(SERVING), output
    for command in commands:
        site.bob.run_script(command)
    for name in SERVING:
        site.run(name, "rm /etc/sudoers.d/bob")
        rules = site.run(name, "sudo -l -U bob")
        assert "/etc/watchkeeper-drain" in rules
        assert "NOPASSWD: ALL" not in rules


def test_a_site_behind_traefik_is_set_up_and_patched_without_a_failed_request(site: SmallSite) -> None:
    address = replace_balancers_with_traefik(site)
    output = run_init(site, address)
    print(output)
    assert type_line(site.bob, "watchkeeper config test", exit_code=3).output.count("test is missing") == len(SERVING)
    enter_printed_lines(site, output)
    keep_only_printed_permissions(site)
    rows = asyncio.run(site.bob.succeed("config", "test")).stdout
    print(rows)
    assert len(re.findall(r"(?m)^ok +\S+ +(flag|checked URL|access log|status page) ", rows)) == 4 * len(SERVING)

    rebooted = []

    def reboot(machine: str) -> None:
        site.reboot(machine)
        assert site.get_path(machine, "/etc/watchkeeper-drain").exists()
        wait_until("the console reads the flag again", lambda: re.search(rf"{machine} +. up +maint", console.screen))
        rebooted.append(machine)

    with Console(site.bob.make_command("watchkeeper")) as console:
        console.wait_for("● HEALTHY.*can lose 1 machine")
        with run_clients(address, "/read", "/slow.php") as results:
            try:
                console.patch_all_hosts(reboot)
            finally:
                print(console.screen)
        console.wait_until_healthy()
    journal = asyncio.run(site.bob.succeed("journal", "export")).stdout
    failures = list(filter(None, results))
    print(*console.figures, f"{len(failures)} of {len(results)} requests failed", sep="\n")
    assert sorted(rebooted) == list(SERVING)
    assert results
    assert not failures
    assert len(read_finished_plans(journal)) == 4 * len(SERVING)
    assert "Waited" not in journal
