"""`config roles --scripts`: the files that it writes. tests/live/hosts runs them."""

import subprocess
import tomllib
from pathlib import Path

import pytest

from console.api import Permission, ScriptStep, Secret, Use
from console.cli.common.settings import UsageError
from console.cli.role_scripts.folder import ScriptFolder
from console.cli.role_scripts.host_script import format_host_script, make_file_name
from console.cli.role_scripts.team_file import make_team_files
from console.cli.role_scripts.written_secrets import list_written_secrets
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from plugins.mongodb.client import Login
from plugins.mongodb.roles import make_replica_set_permission
from tests.cli.printed_roles import roles
from tests.plugins.support.mongod_set import Certificates
from tests.plugins.support.sudo_rules import needs_visudo

PERSONAL_FILE = """\
name = "shop"
environment = "test"
[shell]
plugin = "ssh"
username = "ann"
[replica_set]
plugin = "mongodb"
uri = "mongodb://127.0.0.1/?tls=true&tlsCAFile=FOLDER/ca.pem&tlsCertificateKeyFile=FOLDER/ann.pem"
username = "admin"
password = { env = "PASSWORD" }
operator = { username = "admin", password = { env = "PASSWORD" } }
[[nodes]]
name = "db1"
address = "127.0.0.1"
ssh = "ann@db1"
roles = ["member"]
"""


@needs_visudo
@pytest.mark.thorough
def test_each_host_gets_one_script_and_the_rest_is_printed(tmp_path: Path) -> None:
    options = ("--use", "operator", "--group", "ops")
    result = roles(tmp_path, *options, "--scripts", str(tmp_path / "out"))
    assert result.exit_code == 0, result.output
    [script] = (tmp_path / "out").glob("*.sh")
    assert f"@web sudo sh -s < {script}\n" in result.stdout
    assert script.read_text().count("\n%ops ALL=(root) NOPASSWD: ") == 3
    subprocess.run(["sh", "-n", script], check=True)
    assert "Not in the scripts:\n# haproxy.cfg of lb1, section global\nstats socket" in result.stdout  # no `config`
    with_scripts = roles(tmp_path, *options, "--json", "--scripts", str(tmp_path / "out"))
    assert with_scripts.stdout == roles(tmp_path, *options, "--json").stdout


def test_a_host_that_does_not_answer_gets_no_script(tmp_path: Path) -> None:
    result = roles(tmp_path, "--use", "operator", "--scripts", str(tmp_path / "out"), shell="silent")
    assert (result.exit_code, list(tmp_path.glob("out/*"))) == (3, [])
    assert "MISSING: web does not answer" in result.stdout


def test_scripts_need_one_use(tmp_path: Path) -> None:
    result = roles(tmp_path, "--scripts", str(tmp_path / "out"))
    assert (result.exit_code, "add --use" in result.stderr) == (2, True)


@needs_visudo
@pytest.mark.thorough
def test_a_folder_that_everybody_can_change_is_refused(tmp_path: Path) -> None:
    (folder := tmp_path / "out").mkdir()
    folder.chmod(0o777)
    result = roles(tmp_path, "--use", "operator", "--scripts", str(folder))
    assert (result.exit_code, list(folder.iterdir())) == (2, [])


def test_text_from_a_host_never_becomes_a_command(tmp_path: Path) -> None:
    text = "../a'\"$(echo ran)`echo ran`\nEND\necho ran\\"
    (functions := tmp_path / "functions.sh").write_text('check_text() { printf %s "$ACCOUNT$1"; tail -n 3; }')
    step = ScriptStep(name="text", description=text, functions_path=str(functions), arguments=(text,), reads_text=True)
    permission = Permission(where=text, text=text, note=text, host=text, user=text, step=step)
    script = format_host_script(text, Use.OPERATOR, "", [permission]).replace('main "$@"', "run_steps check")
    assert subprocess.check_output(["sh", "-c", script], text=True) == f"{text * 3}\n"
    assert "/" not in make_file_name(text)


