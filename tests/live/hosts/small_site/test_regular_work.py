"""The update with a downtime and the renewal of the certificate, with a sudo password, judged by clients."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import asyncio
import re
import ssl
import time
from collections.abc import Callable, Mapping
from itertools import pairwise
from pathlib import Path

import pytest

from tests.live.hosts.layout import HAPROXY_CONFIG
from tests.live.hosts.site.administrator import SUDO_PASSWORD
from tests.live.hosts.site.terminal import CommandLine
from tests.live.hosts.site.web_servers import HOST_NAME
from tests.live.hosts.small_site.files import COMPOSE_DIR, STATE_FILE_SCRIPT
from tests.live.hosts.small_site.machines import BALANCERS, SERVING
from tests.live.hosts.small_site.site import SmallSite, remove_control_sequences
from tests.live.hosts.small_site.test_reload import CERTIFICATE_PATH, let_clients_verify, make_trusted_issuer
from tests.plugins.support.site_certificates import split_pem

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200)]

PROMPT = re.compile(
    r"(?m)^(?:(?P<sudo>sudo password).*|Type (?P<name>\S+) to confirm.*|(?P<problem>choose).*|.*\[y/N\]): \Z"
)
CODE_DIR = {"packages": "/var/www", "docker": f"{COMPOSE_DIR}/www/070104"}
SERVER_CERTIFICATE = {"packages": "/etc/apache2/ssl/server.pem", "docker": f"{COMPOSE_DIR}/conf/ssl/server.pem"}
RESTART_PHP = {"packages": "systemctl restart php8.4-fpm", "docker": "docker restart passwork_php passwork_nginx"}
"""PHP can get the address of the stopped cron container, and nginx resolves its name only at the start."""
RESTART_WEB_SERVER = {"packages": "systemctl restart apache2", "docker": "docker restart passwork_nginx"}
MAX_ADDED_DOWNTIME_S = 15.0
"""How much longer than the operator's own work the downtime of an update may last."""
SCHEMA_CHECK = """\
$schema = 1 + count($database->executeQuery('app.migrations', new Query([]))->toArray());
if ($schema !== %d && !str_contains($_SERVER['REQUEST_URI'], 'health-check')) {
    answer(500, 'wrong schema');
}
"""
"""The health check does not notice it, so only the runbook keeps clients away."""


def follow_runbook(site: SmallSite, name: str, work: Mapping[str, Callable[[str], object]]) -> str:
    """alice confirms everything, after the `work` for the stage that asks; it gets the machine. Returns the output."""
    with CommandLine(site.alice, f"watchkeeper runbook run {name} --reason 'regular work'") as terminal:
        try:
            while terminal.read(0.1) or terminal.process.poll() is None:
                output = remove_control_sequences(terminal.output)
                if not (prompt := PROMPT.search(re.sub(r"\n  changed meanwhile: .*\n", "", output))):
                    continue
                answer = SUDO_PASSWORD if prompt["sudo"] else prompt["name"] or "y"
                if not (prompt["sudo"] or prompt["name"]):
                    stage, machine = re.findall(
                        r"(?m)^(?:Stage|Machine|Node) \d+ of \d+: (.+?)(?: \(?(pw\d).*)?$", output
                    )[-1]
                    assert stage in work or not prompt["problem"], "an unplanned problem"
                    terminal.read_during(work.get(stage, str), machine)
                terminal.type("retry\n" if prompt["problem"] else f"{answer}\n")
                terminal.output += "\n"
        finally:
            print(remove_control_sequences(terminal.output))
    assert terminal.process.returncode == 0
    return terminal.output


def install_version(site: SmallSite, machine: str, schema: int) -> None:
    page = site.get_path(machine, f"{CODE_DIR[site.variant]}/public/index.php")
    code = page.read_text().replace(SCHEMA_CHECK % (schema - 1), "")
    page.write_text(code.replace("try {\n    switch", SCHEMA_CHECK % schema + "try {\n    switch"))
    site.run(machine, f"echo 7.{schema}.0 >{CODE_DIR[site.variant]}/.passwork_component; {RESTART_PHP[site.variant]}")


