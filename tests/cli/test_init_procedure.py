"""The whole of `init` on simulated hosts, from a host and from files."""

from pathlib import Path

import pytest

from tests.cli.simulated_site import CONFIG_PATH, EIGHT_HOSTS, PASSWORD, THREE_MACHINES, SimulatedSite

LOGIN = ("admin", PASSWORD)
FILES = tuple(f"--haproxy={name}=ssh://{name}{CONFIG_PATH}" for name in ("lb1", "lb2"))
SCRIPT = ("--name=shop", "--environment=test", "--discover")
URI = "--mongodb=mongodb://db1/"
NODES = ["lb1", "lb2", "app1", "app2", "app3", "db1", "db2", "db3"]


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimulatedSite:
    return SimulatedSite(tmp_path, monkeypatch, EIGHT_HOSTS)


def write_login(site: SimulatedSite, user: str) -> str:
    (path := site.home / "password").touch(0o600)
    path.write_text(PASSWORD)
    return f"--operator-user={user}={path}"


def test_four_answers_find_eight_hosts(site: SimulatedSite) -> None:
    table, _ = site.write_file("lb1", answers=["lb2", *LOGIN, ""])
    assert list(table["nodes"]) == NODES
    units = [role["service"]["unit"] for role in table["roles"].values()]
    assert units == ["haproxy.service", "nginx.service", "mongod.service"]
    assert (table["name"], table["replica_set"]["operator"]["username"]) == ("passwork", "admin")


def test_four_answers_find_three_machines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    table, _ = SimulatedSite(tmp_path, monkeypatch, THREE_MACHINES).write_file("pw1", answers=["pw2", *LOGIN, ""])
    assert list(table["nodes"]) == ["pw1", "pw2", "pw1-app", "pw2-app", "pw3-app", "pw1-db", "pw2-db", "pw3-db"]
    assert table["nodes"]["pw3-app"]["ssh"] == table["nodes"]["pw3-db"]["ssh"] == "pw3"


def test_an_application_that_the_hosts_do_not_show_is_asked_for_once(site: SimulatedSite) -> None:
    for name in EIGHT_HOSTS["nginx"]:
        site.hosts[name].programs = ["nginx", "shop"]
        site.hosts[name].nginx_config = "server { proxy_pass http://$backend; }"
    answers = ["lb2", "shp", "shop", *LOGIN, "n", "name", "shop", "test", ""]
    table, messages = site.write_file("lb1", answers=answers)
    assert "Cannot tell the application of app1, app2 and app3: nginx.service passes requests to $backend" in messages
    assert "no running or enabled unit or container has the name shp" in messages
    server = table["roles"]["app"]
    assert (server["service"]["unit"], server["size"]["unit"]) == (["shop.service", "nginx.service"], "shop.service")
    assert "check that `service` and `size` name the application" in site.write_file("lb1", "lb2", *SCRIPT)[1]


def test_a_wrong_answer_and_a_correction_repeat_no_other_question(site: SimulatedSite) -> None:
    answers = ["lb2", "admin", "wrong", *LOGIN, "n", "name", "shop", "test", ""]
    table, messages = site.write_file("lb1", answers=answers)
    assert (table["name"], list(table["nodes"])) == ("shop", NODES)
    assert "refused the user 'admin'" in messages


@pytest.mark.parametrize("start", [("lb1", "lb2"), FILES])
def test_a_host_that_is_down_stays_a_node(site: SimulatedSite, start: tuple[str, ...]) -> None:
    site.down.add("app3")
    table, messages = site.write_file(*start, *SCRIPT)
    assert table["nodes"]["app3"]["service"] == {}
    assert "to do: app3: not read" in messages


@pytest.mark.parametrize(("aliases", "shell_name"), [(["app1"], "192.0.2.1"), (["app1", "192.0.2.1"], "")])
def test_an_alias_of_another_machine_is_not_used(site: SimulatedSite, aliases: list[str], shell_name: str) -> None:
    site.aliases = dict.fromkeys(aliases, "db3")
    assert site.write_file(*FILES, *SCRIPT)[0]["nodes"]["app1"]["ssh"] == shell_name


def test_a_script_with_files_gets_only_what_it_names_and_uses_no_sudo(site: SimulatedSite) -> None:
    table, _ = site.write_file(*FILES, *SCRIPT, "--domain=app1,app2=a")
    assert [node.get("domain") for node in table["nodes"].values()] == [None, None, "a", "a", None]
    assert all(balancer["sudo"] for balancer in table["balancers"]), "later changes write haproxy.cfg"
    assert not any(command.startswith("sudo") for host in site.hosts.values() for command in host.commands)


