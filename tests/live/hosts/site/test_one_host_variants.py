"""`init HOST` with wrong answers, missing access, and other kinds of configuration."""

import tomllib
from typing import Any

import pytest

from tests.live.hosts.layout import HAPROXY_CONFIG, find
from tests.live.hosts.site.administrator import (
    DATABASE_PASSWORD,
    FOUND_FILE,
    LOGIN_ANSWERS,
    Dialogue,
    make_administrator,
)
from tests.live.hosts.site.operators import CLUSTER_FILE, INIT_ARGUMENTS, SEED_URI
from tests.live.hosts.site.site import Site
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]

LOGIN = "--operator-user=admin=admin.password"
KEEPALIVED_CONFIG = "/etc/keepalived/keepalived.conf"
NOTHING_WRITTEN_SCRIPT = "test ! -e .config/watchkeeper"


@pytest.fixture
def site(site: Site) -> Site:
    make_administrator(site)
    site.alice.write("admin.password", DATABASE_PASSWORD)
    return site


async def run_init(site: Site, *arguments: str) -> tuple[dict[str, Any], str]:
    """The file, with its nodes by name, and the messages."""
    output = await site.alice.succeed("init", *arguments, "--name=passwork", "--force", LOGIN)
    print(output.text)  # noqa: T201
    table = tomllib.loads(site.alice.read(FOUND_FILE))
    return table | {"nodes": {node["name"]: node for node in table["nodes"]}}, output.stderr


def add_unicast_peer(site: Site) -> None:
    """Only the file matters, so keepalived is not reloaded."""
    line = f"unicast_peer {{ {site.layout.service(find('lb2'))} }}"
    site.lab.run(
        "lb1", "sh", "-ec", f"sed -i '/advert_int/a {line}' {KEEPALIVED_CONFIG}; chmod 600 {KEEPALIVED_CONFIG}"
    )


async def test_wrong_answers_are_asked_again_and_an_interrupt_leaves_no_file(site: Site) -> None:
    alice = site.alice
    alice.run_script("sed -i /^app2/d .ssh/known_hosts")
    with Dialogue(alice, "watchkeeper init lb1 lb2") as terminal:
        terminal.wait_for_question("Is this the key")
        terminal.type("\x03")
        assert (terminal.wait_for_end(), "No cluster file was written" in terminal.output) == (130, True)
    with Dialogue(alice, "watchkeeper init lb1 lb2") as terminal:
        terminal.wait_for("Reading the load balancer lb2")
        terminal.type("\x03")
        assert (terminal.wait_for_end(), "Traceback" in terminal.output) == (130, False)
    alice.write("wrong.password", "wrong")
    refused = await alice.call("init", "lb1", "--operator-user=admin=wrong.password")
    assert (refused.code, "refused the user 'admin': wrong password" in refused.stderr) == (2, True), refused.text
    alice.run_script(NOTHING_WRITTEN_SCRIPT)

    with Dialogue(alice, "watchkeeper") as terminal:
        terminal.answer(("Host of a load balancer, or `demo`", "app1"), ("Host of", "lb9"), ("Host of", "lb1"))
        terminal.answer(("Other load", "lb22"), ("Is lb22 the right name", "n"), ("Other load", "lb2"))
        terminal.answer(("Is this the key", "y"), ("MongoDB user", "admin"), ("Password", "wrong"), *LOGIN_ANSWERS)
        terminal.answer(("Is this right", "n"), ("What to change", "name"), ("Name", "site"), ("Environment", "test"))
        terminal.answer(("Is this right", ""))
        terminal.wait_for("HEALTHY")
        print(terminal.output.partition("\x1b[?1049h")[0])  # noqa: T201
    assert "No load balancer was found on app1" in terminal.output
    assert len(tomllib.loads(alice.read(CLUSTER_FILE))["nodes"]) == 7


async def test_missing_hosts_and_rights_are_named(site: Site) -> None:
    _, text = await run_init(site, "lb1")
    assert "lb1 names no other load balancer, but keepalived shares" in text

    add_unicast_peer(site)
    for name in ("lb2", "app1", "db2"):
        site.lab.run(
            name,
            "nft",
            "table inet down { chain input { type filter hook input priority 0; tcp dport { 22, 443 } drop; }; }",
        )
    table, text = await run_init(site, "lb1")
    assert list(table["nodes"]) == ["lb1", "lb2", "app1", "app2", "db1", "db2", "db3"]
    assert all(f"to do: {name}: not read" in text for name in ("lb2", "app1", "db2"))
    assert table["balancers"][1]["socket"].startswith("ssh://lb2/")
    for name in ("lb2", "app1", "db2"):
        site.lab.run(name, "nft", "flush ruleset")

    for name in ("lb1", "lb2", "app1", "app2", "db1", "db2", "db3"):
        site.lab.run(name, "rm", "/etc/sudoers.d/alice")
    table, text = await run_init(site, "lb1", "lb2")
    assert "you have no full sudo on app1, app2" in text
    assert (len(table["nodes"]), "the open connections" in text) == (7, True)


async def test_addresses_other_backends_and_tcp_mode(site: Site) -> None:
    app1, app2, other = (site.layout.service(find(name)) for name in ("app1", "app2", "db4"))
    add_unicast_peer(site)
    for name, first in (("lb1", app1), ("lb2", "app1")):
        config = f"""global
            stats socket /run/haproxy/admin.sock mode 600 level admin
        listen web
            bind :443
            server s1 {first}:443 check
            server s2 {app2}:443 check
        listen wiki
            mode http
            bind :8080
            server s1 {other}:80\n"""
        site.lab.write(name, HAPROXY_CONFIG, config)
        site.lab.run(name, "systemctl", "restart", "haproxy")
    table, text = await run_init(site, "lb1", "--test")
    assert list(table["nodes"]) == ["lb1", "lb2", "s1", "s2", "db1", "db2", "db3"]
    assert (table["balancers"][1]["backends"], table["health"]["plugin"]) == (["web"], "passwork")
    assert [probe["url"] for probe in table["probes"]] == [f"https://{site.virtual_address}:443/"]
    assert "from unicast_peer" in text


