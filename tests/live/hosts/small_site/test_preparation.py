"""A machine with only the packages joins without a line of shell, for an administrator whose sudo needs a password."""

import base64
import re
import subprocess

import pytest

from tests.live.hosts.site.files import KEY_PATH
from tests.live.hosts.small_site.machines import BALANCERS, SPARE
from tests.live.hosts.small_site.site import SmallSite
from tests.plugins.support.preparation import MINIMAL_CONFIG

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900), pytest.mark.parametrize("variant", ["packages"])]

FAILED = 4
"""The exit code after a rollback."""
ADD_SECONDARY = f"watchkeeper run add-secondary {SPARE} --reason test --yes --again"
MEMBER_KEY_PATH = "/etc/mongod.key"
SEARCHED_FOLDERS = ("/etc", "/home", "/root", "/tmp", "/var/tmp", "/var/log", "/var/www", "/run/log")


def list_forms(key: str) -> list[str]:
    """A part of the key as it is stored, and as it travels."""
    return [key[:24], base64.b64encode(key.encode()).decode()[:32]]


def find_key(site: SmallSite, host: str, key: str) -> list[str]:
    """The files of a machine that contain it. The search runs outside, so that it leaves no trace there itself."""
    folders = [path for folder in SEARCHED_FOLDERS if (path := site.get_path(host, folder)).exists()]
    argv = ["grep", "-rlaF", "-D", "skip", "-f", "-", *folders]
    found = subprocess.run(argv, input="\n".join(list_forms(key)), capture_output=True, text=True, check=False)
    assert found.returncode in (0, 1), found.stderr
    return re.findall(r"(?m)^/proc/\d+/root(.*)", found.stdout)


def require_no_trace(site: SmallSite, key: str, path: str, outputs: list[str]) -> None:
    """The key is in its one file on the source and on the new host, and nowhere else."""
    reports = [site.type_line(f"watchkeeper {command}") for command in ("journal export", "timeline --markdown")]
    assert not any(form in text for form in list_forms(key) for text in (*outputs, *reports))
    assert {host: find_key(site, host, key) for host in ("bastion", "pw1", SPARE)} == {
        "bastion": [],
        "pw1": [path],
        SPARE: [path],
    }


@pytest.mark.parametrize("vendor", ["MongoDB", "Percona"])
def test_a_machine_with_only_the_package_becomes_a_secondary(site: SmallSite, vendor: str) -> None:
    site.power_on(SPARE)
    if vendor == "Percona":  # its unit first runs a script of this name, which prepares the logs
        helper = "/usr/bin/percona-server-mongodb-helper.sh"
        site.lab.write(SPARE, helper, "#!/bin/sh\ntouch /var/log/mongodb/mongod.stdout\n")
        site.lab.write(SPARE, "/etc/systemd/system/mongod.service.d/vendor.conf", f"[Service]\nExecStartPre={helper}\n")
        site.run(SPARE, f"chmod 755 {helper}; systemctl daemon-reload")
    key = site.layout.secret("keyfile")
    with site.make_clients() as clients:
        outputs = [site.type_line(ADD_SECONDARY)]
    assert "as root:" not in outputs[0]
    assert site.database.read_states()[SPARE] == "SECONDARY"
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    assert site.run(SPARE, f"stat -c '%U %a' {MEMBER_KEY_PATH}; systemctl is-enabled mongod").split() == [
        *("mongodb", "400"),
        "enabled",
    ]
    assert site.get_path(SPARE, "/var/backups/watchkeeper/etc/mongod.conf.watchkeeper-1").read_text() == MINIMAL_CONFIG
    require_no_trace(site, key, MEMBER_KEY_PATH, outputs)


def test_a_mongod_that_does_not_start_gets_its_former_files(site: SmallSite) -> None:
    """It runs with the package's settings, but its unit cannot read the key."""
    site.power_on(SPARE)
    override = f"[Service]\nInaccessiblePaths=-{MEMBER_KEY_PATH}\n"
    script = 'mkdir "$1"; printf %s "$2" >"$1/site.conf"; systemctl daemon-reload; systemctl start mongod'
    site.run(SPARE, script, "/etc/systemd/system/mongod.service.d", override)
    output = site.type_line(ADD_SECONDARY, exit_code=FAILED)
    assert "exited during its start" in " ".join(output.split())
    assert SPARE not in site.database.read_states()
    assert site.get_path(SPARE, "/etc/mongod.conf").read_text() == MINIMAL_CONFIG
    assert site.run(SPARE, "ls -A /etc | grep mongod; systemctl is-active mongod").split() == ["mongod.conf", "active"]
    assert site.lab.run(SPARE, "systemctl", "show", "-P", "UnitFileState", "mongod").strip() == "disabled"


def test_a_separately_installed_server_gets_the_key(site: SmallSite) -> None:
    site.power_on(SPARE)
    key = site.layout.secret("encryption_key")
    site.get_path(SPARE, KEY_PATH).write_text("its own key")
    site.run(SPARE, "systemctl disable apache2")
    printed = site.run(SPARE, "openssl x509 -noout -fingerprint -sha256 -in /etc/apache2/ssl/server.pem")
    pin = printed.partition("=")[2].strip()  # `init` has pinned the certificates of the other servers
    site.type_line(f"""sed -i 's/^certificate_sha256 = \\[/&"{pin}", /' ~/.config/watchkeeper/clusters/*.toml""")
    with site.make_clients() as clients:
        outputs = [site.type_line(f"watchkeeper run add-server {SPARE} --hold 1 --reason test --confirm {SPARE}")]
    assert [site.read_server_states(balancer)[SPARE] for balancer in BALANCERS] == ["UP", "UP"]
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    assert site.run(SPARE, f"stat -c '%U %a' {KEY_PATH}; systemctl is-enabled apache2").split() == [
        *("www-data", "400"),
        "enabled",
    ]
    assert site.run(SPARE, "cat /var/backups/watchkeeper/var/www/init/encryption_key.watchkeeper-1") == "its own key"
    require_no_trace(site, key, KEY_PATH, outputs)
