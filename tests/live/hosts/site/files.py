"""The files of each host of the site, at the paths of the vendors' packages."""

import secrets
import shutil
import subprocess
import uuid
from pathlib import Path

import asyncssh

from console.lab.files import HEALTH_PATH
from console.ports.system.files import write_atomically
from tests.live.hosts import machine, systems
from tests.live.hosts.files import write_secrets
from tests.live.hosts.layout import APPS, HAPROXY, HAPROXY_CONFIG, HAPROXY_SOCKET, HOSTS, Host, Layout
from tests.live.hosts.site.web_servers import (
    CERTIFICATE_PATH,
    HOST_NAME,
    PACKAGES_SCRIPT,
    PHP_UNIT,
    WEB_UNITS,
    make_package_files,
)
from tests.live.sites.certificates import Authority

CHECKOUT = Path(__file__).parents[4]
USERS = ("alice", "bob")
GROUP = "operators"
KEY_PATH = "/var/www/init/encryption_key"
LOG_PATH = "/var/log/mongodb/mongod.log"
CA_PATH = "/etc/haproxy/site-ca.pem"
VERIFY_OPTIONS = f"verify required ca-file {CA_PATH} verifyhost {HOST_NAME}"
UNITS = {"bastion": (), "app": (PHP_UNIT,), "balancer": ("haproxy", "keepalived"), "member": ("mongod",)}
OWNER_SCRIPTS = {
    "app": PACKAGES_SCRIPT,
    "member": "mkdir -p /var/log/mongodb; chown mongodb: /var/log/mongodb /etc/mongod.key; chmod 400 /etc/mongod.key",
}
"""They run in the host, which has its own user IDs."""


def list_units(host: Host) -> tuple[str, ...]:
    return (*UNITS[host.role], WEB_UNITS[host.name]) if host.role == "app" else UNITS[host.role]


def get_virtual_address(layout: Layout) -> str:
    return f"{layout.network}.1.100"


def write_all(layout: Layout) -> None:
    """Write the secrets, and the files of all hosts before they boot."""
    write_secrets(layout)
    write_atomically(layout.path("encryption_key"), secrets.token_hex(32))
    Authority(layout.home).server("web", HOST_NAME)
    for name in (*USERS, *(host.name for host in HOSTS)):
        key = asyncssh.generate_private_key("ssh-ed25519")
        write_atomically(layout.path(f"{name}.key"), key.export_private_key())
        write_atomically(layout.path(f"{name}.pub"), key.export_public_key())
    for host in HOSTS:
        root = layout.folder(host) / "upper"
        write_files(root, _make_system_files(layout, host) | make_role_files(layout, host))
        (root / machine.INIT.lstrip("/")).chmod(0o755)


def write_files(root: Path, texts: dict[str, str]) -> None:
    for name, text in texts.items():
        path = root / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def link_folder(source: Path, target: Path) -> None:
    """Replace a folder with a copy of another one; with hard links if both are on one file system."""
    shutil.rmtree(target, ignore_errors=True)
    target.parent.mkdir(parents=True, exist_ok=True)
    if subprocess.run(["cp", "-alT", source, target], capture_output=True, check=False).returncode:
        subprocess.run(["cp", "-aT", source, target], check=True)


def make_role_files(layout: Layout, host: Host) -> dict[str, str]:
    makers = {"app": make_package_files, "balancer": _make_balancer_files, "member": _make_member_files}
    return makers[host.role](layout, host) if host.role in makers else {}


def make_home_files(layout: Layout, user: str) -> dict[str, str]:
    """What an operator has before the installation: `ssh HOST` works, and two passwords have been chosen."""
    known = (f"{host.name} {layout.secret(f'{host.name}.pub')}" for host in HOSTS)
    return {
        ".ssh/id_ed25519": layout.secret(f"{user}.key"),
        ".ssh/known_hosts": "".join(known),
        **{name: layout.secret(name) for name in ("monitor.password", "operator.password", "health.token", "ca.pem")},
    }