def test_files_decide_the_names_of_the_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    site = SimulatedSite(tmp_path, monkeypatch, THREE_MACHINES)
    table, _ = site.write_file(f"--haproxy=ssh://pw1{CONFIG_PATH}", "--mongodb=mongodb://pw1/", *SCRIPT)
    assert list(table["nodes"]) == ["lb1", "pw1", "pw2", "pw3", "pw1-2", "pw2-2", "pw3-2"]


def test_only_with_files_a_user_may_be_created_later(site: SimulatedSite) -> None:
    login = write_login(site, "new")
    assert site.run_init("lb1", login)[0] == 2
    table, _ = site.write_file(*FILES, URI, *SCRIPT, login)
    assert table["replica_set"]["operator"] == {"username": "new", "password": {"file": "~/password"}}


def test_a_uri_alone_gives_the_members(site: SimulatedSite) -> None:
    table, _ = site.write_file(URI, *SCRIPT)
    assert (list(table["nodes"]), table["roles"]["member"]["service"]["unit"]) == (NODES[5:], "mongod.service")


def test_a_copy_of_a_configuration_gives_the_servers(site: SimulatedSite) -> None:
    (site.home / "copy.cfg").write_text(site.config)
    table, _ = site.write_file(f"--haproxy={site.home}/copy.cfg", *SCRIPT)
    assert (list(table["nodes"]), table["roles"]["app"]["service"]["unit"]) == (NODES[2:5], "nginx.service")


def test_a_file_leads_to_the_same_questions_and_result_as_its_host(site: SimulatedSite) -> None:
    answers = ["lb2", *LOGIN, ""]
    assert site.write_file(FILES[0], answers=answers)[0] == site.write_file("lb1", answers=answers)[0]


def test_a_script_with_files_leaves_out_hosts_without_the_application(site: SimulatedSite) -> None:
    site.config = site.config.replace("option httpchk", "#") + "backend wiki\n mode http\n server wiki db3:80\n"
    table, messages = site.write_file(*FILES, *SCRIPT)
    assert (list(table["nodes"]), "left out the backend wiki" in messages) == (NODES[:5], True)


def test_a_name_does_not_hide_the_host_of_another_file(site: SimulatedSite) -> None:
    code, messages = site.run_init(*(f"--haproxy=ssh://{host}{CONFIG_PATH}" for host in ("lb2", "lb1")), *SCRIPT)
    assert (code, "`ssh lb1` leads to a host without the address lb1" in messages) == (2, True)


def test_the_token_and_the_failure_domains_can_be_typed(site: SimulatedSite) -> None:
    answers = [*LOGIN, "n", "token", "other-s3cret", "n", "domains", "ap1=a", "app1,db1=a db2=b", ""]
    table, messages = site.write_file(*FILES, answers=answers)
    assert [table["nodes"][name]["domain"] for name in ("app1", "db1", "db2")] == ["a", "a", "b"]
    assert (site.home / table["health"]["token"]["file"].removeprefix("~/")).read_text() == "other-s3cret"
    assert "did you mean 'app1'" in messages


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--force", "Nothing was written"),
        ("--domain=app1", "expected NODE=DOMAIN"),
        ("--monitor-user=ann=s3cret", "expected NAME=FILE"),
    ],
)
def test_nothing_is_written(site: SimulatedSite, option: str, message: str) -> None:
    code, messages = site.run_init(*FILES, option, answers=[*LOGIN, "n", "quit"])
    assert (code, message in messages, (site.home / ".config").exists()) == (2, True, False)


@pytest.mark.parametrize(
    ("folders", "note"),
    [
        ({}, ""),
        ({"app3": "/srv/vault"}, "app3: the application is in /srv/vault, so its key, settings and version are not"),
        ({"app3": ""}, "app3: the application was not found, so its key, settings and version are not"),
        (dict.fromkeys(EIGHT_HOSTS["nginx"], ""), "no known application was found, so the keys, settings and versions"),
    ],
)
def test_what_will_not_be_compared_is_a_to_do(site: SimulatedSite, folders: dict[str, str], note: str) -> None:
    for name, folder in folders.items():
        site.hosts[name].application_folder = folder
    messages = " ".join(site.write_file(*FILES, *SCRIPT)[1].split())
    assert f"to do: {note}" in messages if note else "not compared" not in messages


def test_a_health_check_that_only_connects_is_a_to_do(site: SimulatedSite) -> None:
    site.config = site.config.replace("option httpchk", "#")
    for host in site.hosts.values():
        host.application_folder = ""
    assert "to do: the health check only connects" in site.write_file(*FILES, *SCRIPT)[1]
