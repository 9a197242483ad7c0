"""Access logs that several virtual hosts of a real nginx or Apache share."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

import pytest

from plugins._logs.clients.access_log import AccessLog
from plugins._logs.clients.new_lines import NewLineReader
from plugins._logs.clients.server_counter import ServerCounter
from plugins._logs.sites.apache import list_apache_hosts
from plugins._logs.sites.nginx import list_nginx_hosts
from plugins._logs.sites.sharing import judge_sharing
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins.flag_file.access_log import LogCounter
from plugins.flag_file.settings import FlagSettings
from plugins.flag_file.web_server_lines import format_apache_lines, format_nginx_lines
from tests.contract.nginx_process import TEMPORARY
from tests.live.sites.processes import free_port, run_process, until
from tests.live.unmanaged.balancers import configure_apache, find_program

COMBINED = '$remote_addr - $remote_user [$time_local] "$request" $status 1 "$http_referer" "$http_user_agent"'
APACHE_COMBINED = r"%h %l %u %t \"%r\" %>s %b \"%{Referer}i\" \"%{User-Agent}i\""
SHOP = "server_name shop.test *.shop.test; location / { proxy_pass http://unix:FOLDER/shop; }"
BLOG = "server_name blog.test blog.shop.test; root FOLDER/blog;"
FLAG_LINES = format_nginx_lines(FlagSettings())


class WebServer:
    """The application answers 5xx, because nothing listens on its socket. No other site does."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.log = folder / "access.log"
        self.port = free_port()
        (folder / "sites").mkdir()

    @contextmanager
    def run_nginx(self, servers: Sequence[str], log_format: str = COMBINED) -> Iterator[None]:
        for number, lines in enumerate(servers):
            block = f"server {{\nlisten 127.0.0.1:{self.port};\n{lines}\n}}\n"
            (self.folder / f"sites/{number}").write_text(block.replace("FOLDER", str(self.folder)))
        config = self.folder / "nginx.conf"
        config.write_text(
            f"daemon off; pid {self.folder}/pid; events {{}}\nhttp {{\n"
            + "".join(f"{kind}_temp_path {self.folder}/temp;\n" for kind in TEMPORARY)
            + f"log_format own\n'{log_format}';\naccess_log {self.log} own;\ninclude sites/*;\n}}\n"
        )
        with self._run([find_program("nginx"), "-e", f"{self.folder}/errors", "-c", str(config)]):
            yield

    @contextmanager
    def run_apache(self, hosts: Sequence[str], log_format: str) -> Iterator[None]:
        for number, lines in enumerate(hosts):
            block = f"<VirtualHost *:{self.port}>\n{lines}\n</VirtualHost>\n"
            (self.folder / f"sites/{number}").write_text(block.replace("FOLDER", str(self.folder)))
        lines = (
            f'Listen 127.0.0.1:{self.port}\nLogFormat "{log_format}" own\nDefine LOGS {self.folder}\n'
            f"CustomLog ${{LOGS}}/access.log own\nIncludeOptional {self.folder}/sites/\n"
        )
        modules = ("alias", "authz_host", "setenvif", "rewrite", "status", "proxy", "proxy_http")
        with self._run(configure_apache(self.folder, "apache", modules, lines)):
            yield

    def request(self, host: str, path: str = "/page", agent: str = "Mozilla/5.0") -> None:
        line_count = self.log.read_text().count("\n")
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            connection.request("GET", path, headers={"Host": host, "User-Agent": agent})
            connection.getresponse().read()
        until(lambda: self.log.read_text().count("\n"), lambda count: count > line_count, "the request is logged")

    def open_log(self, *site_names: str, ignore: Sequence[str] = ()) -> AccessLog:
        return AccessLog(CommandRunner(LocalShell(), 30), str(self.log), "/health", ignore, site_names)

    def _is_ready(self) -> bool:
        try:
            self.request("127.0.0.1", "/health")
        except OSError:
            return False
        return True

    @contextmanager
    def _run(self, command: Sequence[str]) -> Iterator[None]:
        with run_process(command, has_workers=True):
            until(self._is_ready, bool, "the web server answers")
            yield


@pytest.fixture
def server(tmp_path: Path) -> WebServer:
    return WebServer(tmp_path)


async def count(log: AccessLog) -> tuple[int, int]:
    """The answers of the application, and those of other sites."""
    traffic = (await NewLineReader(log).read()).traffic
    return traffic.failed, traffic.succeeded


async def read_problem(log: AccessLog) -> str | None:
    counter = ServerCounter(log)
    await counter.read()
    return counter.problem


async def test_an_ordinary_nginx_stays_measured(server: WebServer) -> None:
    servers = (
        "server_name _; root /var/www/html; location / { try_files $uri $uri/ =404; }",
        "server_name old.test; return 301 https://shop.test$request_uri;",
        "server_name www.test; location /.well-known { root /var/www/acme; } location / { return 301 https://a; }",
        "server_name status.test; location = /status { stub_status; }",
        "server_name admin.test; location / { proxy_pass http://unix:FOLDER/shop; }",
        f"{BLOG} access_log FOLDER/blog.log;",
        SHOP,
    )
    with server.run_nginx(servers):
        server.request("shop.test")
        assert (await read_problem(server.open_log()), await count(server.open_log())) == (None, (1, 0))


