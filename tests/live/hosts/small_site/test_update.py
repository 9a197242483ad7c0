"""New files reach the clients of a PHP-FPM that never looks at a cached file again, as Passwork's does."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import shlex
from contextlib import closing
from http.client import HTTPSConnection

import pytest

from tests.live.hosts.site.clients import ANY_CERTIFICATE
from tests.live.hosts.site.web_servers import HOST_NAME
from tests.live.hosts.small_site.files import COMPOSE_DIR
from tests.live.hosts.small_site.machines import SERVING
from tests.live.hosts.small_site.site import SmallSite

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200)]

SETTING = "php_admin_value[opcache.validate_timestamps] = 0"
FREEZE_BY_VARIANT = {
    "packages": f"echo '{SETTING}' >>/etc/php/8.4/fpm/pool.d/www.conf; systemctl restart php8.4-fpm",
    "docker": f"echo '{SETTING}' >>{COMPOSE_DIR}/conf/php/fpm.conf; docker restart passwork_php passwork_nginx",
}
INDEX_BY_VARIANT = {"packages": "/var/www/public/index.php", "docker": f"{COMPOSE_DIR}/www/latest/public/index.php"}
ANSWERS = {"Type yes": "yes", "Type passwork": "passwork", "Is there a current backup": "y"}


def read_versions(site: SmallSite) -> set[str]:
    """What clients get from all servers; before an update, their names."""
    answers = set()
    for _ in range(4 * len(SERVING)):
        with closing(HTTPSConnection(site.virtual_address, timeout=15, context=ANY_CERTIFICATE)) as connection:
            connection.request("GET", "/name", headers={"Host": HOST_NAME})
            answers.add(connection.getresponse().read().decode())
    return answers


def test_clients_get_the_new_version_after_a_rolling_update(site: SmallSite) -> None:
    index = INDEX_BY_VARIANT[site.variant]
    for machine in SERVING:
        site.run(machine, FREEZE_BY_VARIANT[site.variant])
    site.wait_until_healthy()
    names = read_versions(site)
    for machine in SERVING:
        site.run(machine, f"""sed -i 's/gethostname()/"1"/' {index}; sleep 1""")
    assert read_versions(site) == names, "the cache must hide a new file"

    command = shlex.quote(f"""command=sed -i 's/200, "1"/200, "2"/' {index}""")
    with site.make_clients() as clients:
        output = site.type_line(f"watchkeeper runbook run rolling-update --reason test --param {command}", ANSWERS)
    print(f"{clients.request_count} requests, {len(clients.failures)} failed")
    assert (read_versions(site), clients.failures) == ({"2"}, [])
    assert " ".join(output.split()).count("has started after its files changed") >= len(SERVING)
