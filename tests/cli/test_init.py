"""`init`: writes a valid cluster file without secrets, and does not replace a file without being asked."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.cli.init_inputs import HAPROXY, NGINX, UPSTREAM, begun, written


@pytest.mark.parametrize(("before", "name"), [("", "lb1"), ("edge=", "edge")])
def test_a_path_may_contain_an_equals_sign(tmp_path: Path, before: str, name: str) -> None:
    path = tmp_path / "env=prod" / "haproxy.cfg"
    path.parent.mkdir()
    path.write_text(HAPROXY)
    table, _ = written(tmp_path, "--haproxy", f"{before}{path}")
    assert [balancer["name"] for balancer in table["balancers"]] == [name]


def test_the_file_of_a_cluster_with_a_slash_in_its_name_is_found_again(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    options = ("--name", "../eu/prod", "--environment", "test", "--haproxy", str(tmp_path / "haproxy.cfg"))
    done = begun(*options, folder=tmp_path)
    assert "watchkeeper --cluster ..-eu-prod config test" in done.stderr
    assert (tmp_path / "watchkeeper" / "clusters" / "..-eu-prod.toml").exists()


def test_a_haproxy_cfg_gives_socket_backends_servers_and_check(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    table, done = written(tmp_path, "--haproxy", f"edge={tmp_path / 'haproxy.cfg'}")
    [balancer] = table["balancers"]
    assert balancer["name"] == "edge"
    assert balancer["socket"] == "unix:///run/haproxy/admin.sock"
    assert balancer["config"] == str(tmp_path / "haproxy.cfg")
    assert balancer["backends"] == ["passwork", "static"]
    assert table["health"] == {"plugin": "http", "path": "/api/v1/app/health-check", "expect_status": ["200-399"]}
    assert [(node["name"], node["address"], node["port"]) for node in table["nodes"]] == [
        ("app1", "10.0.1.11", 8080),
        ("app2", "10.0.1.12", 8080),
        ("app6", "fd00::11", 8080),
        ("spare", "10.0.1.19", 8080),
    ]
    assert "1 load balancer, 4 application servers" in done.stderr
    assert "config test" in done.stderr
    text = (tmp_path / "watchkeeper/clusters/prod.toml").read_text()
    assert "To leave those files alone:\n# [safety]\n# persist = false\n" in text


def test_a_haproxy_cfg_without_a_socket_shows_which_line_to_add(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text("backend b\n server app1 10.0.0.1:80\n")
    _, done = written(tmp_path, "--haproxy", str(tmp_path / "haproxy.cfg"))
    assert "add `stats socket /run/haproxy/admin.sock mode 660 level admin`" in done.stderr


def test_a_repeated_name_adds_a_file_to_the_load_balancer(tmp_path: Path) -> None:
    (tmp_path / "global.cfg").write_text("global\n stats socket /run/lb.sock level admin\n")
    (tmp_path / "shop.cfg").write_text("backend shop\n server app1 10.0.1.11:8080\n")
    files = ["--haproxy", f"lb1={tmp_path / 'global.cfg'}", "--haproxy", f"lb1={tmp_path / 'shop.cfg'}"]
    table, _ = written(tmp_path, *files)
    [balancer] = table["balancers"]
    assert (balancer["socket"], balancer["backends"]) == ("unix:///run/lb.sock", ["shop"])
    assert balancer["config"] == [str(tmp_path / "global.cfg"), str(tmp_path / "shop.cfg")]


def test_a_cluster_file_that_could_not_be_read_again_is_not_written(tmp_path: Path) -> None:
    servers = "".join(f" server {'a' * 16_700}{number} 10.0.1.{number}:8080\n" for number in range(250))
    (tmp_path / "haproxy.cfg").write_text(f"backend shop\n{servers}")
    options = ("--name", "x", "--environment", "test", "--haproxy", str(tmp_path / "haproxy.cfg"))
    done = begun(*options, folder=tmp_path)
    assert done.exit_code == 2
    assert "The servers need more than 4096 KiB, the limit of a cluster file" in done.output
    assert not list(tmp_path.glob("**/*.toml"))


def test_an_nginx_conf_is_read_with_its_includes(tmp_path: Path) -> None:
    (tmp_path / "conf.d").mkdir()
    (tmp_path / "nginx.conf").write_text(NGINX)
    (tmp_path / "conf.d" / "passwork.conf").write_text(UPSTREAM)
    table, _ = written(tmp_path, "--nginx", str(tmp_path / "nginx.conf"))
    assert table["balancers"] == [{"name": "lb1", "plugin": "nginx", "host": "local", "upstreams": ["passwork"]}]
    assert [(node["address"], node["port"]) for node in table["nodes"]] == [
        ("10.0.1.11", 8080),
        ("app2.example", 8080),
        ("10.0.1.13", 80),
    ]
    assert table["health"] == {"plugin": "tcp", "port": 8080}


def test_a_mongodb_address_gives_its_members_and_never_its_password(tmp_path: Path) -> None:
    table, done = written(tmp_path, "--mongodb", "mongodb://ann:s3cret@127.0.0.1:9,127.0.0.2:9/?replicaSet=rs0")
    assert table["replica_set"] == {
        "plugin": "mongodb",
        "uri": "mongodb://127.0.0.1:9,127.0.0.2:9/?replicaSet=rs0",
        "username": "ann",
        "password": {"env": "WK_MONGO_PASSWORD"},
    }
    assert "s3cret" not in done.output
    assert "export WK_MONGO_PASSWORD" in done.stderr


def test_servers_of_two_balancers_give_one_node_each(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    same = ["--haproxy", str(tmp_path / "haproxy.cfg")] * 2
    table, _ = written(tmp_path, *same, "--mongodb", "mongodb://127.0.0.1:9/?replicaSet=rs0")
    assert [one["name"] for one in table["balancers"]] == ["lb1", "lb2"]
    assert len(table["nodes"]) == 5


@pytest.mark.parametrize(
    ("options", "told"),
    [
        ([], "Give --haproxy FILE, --nginx FILE or --mongodb URI"),
        (["--haproxy", "/nowhere/haproxy.cfg"], "--haproxy /nowhere/haproxy.cfg cannot be read"),
        (["--haproxy", "{empty}"], "is not a haproxy.cfg"),
        (["--haproxy", "{binary}"], "line 1: not UTF-8; save the file as UTF-8"),
        (["--nginx", "{empty}"], "no `upstream` in"),
        (["--mongodb", "postgres://ann:s3cret@db1/"], "expected mongodb://HOST:PORT"),
    ],
)
def test_an_unreadable_file_is_reported_with_what_was_expected(tmp_path: Path, options: list[str], told: str) -> None:
    (tmp_path / "empty").write_text("")
    (tmp_path / "binary").write_bytes(bytes(range(256)) * 100)
    words = [word.format(empty=tmp_path / "empty", binary=tmp_path / "binary") for word in options]
    done = begun("--name", "x", "--environment", "test", *words, folder=tmp_path)
    assert done.exit_code == 2
    assert told in done.output
    assert "s3cret" not in done.output


def test_an_existing_file_is_not_replaced_without_confirmation(tmp_path: Path) -> None:
    out = tmp_path / "prod.toml"
    out.write_text("mine")
    options = ["--name", "x", "--environment", "test", "--mongodb", "mongodb://127.0.0.1:9/?replicaSet=rs0"]
    done = begun(*options, "--out", str(out), folder=tmp_path)
    assert done.exit_code == 2
    assert "give --force to replace it" in done.output
    assert out.read_text() == "mine"
    assert begun(*options, "--out", str(out), "--force", folder=tmp_path).exit_code == 0
    assert "replicaSet=rs0" in out.read_text()


def test_without_a_name_and_a_terminal_the_missing_option_is_named(tmp_path: Path) -> None:
    done = begun("--mongodb", "mongodb://127.0.0.1:9/?replicaSet=rs0", folder=tmp_path)
    assert done.exit_code == 2
    assert "--name is required" in done.output


def test_the_connection_test_runs_on_request_and_keeps_the_file_if_it_fails(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text("backend b\n server app1 127.0.0.1:9\n")
    options = ["--name", "x", "--environment", "test", "--haproxy", str(tmp_path / "haproxy.cfg"), "--test"]
    done = begun(*options, folder=tmp_path)
    path = tmp_path / "watchkeeper" / "clusters" / "x.toml"
    assert done.exit_code == 3, done.output
    assert path.exists()
    assert "FAILED  lb1            answers" in done.stdout
    assert "again: watchkeeper --cluster x config test" in done.stderr


def test_without_a_terminal_no_connection_is_tested_unless_requested(tmp_path: Path) -> None:
    (tmp_path / "haproxy.cfg").write_text("backend b\n server app1 127.0.0.1:9\n")
    _, done = written(tmp_path, "--haproxy", str(tmp_path / "haproxy.cfg"))
    assert not done.stdout
    assert "next: watchkeeper --cluster" in done.stderr


def test_an_invalid_answer_is_reported_and_asked_for_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.cli.commands.init.sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    answers = (
        "",
        "/nowhere/haproxy.cfg",
        str(tmp_path / "haproxy.cfg"),
        "",
        "postgres://ann:s3cret@db1/",
        "",
        "",
        "n",
    )
    done = begun(folder=tmp_path, typed="\n".join(answers) + "\n")
    assert done.exit_code == 0, done.output
    assert "/nowhere/haproxy.cfg cannot be read" in done.stderr
    assert "Expected HOST[:PORT] or a MongoDB URI" in done.stderr
    assert "1 load balancer, 4 application servers, 0 members" in done.stderr


@pytest.mark.parametrize(("typed", "code"), [("\n\n", 3), ("\nn\n", 0)])
def test_at_a_terminal_enter_starts_the_connection_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, typed: str, code: int
) -> None:
    monkeypatch.setattr("console.cli.commands.init.sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    (tmp_path / "haproxy.cfg").write_text("backend b\n server app1 127.0.0.1:9\n")
    options = ["--name", "x", "--environment", "test", "--haproxy", str(tmp_path / "haproxy.cfg")]
    done = begun(*options, folder=tmp_path, typed=typed)
    assert done.exit_code == code
    assert "Test all connections now [Y/n]" in done.output
