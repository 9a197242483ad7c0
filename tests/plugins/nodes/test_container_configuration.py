"""The test of a container's configuration. The errors are those of the real programs."""

import shlex

import pytest

from console.api import Completed, Refused, Use, Verification
from plugins._shared.containers.configuration_check import prepare_test
from tests.contract.fake_vendors.docker import NAME, PID, Docker
from tests.contract.fake_vendors.host import said
from tests.contract.nodes import made
from tests.plugins.shared.test_permissions_sudo import text, with_sudo

NGINX = "/docker-entrypoint.sh nginx -g 'daemon off;'"
MONGOD = "docker-entrypoint.sh mongod -f /mongod.conf --tlsCertificateKeyFilePassword s3cret"


def make_host(command: str, image: str = "app") -> Docker:
    host = Docker()
    host.command = shlex.split(command)
    host.image = image
    return host


async def verify(host: Docker, *, sudo: bool = False) -> Verification | None:
    return await made("docker", "service", {"container": NAME, "sudo": sudo}, host).verify_configuration("app1")


@pytest.mark.parametrize(
    ("command", "test"),
    [
        (NGINX, "nginx -t"),
        ("docker-php-entrypoint apache2-foreground", "apache2ctl -t"),
        ("httpd-foreground", "httpd -t"),
        ("tini -- php-fpm -F -y /fpm.conf", "php-fpm -t -y /fpm.conf"),
        ("haproxy -W -db -f /haproxy.cfg", "haproxy -c -f /haproxy.cfg"),
        (MONGOD, "mongod --outputConfig --config /mongod.conf"),
    ],
)
async def test_the_program_tests_the_files_of_its_start(command: str, test: str) -> None:
    assert await verify(make_host(command)) == Verification(True, f"accepted by `docker exec {NAME} {test}`")


@pytest.mark.parametrize(
    ("command", "error", "is_passed"),
    [
        (NGINX, '[emerg] 16#16: unknown directive "lisen" in /etc/nginx/sites-enabled/default:2', False),
        (NGINX, '[emerg] 16#16: host not found in upstream "php" in /etc/nginx/sites-enabled/default:8', None),
        (NGINX, "Error response from daemon: container 99ab6c04e31d is not running", None),
        (MONGOD, "Unrecognized option: net.bindIP", False),
        (MONGOD, "Error response from daemon: container 99ab6c04e31d is not running", None),
    ],
)
async def test_only_an_error_of_the_next_start_fails(command: str, error: str, is_passed: bool | None) -> None:
    host = make_host(command)
    host.exec_result = said(status=1, stderr=error)
    result = await verify(host)
    assert result.is_passed is is_passed
    assert result.detail.endswith(error.rpartition(": ")[2])


async def test_a_replaced_file_that_the_container_does_not_see_is_not_checked() -> None:
    host = make_host(NGINX)
    host.files[f"/proc/{PID}/mountinfo"] = (
        "9 8 254:0 /opt/nginx.conf//deleted /etc/nginx/nginx.conf rw - ext4 /dev/vda rw\n"
    )
    result = await verify(host)
    assert (result.is_passed, result.detail) == (
        None,
        "app1 sees the new /etc/nginx/nginx.conf only after its next start",
    )


async def test_a_restart_loop_is_not_checked_and_a_stopped_container_has_no_test() -> None:
    host = make_host(NGINX)
    host.status = "restarting"
    assert await verify(host) == Verification(None, "app1 is restarting", "read `logs app1`")
    host.status = "exited"
    assert await verify(host) is None


@pytest.mark.parametrize("command", ["/start.sh", "sh -c 'prepare && /usr/sbin/nginx'", "run --user nginx"])
async def test_a_script_that_hides_a_web_server_is_reported(command: str) -> None:
    with pytest.raises(Refused, match="its program and the arguments are unknown"):
        await verify(make_host(command, "vendor/nginx:1"))


async def test_the_image_of_mongodb_adds_its_program_to_options() -> None:
    result = await verify(make_host("docker-entrypoint.sh --config /etc/mongo/mongod.conf", "mongo:8"))
    assert result.detail == f"accepted by `docker exec {NAME} mongod --outputConfig --config /etc/mongo/mongod.conf`"


@pytest.mark.parametrize("command", ["docker-entrypoint.sh mongod", "docker-entrypoint.sh --replSet rs0"])
async def test_a_mongod_without_a_file_has_no_test(command: str) -> None:
    assert await verify(make_host(command, "mongo:8")) is None


@pytest.mark.parametrize(
    ("arguments", "variables"), [(["--config", "/db.conf"], ["MONGO_VERSION=8.0.4"]), (["-c", "prepare && nginx"], [])]
)
def test_a_hidden_program_is_reported_whatever_the_image_is_called(arguments: list[str], variables: list[str]) -> None:
    container = {"Path": "/start.sh", "Args": arguments, "Config": {"Image": "site/own:7", "Env": variables}}
    with pytest.raises(Refused, match="its program and the arguments are unknown"):
        prepare_test("docker", NAME, container)


@pytest.mark.parametrize(
    ("entry_point", "error", "is_passed"),
    [
        ("/entry.sh", "[pool www] pm.max_children must be a positive value", None),
        ("/entry.sh", "[/fpm.conf:9] unknown entry 'lisen'", False),
        ("docker-php-entrypoint", "[pool www] pm.max_children must be a positive value", False),
    ],
)
async def test_sudo_need_not_allow_the_search_for_variables(
    entry_point: str, error: str, is_passed: bool | None
) -> None:
    host = with_sudo(make_host(f"{entry_point} php-fpm"))
    sudo = host._programs["sudo"]

    def deny_scripts(words: list[str]) -> Completed:
        if "sh" in words:
            return said(status=1)
        return said("User root may run the following commands") if "-l" in words else sudo(words)

    host._programs["sudo"] = deny_scripts
    host.exec_result = said(status=78, stderr=f"ERROR: {error}")
    result = await verify(host, sudo=True)
    assert (result.is_passed, result.detail.endswith(error)) == (is_passed, True)
    assert all("-l" in words for words in host.ran if {"exec", "sh"} <= set(words))


async def test_cron_in_the_image_of_php_has_no_test() -> None:
    assert await verify(make_host("cron -f", "vendor/php")) is None


@pytest.mark.parametrize(
    ("command", "use", "rules"),
    [
        (NGINX, Use.OPERATOR, ["app1 nginx -t"]),
        (NGINX, Use.READ_ONLY, []),
        (MONGOD, Use.ADMINISTRATOR, ["app1 mongod --version --config /mongod.conf"]),
    ],
)
async def test_a_rule_allows_only_a_test_that_prints_no_secret(command: str, use: Use, rules: list[str]) -> None:
    service = made("docker", "service", {"container": NAME, "sudo": True}, with_sudo(make_host(command)))
    lines = text(await service.permissions(use)).splitlines()
    assert [line.partition(" exec ")[2] for line in lines if " exec " in line] == rules


async def test_without_its_rule_the_test_is_not_run() -> None:
    host = with_sudo(make_host(NGINX))
    sudo = host._programs["sudo"]
    host._programs["sudo"] = lambda words: said(status=1) if "exec" in words else sudo(words)
    result = await verify(host, sudo=True)
    assert (result.is_passed, "config roles" in result.fix) == (None, True)
    assert all("-l" in words for words in host.ran if "exec" in words)
