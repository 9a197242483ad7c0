"""Paths and connection strings in real containers on one booted host, through the clients of Docker and Podman."""

from collections.abc import Iterator

import pytest

from console.api import ConnectionString, Context
from plugins._shared.containers.service import ContainerService
from plugins.docker import DockerService
from plugins.linux.database_access.reader import PHP_OPTION, read_access
from plugins.podman import PodmanService
from tests.live.hosts.lab import missing
from tests.live.hosts.single_host import SingleHost, boot_single_host

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]

SETUP_SCRIPT = r"""
mount --mkdir --types tmpfs tmpfs /var/lib/containers
for folder in $(findmnt -nl --types cgroup --output TARGET); do mount -o remount,bind,rw $folder; done
printf '[containers]\nkeyring = false\n' >/etc/containers/containers.conf
make_image() { name=$1; shift; tar -ch "$@" $(ldd "$@" | grep -o '\s/[^ ]*' | sort -u) | podman import -q - $name; }
make_image localhost/web /bin/sleep
make_image localhost/php /bin/sleep /bin/sh /usr/bin/php
run() { podman run -d --network host --dns none --ulimit nofile=99 --ulimit nproc=999 --name "$@" sleep 600; }
run web web
run php --add-host inside:127.0.0.1 --env 'URL=mongodb://user:secret@inside/?replicaSet=rs0' php
echo '127.0.0.1 outside' >>/etc/hosts
systemd-run --socket-property=ListenStream=127.0.0.1:27017 sleep 600

mkdir -p /etc/systemd/system/podman.socket.d
printf '[Socket]\nListenStream=\nListenStream=/run/docker.sock\nSocketGroup=ops\n' \
    >/etc/systemd/system/podman.socket.d/docker.conf
systemctl stop podman.socket podman; systemctl daemon-reload; systemctl start podman.socket
printf '#!/bin/sh\nexec /usr/bin/podman --url unix:///run/docker.sock "$@"\n' >/usr/local/bin/podman
chmod 755 /usr/local/bin/podman
docker ps
"""


@pytest.fixture(scope="module")
def host(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SingleHost]:
    if reason := missing():
        pytest.skip(reason)
    with boot_single_host(tmp_path_factory.mktemp("host")) as booted:
        booted.run_as_root(SETUP_SCRIPT)
        yield booted
        booted.run_as_root("/usr/bin/podman rm --all --force --time 0")


@pytest.mark.parametrize("engine", [DockerService, PodmanService])
async def test_the_container_with_php_answers(host: SingleHost, engine: type[ContainerService]) -> None:
    services = [engine(engine.Settings(container=name), Context(name="app1", shells=host)) for name in ("web", "php")]
    access = await read_access(host, "app1", dict.fromkeys(("inside:1", "inside:27017", "outside:1"), True), services)
    assert [(path.address, path.ips, path.port_problem) for path in access.paths] == [
        ("inside:1", ("127.0.0.1",), "connection refused"),
        ("inside:27017", ("127.0.0.1",), ""),
        ("outside:1", (), ""),
    ]
    assert access.strings == (ConnectionString(addresses=("inside:27017",), missing_option=PHP_OPTION),)
    assert (access.is_outside_container, access.paths_problem) == (False, "")
