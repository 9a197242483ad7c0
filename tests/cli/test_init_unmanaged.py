"""`init` on simulated hosts, if the load balancer cannot be entered."""

from pathlib import Path

import pytest

from tests.cli.simulated_site import EIGHT_HOSTS, PASSWORD, SimulatedSite

SERVERS = tuple(f"--server={name}" for name in EIGHT_HOSTS["nginx"])
SCRIPT = ("--name=shop", "--environment=test")


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimulatedSite:
    return SimulatedSite(tmp_path, monkeypatch, EIGHT_HOSTS)


def test_the_servers_lead_to_the_members_and_to_the_lines_for_the_web_server(site: SimulatedSite) -> None:
    table, messages = site.write_file(*SERVERS, *SCRIPT, "--check-url=http://SERVER:8080/ping")
    assert list(table["nodes"]) == [*EIGHT_HOSTS["nginx"], *EIGHT_HOSTS["mongod"]]
    [balancer] = table["balancers"]
    assert (balancer["plugin"], balancer["path"], balancer["sudo"]) == ("flag-file", "/ping", True)
    assert "if ($uri != /ping)" in messages
    assert not site.hosts["lb1"].commands


def test_wrong_answers_are_asked_again(site: SimulatedSite) -> None:
    servers = ["app1 app9", "app1 app2 app3"]
    urls = ["health", "http://SERVER/ping"]
    table, messages = site.write_file(answers=["none", *servers, *urls, "", "admin", PASSWORD, ""])
    assert table["balancers"][0]["path"] == "/ping"
    assert "Cannot log in" in messages
    assert "expected a URL" in messages


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--server=app9", "Cannot log in"),
        ("--server=192.0.2.1", "name each server once"),
        ("lb1", "no load balancer is read"),
        ("--no-discover", "no load balancer is read"),
        ("--check-url=/health", "expected a URL"),
        ("--check-url=http://SERVER:99999/health", "expected a URL"),
        ("--check-url=http://SERVER/health?token=s3cret", "without a query"),
        ("--check-url=http://ann:s3cret@SERVER/health", "without a query or a password"),
        ("--check-url=http://SERVER/", "the flag would fail them"),
        ("--check-url=http://SERVER/a;b", "only letters"),
    ],
)
def test_nothing_is_written(site: SimulatedSite, option: str, message: str) -> None:
    code, messages = site.run_init(*SERVERS, *SCRIPT, option)
    assert code == 2
    assert message in " ".join(messages.split())
    assert not (site.home / ".config").exists()
