"""Logs are found from configurations in the layouts of Debian and RHEL, and from the units of a host."""

from pathlib import Path
from unittest.mock import AsyncMock, Mock, patch

import pytest
from msgspec.structs import replace

from console.api import LogRequest, NodeLine
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.plugins import PluginLoader
from plugins._logs import discovery
from plugins._logs.discovery import NodeScope, NodeSources, discover_sources
from plugins._logs.host import LogHost
from plugins._logs.jobs import JobOutput
from plugins._logs.reader import LogReader
from plugins._shared.host.local import LocalShell
from tests.plugins.support.log_reading import LabShell, make_context

pytestmark = pytest.mark.real_time

DEBIAN = {
    "nginx/nginx.conf": "error_log stderr;\n# error_log /old;\nhttp { include ROOT/etc/nginx/sites-enabled/*; }",
    "nginx/sites-enabled/shop": "server { include 'log.conf'; include $(touch${IFS}ROOT/run); include nginx.conf; }",
    "nginx/log.conf": 'error_log "/srv/my shop.log" warn; error_log syslog:server=a;',
    "apache2/apache2.conf": "ErrorLog ${APACHE_LOG_DIR}/error.log\nIncludeOptional sites-enabled/*.conf",
    "apache2/envvars": "export APACHE_LOG_DIR=/logs/apache2$SUFFIX",
    "apache2/sites-enabled/a.conf": ' ErrorLog "|/usr/bin/rotatelogs /logs/a-%Y-%m-%d.log 86400"\nErrorLogFormat "%M"',
    "php/8.2/fpm/php-fpm.conf": "[global]\nerror_log = /var/log/php8.2-fpm.log\ninclude=ROOT/etc/php/8.2/fpm/pool.d/*",
    "php/8.2/fpm/pool.d/www.conf": "[www]\n;slowlog = /old\nslowlog = /var/log/$pool.slow",
    "php/8.2/fpm/conf.d/9-log.ini": "error_log = /var/log/php.log ; a comment",
}
DEBIAN_LOGS = [
    *("/srv/my shop.log", "/var/log/nginx/error.log", "/logs/apache2/error.log", "/logs/a-*.log"),
    *("/var/log/php8.2-fpm.log", "/var/log/www.slow", "/var/log/php.log"),
]
RHEL = {
    "httpd/conf/httpd.conf": 'ServerRoot "/etc/httpd"\nErrorLog "logs/error_log"\nIncludeOptional conf.d/*.conf',
    "httpd/conf.d/ssl.conf": "ErrorLog logs/ssl_error_log",
    "php-fpm.conf": "include=ROOT/etc/php-fpm.d/*.conf\n[global]\nerror_log = /var/log/php-fpm/error.log",
    "php-fpm.d/www.conf": "[www]\nphp_admin_value[error_log] = /var/log/php-fpm/www-error.log",
    "php.ini": "error_log = syslog",
}
RHEL_LOGS = [
    *("/etc/httpd/logs/error_log", "/etc/httpd/logs/ssl_error_log"),
    *("/var/log/php-fpm/error.log", "/var/log/php-fpm/www-error.log"),
]


@pytest.mark.parametrize(("files", "expected"), [(DEBIAN, DEBIAN_LOGS), (RHEL, RHEL_LOGS)], ids=["Debian", "RHEL"])
async def test_the_files_in_the_configuration(tmp_path: Path, files: dict[str, str], expected: list[str]) -> None:
    for name, text in files.items():
        (tmp_path / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "etc" / name).write_text(text.replace("ROOT", str(tmp_path)))
    programs = [
        replace(
            program,
            unit_patterns=("no-such-unit-*",),
            config_patterns=tuple(f"{tmp_path}{path}" for path in program.config_patterns),
            extra_config_patterns=tuple(f"{tmp_path}{path}" for path in program.extra_config_patterns),
        )
        for program in discovery.PROGRAMS
    ]
    with patch("plugins._shared.host.programs.PROGRAMS", programs):
        sources = await discover_sources(LogHost(LocalShell(), "app1"), NodeScope(roles=["app"]))
        in_lab = await discover_sources(LogHost(LabShell(LocalShell()), "app1"), NodeScope(roles=["app"]))
    assert [file.path for file in sources.files] == expected
    assert in_lab == NodeSources(is_lab=True)
    assert not (tmp_path / "run").exists()


@pytest.mark.parametrize(
    ("scope", "expected"),
    [
        (NodeScope(roles=["app"]), ["nginx", "PHP-FPM"]),
        (NodeScope(roles=["app"], units=["shop"], other_units=["nginx"]), ["shop", "PHP-FPM"]),
        (NodeScope(roles=["balancer"], units=["haproxy.service"]), ["HAProxy", "keepalived"]),
        (NodeScope(roles=["member"]), ["mongod"]),
    ],
)
async def test_nodes_on_one_host_have_their_own_units(scope: NodeScope, expected: list[str]) -> None:
    states = {**dict.fromkeys(("nginx", "php-fpm", "haproxy", "keepalived"), "active"), "mongod": "failed"}
    states["httpd"] = "inactive"
    units = [{"Id": f"{name}.service", "ActiveState": state} for name, state in states.items()]
    host = Mock(run=AsyncMock(side_effect=lambda jobs: [JobOutput("journal\treadable\n")] * len(jobs)))
    host.commands.with_deadline().read_fact = AsyncMock(return_value=units)
    assert [journal.program for journal in (await discover_sources(host, scope)).journals] == [*expected, "kernel"]


async def test_only_nodes_on_the_same_machine_keep_their_units_for_themselves() -> None:
    """Behind a gateway, other machines have the same address; and one machine can have several."""
    nodes = (
        NodeLine(name="app1", address="gateway"),
        NodeLine(name="lb1", address="gateway", service_units=("nginx",)),
        NodeLine(name="db1", address="second-address", service_units=("mongod",)),
    )
    with patch("plugins._logs.node.discover_sources", AsyncMock(return_value=NodeSources())) as discover:
        reader = LogReader(make_context(LocalShell(), *nodes))
        await reader.read_logs(LogRequest(node="app1", period_s=1, neighbours=frozenset({"db1"})))
    assert discover.call_args.args[1].other_units == ["mongod"]


def decode_with_log_file(path: str) -> ClusterFile:
    text = f'name = "a"\nroles.app.log_files = ["{path}"]\n[[nodes]]\nname = "b"\naddress = "b"\nroles = ["app"]'
    return ClusterFile.decode(text, Path("a.toml"), PluginLoader(()))


def test_a_role_names_files_for_its_nodes() -> None:
    assert decode_with_log_file("/logs/*.log").layout.nodes[0].log_files == ("/logs/*.log",)


@pytest.mark.parametrize("path", ["shop.log", "-n", "/logs/", "/srv/*/shop.log", "/a\\nb"])
def test_a_named_file_has_an_absolute_path(path: str) -> None:
    with pytest.raises(ClusterFileError, match="expected an absolute path"):
        decode_with_log_file(path)