async def test_names_that_only_the_hosts_resolve(site: Site) -> None:
    """The operator has aliases for some hosts, and db3 can be reached only from the other hosts."""
    addresses = {name: site.layout.service(find(name)) for name in ("lb1", "lb2", "app1", "app2", "db1", "db2")}
    aliases = (f"Host my-{name}\n HostName {addresses[name]}\n" for name in ("lb1", "lb2", "app1"))
    site.alice.write(".ssh/config", "".join(aliases))
    known = (f"{address} {site.layout.secret(f'{name}.pub')}" for name, address in (addresses | {"db3": "db3"}).items())
    site.alice.write(".ssh/known_hosts", "".join(known))
    site.lab.run("bastion", "nft", "insert rule inet site output ip daddr db3 drop")
    names = site.lab.run("bastion", "cat", "/etc/hosts")
    site.lab.write("bastion", "/etc/hosts", "127.0.0.1 localhost\n")
    try:
        table, _ = await run_init(site, "my-lb1", "my-lb2", "--test")
        assert (await site.alice.read_json("status"))["verdict"] == "HEALTHY"
    finally:
        site.lab.write("bastion", "/etc/hosts", names)
    destinations = [table["nodes"][name]["ssh"] for name in ("app1", "app2", "db3")]
    assert destinations == ["my-app1", addresses["app2"], "my-app1,db3"]


async def test_with_files_the_tls_of_the_members_is_found_too(site: Site) -> None:
    arguments = [
        word.replace(SEED_URI, "mongodb://db1/") for word in INIT_ARGUMENTS if not word.endswith(("password", "token"))
    ]
    await site.alice.succeed(*arguments)
    uri = tomllib.loads(site.alice.read(CLUSTER_FILE))["replica_set"]["uri"]
    assert uri.startswith("mongodb://db1:27017,db2:27017,db3:27017/?replicaSet=rs0&tls=true&tlsCAFile=")
    assert site.lab.run("bastion", "cat", uri.rpartition("=")[2]) == site.layout.secret("ca.pem")


async def test_another_application_on_the_hosts_of_the_members(site: Site) -> None:
    """Its connection string is in the environment of its unit. One address in haproxy.cfg looks like an option."""
    uri = "mongodb://shop:s3cret@localhost/shop"
    for name in ("db1", "db2"):
        server = ("python3", "-m", "http.server", "--directory", "/var/empty", "3000")
        site.lab.run(name, "systemd-run", "--unit=shop", "--uid=nobody", f"--setenv=DATABASE={uri}", *server)
        wait_until("it listens", lambda name=name: site.lab.run(name, "ss", "-Hltn", "sport = :3000"))
    servers = "server db1 db1:3000\n server -oUser=root db2:3000\n server x '-oProxyCommand=touch marker:80'"
    site.lab.write("lb1", HAPROXY_CONFIG, f"listen shop\n mode http\n bind :80\n {servers}\n")
    try:
        table, text = await run_init(site, "lb1")
        await site.alice.succeed("plan", "resize", "db2-db", "--memory", "3GiB")
    finally:
        for name in ("db1", "db2"):
            site.lab.run(name, "systemctl", "stop", "shop")
    assert list(table["nodes"]) == ["lb1", "db1", "db2", "db1-db", "db2-db", "db3-db"]
    assert (table["roles"]["app"]["service"]["unit"], table["nodes"]["db2-db"]["ssh"]) == ("shop.service", "db2")
    assert "the environment of python3 on db1" in text
    assert "which is no host name" in text
    assert "no `stats socket`" in text
    assert "s3cret" not in text
    site.alice.run_script("test ! -e marker")


async def test_passwork_6_with_a_hidden_member_and_a_client_certificate(site: Site) -> None:
    ini = "[mongo]\nconnectionString = mongodb://db2:27017,db3:27017/?replicaSet=rs0"
    for name in ("app1", "app2"):
        script = 'cd /var/www; rm init/config.env; mkdir -p app/config; echo "$1" >app/config/config.ini'
        site.lab.run(name, "sh", "-ec", script, "sh", ini)
    config = site.database.run("replSetGetConfig")["config"]
    config["members"].append({"_id": 9, "host": "db4:27017", "hidden": True, "priority": 0, "votes": 0})
    site.database.run({"replSetReconfig": config | {"version": config["version"] + 1}})
    site.lab.run("db2", "sed", "-i", "/allowConnectionsWithoutCertificates/d", "/etc/mongod.conf")
    site.lab.run("db2", "systemctl", "restart", "mongod", patience_s=60)
    site.alice.write("client.pem", site.layout.secret("bastion.pem"))
    try:
        _, text = await run_init(site, "lb1", "lb2")
        assert "/etc/mongod.conf on db2 requires a client certificate" in text
        table, text = await run_init(site, "lb1", "lb2", "--client-certificate=client.pem")
    finally:
        site.lab.run("db2", "systemctl", "stop", "mongod", patience_s=60)
        for name in ("app1", "app2"):
            site.lab.run(name, "rm", "-r", "/var/www/app")
    assert "tlsCertificateKeyFile=/home/alice/client.pem" in table["replica_set"]["uri"]
    assert (len(table["nodes"]), table["application"]["equal_files"]) == (8, ["app/config/config.ini"])
