"""Which file of the host a process in a container means by a path."""

import pytest

from plugins._shared.host.mounts import MountView, parse_mounts

HOST = """\
22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
30 22 8:2 / /srv rw,relatime shared:2 - xfs /dev/sda2 rw
90 22 0:51 / /var/lib/docker/overlay2/1f/merged rw - overlay overlay rw
"""
CONTAINER = """\
400 300 0:51 / / rw master:7 - overlay overlay rw
410 400 8:2 /load\\040balancer /usr/local/etc/haproxy ro - xfs /dev/sda2 rw
411 400 8:1 /etc/lb.cfg /single.cfg rw - ext4 /dev/sda1 rw
412 400 8:1 /etc/old.cfg//deleted /old.cfg rw - ext4 /dev/sda1 rw
413 400 0:60 / /run rw - tmpfs tmpfs rw
"""
VIEW = MountView(parse_mounts(CONTAINER), parse_mounts(HOST))


@pytest.mark.parametrize(
    ("path", "on_host", "is_outdated"),
    [
        ("/usr/local/etc/haproxy/conf.d/a.cfg", "/srv/load balancer/conf.d/a.cfg", False),
        ("/single.cfg", "/etc/lb.cfg", False),
        ("/old.cfg", "/etc/old.cfg", True),
        ("/etc/haproxy/haproxy.cfg", None, False),
        ("/run/haproxy.cfg", None, False),
    ],
)
def test_a_path_leads_to_the_file_that_is_mounted_there(path: str, on_host: str | None, is_outdated: bool) -> None:
    assert (VIEW.to_host_path(path), VIEW.is_outdated(path)) == (on_host, is_outdated)