def _make_system_files(layout: Layout, host: Host) -> dict[str, str]:
    first_boot = f"""\
export PATH=/usr/sbin:/usr/bin
if groupadd {GROUP} 2>/dev/null; then
    for user in {" ".join(USERS)}; do useradd --create-home --shell /bin/sh --groups {GROUP} $user; done
    chmod 600 /etc/ssh/ssh_host_ed25519_key
    {OWNER_SCRIPTS.get(host.role, "")}
    SYSTEMCTL_SKIP_SYSV=1 systemctl --root=/ --quiet enable ssh {" ".join(list_units(host))}
fi
"""
    sshd = "HostKey /etc/ssh/ssh_host_ed25519_key\nPasswordAuthentication no\nAuthorizedKeysFile /etc/ssh/keys/%u\n"
    return {
        machine.INIT: systems.INIT.replace("exec ", f"{first_boot}exec "),
        "/etc/hostname": f"{host.name}\n",
        "/etc/hosts": "127.0.0.1 localhost\n" + "".join(f"{layout.service(other)} {other.name}\n" for other in HOSTS),
        "/etc/resolv.conf": "",
        "/etc/machine-id": f"{uuid.uuid4().hex}\n",
        "/etc/ssh/ssh_host_ed25519_key": layout.secret(f"{host.name}.key"),
        "/etc/ssh/sshd_config.d/site.conf": sshd,
        **{f"/etc/ssh/keys/{user}": layout.secret(f"{user}.pub") for user in USERS},
    }


def _format_unit(description: str, *settings: str) -> str:
    service = "\n".join(settings)
    return f"[Unit]\nDescription={description}\n\n[Service]\n{service}\n\n[Install]\nWantedBy=multi-user.target\n"


def _make_member_files(layout: Layout, host: Host) -> dict[str, str]:
    return {
        "/etc/mongod.key": layout.secret("keyfile"),
        "/etc/systemd/system/mongod.service": _format_unit(
            "MongoDB Database Server",
            "ExecStart=/usr/local/bin/mongod --config /etc/mongod.conf",
            *("User=mongodb", "LimitNOFILE=64000", "TimeoutStopSec=40", "MemoryMax=2G"),
        ),
        "/etc/mongod.conf": f"""\
storage:
  dbPath: /var/lib/mongodb
  wiredTiger:
    engineConfig:
      cacheSizeGB: 0.25
systemLog:
  destination: file
  logAppend: true
  path: {LOG_PATH}
net:
  port: 27017
  bindIp: 127.0.0.1,{layout.service(host)}
security:
  authorization: enabled
  keyFile: /etc/mongod.key
replication:
  replSetName: rs0
  oplogSizeMB: 990
setParameter:
  diagnosticDataCollectionEnabled: false
  shutdownTimeoutMillisForSignaledShutdown: 1000
""",
    }


def _make_balancer_files(layout: Layout, host: Host) -> dict[str, str]:
    servers = "".join(f"    server {app.name} {layout.service(app)}:443\n" for app in APPS)
    return {
        CA_PATH: layout.secret("ca.pem"),
        CERTIFICATE_PATH: layout.secret("web.pem"),
        HAPROXY_CONFIG: f"""\
global
    stats socket {HAPROXY_SOCKET} mode 660 level admin group haproxy
    user haproxy
    group haproxy
    nbthread 1
    maxconn 1000

defaults
    mode http
    timeout connect 3s
    timeout client 60s
    timeout server 30s
    timeout check 3s
    option redispatch

frontend front
    bind :80
    bind :443 ssl crt {CERTIFICATE_PATH}
    default_backend passwork

backend passwork
    balance roundrobin
    http-request set-header Host {HOST_NAME}
    option httpchk
    http-check send meth GET uri {HEALTH_PATH}?token={layout.secret("health.token")} hdr Host {HOST_NAME}
    default-server check inter 1s fall 3 rise 2 weight 100 ssl {VERIFY_OPTIONS}
{servers}""",
        "/etc/keepalived/keepalived.conf": f"""\
vrrp_instance front {{
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority {150 if host is HAPROXY else 100}
    advert_int 1
    authentication {{
        auth_type PASS
        auth_pass vrrp4711
    }}
    virtual_ipaddress {{
        {get_virtual_address(layout)}/24
    }}
}}
""",
    }