def test_no_old_server_answers_after_the_migration(site: SmallSite) -> None:
    work_times_s = []

    def turn_tasks(verb: str) -> None:
        site.run("pw1", f"docker {verb} passwork_cron" if site.variant == "docker" else f"systemctl {verb} cron")

    def update(machine: str) -> None:
        began_s = time.monotonic()
        install_version(site, machine, 2)
        work_times_s.append(time.monotonic() - began_s)

    def migrate(_: str) -> None:
        began_s = time.monotonic()
        site.database.run({"insert": "migrations", "documents": [{}]}, "app")
        seen = " ".join(asyncio.run(site.bob.call("check")).stdout.split())
        print(seen)
        assert "regular work (alice@" in seen
        assert "ready pw" not in seen
        work_times_s.append(time.monotonic() - began_s)

    for machine in SERVING:
        install_version(site, machine, 1)
    site.wait_until_healthy()
    work = {
        "stop the background tasks": lambda _: turn_tasks("stop"),
        "update": update,
        "migrate": migrate,
        "start the background tasks": lambda _: turn_tasks("start"),
    }
    with site.make_clients() as clients:
        output = follow_runbook(site, "update-with-downtime", work)
    gap_s = max(later - earlier for earlier, later in pairwise(clients.successes_at_s))
    added_s = gap_s - sum(work_times_s)
    print(f"downtime {gap_s:.1f} s, of which {added_s:.1f} s are not the operator's work")
    print(f"{clients.request_count} requests, {len(clients.acknowledged_writes)} acknowledged writes")
    assert [failure for failure in clients.failures if ": 503 " not in failure] == []
    assert clients.acknowledged_writes
    assert clients.count_lost_writes() == 0
    assert len(re.findall(r"Type (?!yes)\S+ to confirm", output)) == 1
    site.wait_until_healthy()
    assert added_s <= MAX_ADDED_DOWNTIME_S


@pytest.mark.parametrize("variant", ["packages"])
@pytest.mark.parametrize("has_state_file", [False, True])
def test_no_server_answers_when_load_balancers_restart_in_the_downtime(site: SmallSite, has_state_file: bool) -> None:
    """pw1 has the new version by then, and the others have the old one."""
    out_s = []

    def update(machine: str) -> None:
        install_version(site, machine, 2)
        if machine != "pw1":
            return
        out_s.append(time.monotonic())
        for name in BALANCERS:
            site.run(name, "systemctl restart haproxy")
        time.sleep(5)
        site.run("pw1", "systemctl stop haproxy")
        refusal = asyncio.run(site.bob.call("run", "start", "pw1", "--reason", "crash", "--yes"))
        assert "planned downtime" in refusal.stdout + refusal.stderr
        asyncio.run(site.bob.succeed("run", "start", "pw1", "--reason", "crash", "--confirm", "pw1"))
        time.sleep(5)

    def migrate(_: str) -> None:
        site.database.run({"insert": "migrations", "documents": [{}]}, "app")
        time.sleep(2)
        out_s.append(time.monotonic())

    for machine in SERVING:
        install_version(site, machine, 1)
    for machine in BALANCERS if has_state_file else ():
        site.run(machine, STATE_FILE_SCRIPT)
    texts = [site.get_path(machine, HAPROXY_CONFIG).read_text() for machine in BALANCERS]
    site.wait_until_healthy()
    with site.make_clients() as clients:
        follow_runbook(site, "update-with-downtime", {"update": update, "migrate": migrate})
    print(f"{clients.request_count} requests, {len(clients.failures)} failed in the downtime")
    assert [at_s for at_s in clients.successes_at_s if out_s[0] < at_s < out_s[1]] == []
    assert [failure for failure in clients.failures if "wrong schema" in failure] == []
    assert clients.count_lost_writes() == 0
    assert [site.get_path(machine, HAPROXY_CONFIG).read_text() for machine in BALANCERS] == texts
    site.wait_until_healthy()


def pass_tls_through(site: SmallSite) -> None:
    for machine in SERVING:
        site.get_path(machine, SERVER_CERTIFICATE[site.variant]).write_text(site.layout.secret("front.pem"))
        site.run(machine, RESTART_WEB_SERVER[site.variant])
    edits = "/bind :80/d; /redirect scheme/d; s/ ssl crt .*//; s/check ssl/check check-ssl/; /^[a-z]*end /a mode tcp"
    for machine in BALANCERS:
        site.run(machine, f"sed -i '{edits}' {HAPROXY_CONFIG} && systemctl reload haproxy")
    site.wait_until_healthy()
    site.run_init()


@pytest.mark.parametrize("place", ["balancers", "servers"])
def test_a_renewal_fails_no_request_although_the_first_file_is_wrong(
    site: SmallSite, place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    issuer = make_trusted_issuer(site, tmp_path)
    if place == "servers":
        pass_tls_through(site)
    let_clients_verify(site, issuer, monkeypatch)
    path = CERTIFICATE_PATH if place == "balancers" else SERVER_CERTIFICATE[site.variant]
    new = issuer.make_pem(HOST_NAME)
    installed = []

    def install(machine: str) -> None:
        site.get_path(machine, path).write_text(new if installed else issuer.make_pem(HOST_NAME, "other name"))
        installed.append(machine)

    def correct(machine: str) -> None:
        assert installed == [machine], "a good certificate was refused"
        install(machine)

    work = {"install the files": install, "test the files": correct}
    with site.make_clients() as clients:
        output = follow_runbook(site, "renew-site-certificate", work)
    print(f"{clients.request_count} requests: {len(clients.failures)} failed")
    assert clients.failures == []
    assert installed == (["pw2", "pw2", "pw1"] if place == "balancers" else ["pw1", *SERVING])
    key, chain = split_pem(new)
    assert all(chain.startswith(ssl.get_server_certificate((site.virtual_address, 443))) for _ in SERVING)
    assert key.splitlines()[1] not in output + asyncio.run(site.alice.succeed("journal", "export")).stdout