@pytest.mark.parametrize(("use", "operator"), [(Use.OPERATOR, "watchkeeper-operator"), (Use.READ_ONLY, None)])
def test_the_copy_for_a_team_has_nothing_personal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, use: Use, operator: str | None
) -> None:
    monkeypatch.setenv("WATCHKEEPER_SITE_DIR", "/site")
    monkeypatch.setenv("PASSWORD", "the administrator's")
    Certificates(tmp_path).issue("ann", "people")
    loader = PluginLoader((find_bundled_dir("plugins"),))
    file = ClusterFile.decode(PERSONAL_FILE.replace("FOLDER", str(tmp_path)), tmp_path / "shop.toml", loader)
    login = Login(username="admin", password=Secret("the administrator's"))
    script = make_replica_set_permission(use, login, login, {}, True).script
    assert '"user": "admin"' not in script.text
    files = make_team_files(file, dict(script.new_users), is_for_group=True)
    assert list(files) == ["shop.toml", "ca.pem"]
    table = tomllib.loads(files["shop.toml"])
    replica_set = table["replica_set"]
    assert (replica_set["username"], replica_set.get("operator", {}).get("username")) == ("watchkeeper", operator)
    assert "tlsCAFile=/site/clusters/ca.pem&" in replica_set["uri"]
    assert (table["shell"], table["nodes"][0]["ssh"]) == ({"plugin": "ssh"}, "db1")
    assert "PASSWORD" not in files["shop.toml"]


@pytest.mark.parametrize(
    ("text", "place", "fix"),
    [
        ('recording.webhook.url = "https://chat/hooks/xk3canary7q9w8"', "recording.webhook.url", "{token}"),
        ('recording.webhook.url = "https://chat/hooks/qwcanaryertzuiopasdfghjkly"', "recording.webhook.url", "{token}"),
        ('recording.webhook.url = "https://chat/{token}?sig=8canary"', "recording.webhook.url", "{token}"),
        ('[[journal]]\nplugin = "webhook"\nurl = "https://a/T01/B02/XcanaryY"', "journal[0].url", "{token}"),
        ('replica_set.uri = "mongodb://a/?tlsCertificateKeyFilePassword=canary"', "replica_set.uri", "TLS key"),
        ('[[journal]]\nuri = "mongodb://ann:canary@a/"', "journal[0].uri", "`username`"),
        ('[[probes]]\nurl = "https://a/status?api_key=canary"', "probes[0].url", "an address without it"),
        ('health.path = "/health?token=canary"', "health.path", "secret_query"),
        ('[[nodes]]\nservice.start = ["curl", "-u", "ann:canary", "https://a"]', "nodes[0].service.start", "script"),
        ('[[nodes]]\nsize.set = ["resize", "--password", "canary7"]', "nodes[0].size.set", "script"),
        ('[[balancers]]\nplugin = "own"\napi_token = "canary"', "balancers[0].api_token", "file"),
        ('# url = "https://chat/hooks/xk3canary7q9w8"', "a comment", "delete"),
        ('name = "shop"  # was mongodb://ann:canary@a/', "a comment", "delete"),
    ],
)
def test_a_written_secret_is_named_by_its_place_with_the_fix(text: str, place: str, fix: str) -> None:
    [problem] = list_written_secrets(text)
    assert problem.startswith(f"{place}: ")
    assert (fix in problem, "canary" in problem) == (True, False)


@pytest.mark.parametrize(
    "text",
    [
        PERSONAL_FILE,
        'recording.webhook = { url = "https://chat/hooks/{token}", token = { file = "/etc/hook.token" } }',
        'recording.webhook = { url = "https://chat/send?token={token}", token = { env = "TOKEN" } }',
        '[[journal]]\nplugin = "webhook"\nurl = "https://siem-7f3a9c.example:8443/api/v2/audit-events"',
        'health = { path = "/health", secret_query = { token = { keyring = "shop/health" } } }',
        '[[nodes]]\nservice.start = ["ssh", "-p", "2222", "a", "ctl", "--password-file", "/etc/ctl.password"]',
        '# token = { file = "~/.config/watchkeeper/secrets/shop.token" }',
    ],
)
def test_a_reference_to_a_secret_is_none(text: str) -> None:
    assert list_written_secrets(text) == []


def test_nothing_is_written_if_the_copy_for_a_team_would_have_a_secret(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PASSWORD", "the administrator's")
    text = f'{PERSONAL_FILE}[recording.webhook]\nurl = "https://127.0.0.1:1/hooks/xk3canary7q9w8"\n'
    file = ClusterFile.decode(text, tmp_path / "shop.toml", PluginLoader((find_bundled_dir("plugins"),)))
    login = Login(username="admin", password=Secret("the administrator's"))
    permission = make_replica_set_permission(Use.OPERATOR, login, login, {}, True)
    with pytest.raises(UsageError, match=r"recording.webhook.url: write \{token\}"):
        ScriptFolder(tmp_path / "team", file, Use.OPERATOR, "ops").write([permission], with_team_file=True)
    assert not (tmp_path / "team").exists()