@pytest.mark.parametrize(
    "servers",
    [
        (SHOP, BLOG),
        (SHOP, "server_name blog.test; location / { proxy_pass http://unix:FOLDER/blog; }"),
        [
            f"server_name {name}.test; root /{name}; location ~ php {{ fastcgi_pass unix:FOLDER/php; }}"
            for name in ("shop", "blog")
        ],
    ],
    ids=["files", "proxy", "one PHP-FPM"],
)
async def test_lines_that_cannot_be_told_apart_are_not_measured(server: WebServer, servers: Sequence[str]) -> None:
    with server.run_nginx(servers):
        problem = await read_problem(server.open_log("shop.test"))
    assert problem.startswith(f"{server.log} is also the log of blog.")
    assert f"add `access_log {server.folder}/application-access.log;`" in problem


@pytest.mark.parametrize("site_name", ["shop.test", "unknown.test"])
def test_the_default_page_of_another_web_server_does_not_decide_the_fix(site_name: str) -> None:
    log = "/var/log/nginx/access.log"
    apache = "<VirtualHost *:80>\nDocumentRoot /var/www/html\nCustomLog ${LOGS}/access.log combined\n</VirtualHost>"
    nginx = f"http {{ server {{ {SHOP} }} server {{ {BLOG} }} }}"
    [default_page] = list_apache_hosts({"/etc/apache2/apache2.conf": apache}, "/etc/apache2", log)
    hosts = [default_page, *list_nginx_hosts({"/etc/nginx/nginx.conf": nginx}, log)]
    assert "to the application's `server` block" in judge_sharing(hosts, log, [site_name], ()).problem


@pytest.mark.parametrize(
    "log_format",
    [f"$host:$server_port {COMBINED}", f'{COMBINED} "$http_host"', f"{COMBINED} rt=$request_time site=$server_name"],
)
async def test_only_the_lines_of_the_application_count(server: WebServer, log_format: str) -> None:
    with server.run_nginx((BLOG, SHOP), log_format):
        for host in ("shop.test", "EU.shop.test:8443", "blog.test", "blog.shop.test", "unknown.test"):
            server.request(host, agent='a "shop.test" b')
        assert await count(server.open_log("shop.test")) == (2, 0)
        assert await count(server.open_log(ignore=["blog.test:443 "])) == (2, 0)
        assert "no probe asks for one of these names" in await read_problem(server.open_log("127.0.0.1"))


async def test_an_application_without_a_name_is_found_by_its_flag(server: WebServer) -> None:
    shop = f"{FLAG_LINES} location / {{ proxy_pass http://unix:FOLDER/shop; }}"
    with server.run_nginx((shop, BLOG), f"$host {COMBINED}"):
        for host in ("shop.test", "10.0.0.1", "blog.test"):
            server.request(host)
        assert await count(server.open_log()) == (2, 0)


@pytest.mark.parametrize(("prefix", "request_count"), [("$host ", 1), ("", 2)])
async def test_the_proof_of_a_drain_knows_of_other_sites(server: WebServer, prefix: str, request_count: int) -> None:
    async def send_mark(agent: str) -> None:
        server.request("127.0.0.1", "/health", agent)

    with server.run_nginx((BLOG, SHOP), prefix + COMBINED):
        counter = LogCounter(server.open_log("shop.test"), send_mark)
        await counter.read()
        server.request("blog.test")
        server.request("shop.test")
        server.request("127.0.0.1", "/health")
        logged = await counter.read()
    assert (logged.request_count, logged.passed_check_count) == (request_count, 1)
    assert bool(logged.sharing_problem) == (not prefix)


async def count_both_ways(server: WebServer, own: Sequence[str], others: Sequence[str]) -> tuple[int | str, int | str]:
    """What the proof of a drain and the counters see of these requests; a text is why they measure nothing."""

    async def send_mark(agent: str) -> None:
        server.request("127.0.0.1", "/health", agent)

    proof = LogCounter(server.open_log("shop.test"), send_mark)
    counter = ServerCounter(server.open_log("shop.test"))
    await proof.read()
    await counter.read()
    for host in (*own, *others):
        server.request(host, "/a/b.html?next=http://blog.test/x=shop.test", agent='An "odd" blog.test agent')
    logged = await proof.read()
    await counter.read()
    assert logged.problem or logged.request_count >= len(own)
    return logged.problem or logged.sharing_problem or logged.request_count, counter.problem or counter.totals.answered


NGINX_JSON = '{"time":"$time_iso8601","host":"$host","request":"$request","status":$status,"agent":"$http_user_agent"}'
NGINX_TABS = '$time_iso8601\\t$remote_addr\\t$host\\t"$request"\\t$status\\t"$http_user_agent"'


