"""`init` on simulated hosts behind a load balancer that counts no answers."""

from pathlib import Path

import pytest

from tests.cli.simulated_site import CONFIG_PATH, EIGHT_HOSTS, SimulatedSite

LOG = "/var/log/nginx/access.log"
OPTIONS_BY_PLUGIN = {
    "nginx": (f"--nginx=lb1=ssh://lb1{CONFIG_PATH}", "--discover"),
    "flag-file": tuple(f"--server={name}" for name in EIGHT_HOSTS["nginx"]),
}


@pytest.mark.parametrize("plugin", OPTIONS_BY_PLUGIN)
@pytest.mark.parametrize(
    ("listener", "log_of_app3", "problem"),
    [
        ("nginx.service", LOG, ""),
        ("nginx.service", "/var/log/nginx/shop.access.log", "the servers write different logs"),
        ("nginx.service", "", "no access log was found on"),
        ("shop.service", LOG, "no access log was found on"),
        ("session-1.scope", LOG, "no access log was found on"),
    ],
)
def test_the_log_is_written_if_the_program_on_each_port_has_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, plugin: str, listener: str, log_of_app3: str, problem: str
) -> None:
    site = SimulatedSite(tmp_path, monkeypatch, EIGHT_HOSTS | {"shop": EIGHT_HOSTS["nginx"]})
    servers = [site.hosts[name] for name in EIGHT_HOSTS["nginx"]]
    for server, log in zip(servers, (LOG, LOG, log_of_app3), strict=True):
        server.access_log = log
        server.listeners = f"LISTEN 0 5 *:80 *:* ino:1 sk:1 cgroup:/system.slice/{listener} <->"
    lines = "".join(f"server {server.ip}:80;\n" for server in servers)
    site.config = f"http {{ upstream app {{\n{lines}}}\nserver {{ location / {{ proxy_pass http://app; }} }} }}"
    table, messages = site.write_file(*OPTIONS_BY_PLUGIN[plugin], "--name=shop", "--environment=test")
    messages = " ".join(messages.split())
    assert table["balancers"][0].get("access_log") == (None if problem else LOG)
    assert (f"- access log {LOG}" in messages) is (not problem)
    assert (f"to do: clients are not counted ({problem}" in messages) is bool(problem)
    assert ("to do: clients may not be counted" in messages) is (not problem), "these logs cannot be read"