@pytest.mark.parametrize(
    ("log_format", "is_combined"),
    [
        (f'{COMBINED} "$scheme://$host$request_uri"', True),
        (f"{COMBINED} $host$request_uri", True),
        (f"{COMBINED} $time_local $http_user_agent ${{host}} $request_time", True),
        (f"{COMBINED} host=$host;port=$server_port", True),
        (f"$remote_addr|$host|{COMBINED}", True),
        (f"[$server_name] {COMBINED}", True),
        (COMBINED.replace("$request", "$request_method $scheme://$host$request_uri $server_protocol"), True),
        (f'"$host" {COMBINED}', False),
        (f"$host {COMBINED}".replace("$request", "$uri"), False),
        (NGINX_JSON, False),
        (NGINX_TABS, False),
    ],
)
async def test_any_format_of_nginx_is_counted_or_refused(server: WebServer, log_format: str, is_combined: bool) -> None:
    with server.run_nginx((BLOG, SHOP), log_format):
        counts = await count_both_ways(server, ("shop.test", "eu.shop.test:8443"), ("blog.test", "shop.testing"))
    assert counts == (2, 2 if is_combined else f"{server.log} is not in the combined format")


async def test_a_name_that_either_site_may_have_answered_is_not_measured(server: WebServer) -> None:
    with server.run_nginx((BLOG, SHOP.replace("*.shop.test", "~^eu")), f"$host {COMBINED}"):
        assert await count_both_ways(server, ("shop.test",), ("blog.test",)) == (1, 1)
        for problem in await count_both_ways(server, ("eu1.test",), ()):
            assert "the site of some lines is unknown; add `access_log" in str(problem)


async def test_a_placeholder_as_first_name_is_that_of_the_application(server: WebServer) -> None:
    with server.run_nginx((BLOG, SHOP.replace("server_name", "server_name _")), f"$server_name {COMBINED}"):
        assert await count_both_ways(server, ("shop.test",), ("blog.test",)) == (1, 1)


async def test_clients_in_another_format_than_the_health_checks_are_not_silence(server: WebServer) -> None:
    with server.run_nginx(("server_name _;", f"{SHOP} access_log FOLDER/access.log;"), COMBINED):
        counter = ServerCounter(server.open_log())
        await counter.read()
        with server.log.open("a") as log:
            log.write('{"request": "GET /page"}\n')
        server.request("127.0.0.1", "/health")
        await counter.read()
    assert counter.problem == f"some lines of {server.log} are not in the combined format"


APACHE_HOSTS = (
    "DocumentRoot /var/www/html",
    "ServerName old.test\nDocumentRoot FOLDER\nRedirect permanent / https://shop.test/",
    f"ServerName shop.test\nServerAlias www.shop.test\n{format_apache_lines(FlagSettings())}"
    "ProxyPass / unix:FOLDER/shop|http://localhost/",
)
APACHE_BLOG = "ServerName blog.test\nDocumentRoot FOLDER"


async def test_an_ordinary_apache_stays_measured(server: WebServer) -> None:
    with server.run_apache(APACHE_HOSTS, APACHE_COMBINED):
        assert not await read_problem(server.open_log())


async def test_apache_needs_the_name_in_a_shared_log(server: WebServer) -> None:
    with server.run_apache((*APACHE_HOSTS, APACHE_BLOG), APACHE_COMBINED):
        assert "is also the log of blog.test, and its lines do not name" in await read_problem(server.open_log())


async def test_apache_counts_one_site_of_vhost_combined(server: WebServer) -> None:
    with server.run_apache((*APACHE_HOSTS, APACHE_BLOG), f"%v:%p {APACHE_COMBINED}"):
        for host in ("shop.test", "www.shop.test", "blog.test", "unknown.test"):
            server.request(host)
        assert await count(server.open_log()) == (2, 0)


@pytest.mark.parametrize(
    "log_format",
    [
        f"%V {APACHE_COMBINED}",
        rf"{APACHE_COMBINED} \"%{{Host}}i%U%q\"",
        rf"{APACHE_COMBINED} \"%{{REQUEST_SCHEME}}e://%v%U\" %D",
        f"%{{%d %b %Y}}t %{{User-Agent}}i %v:%p {APACHE_COMBINED}",
        rf"{APACHE_COMBINED}\t%400,501{{Referer}}i\tvhost=%v",
    ],
)
async def test_any_format_of_apache_is_counted(server: WebServer, log_format: str) -> None:
    with server.run_apache((*APACHE_HOSTS, APACHE_BLOG), log_format):
        assert await count_both_ways(server, ("shop.test", "www.shop.test"), ("blog.test", "unknown.test")) == (2, 2)


async def test_a_name_that_an_earlier_wildcard_of_apache_takes_is_not_left_out(server: WebServer) -> None:
    hosts = (APACHE_HOSTS[0], APACHE_HOSTS[2].replace("www.shop", "*"), APACHE_BLOG)
    with server.run_apache(hosts, f"%V {APACHE_COMBINED}"):
        for problem in await count_both_ways(server, ("blog.test",), ()):
            assert "the site of some lines is unknown" in str(problem)
