"""Files of the site, and commands that add nodes to them."""

import json
from pathlib import Path

import pytest

from console.config.locations import find_runbooks
from tests.change.new_nodes import TEXT
from tests.cli.conftest import watchkeeper
from tests.cli.printed_roles import roles
from tests.plugins.support.sudo_rules import needs_visudo


@pytest.fixture
def site_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("WATCHKEEPER_SITE_DIR", str(tmp_path / "etc"))
    path = tmp_path / "etc/clusters/shop.toml"
    path.parent.mkdir(parents=True)
    path.write_text(TEXT)
    return path


def test_own_files_have_priority_over_those_of_the_site(tmp_path: Path, site_file: Path) -> None:
    assert watchkeeper(tmp_path, "config", "check")[2] == f"{site_file}: valid\n"
    own, runbook = tmp_path / ".config/watchkeeper/clusters/shop.toml", tmp_path / "etc/runbooks/nightly.md"
    for path in (own, runbook):
        path.parent.mkdir(parents=True)
        path.write_text(TEXT)
    assert watchkeeper(tmp_path, "config", "check")[2] == f"{own}: valid\n"
    assert find_runbooks(own.parents[1])["nightly"] == runbook


@pytest.mark.parametrize(("option", "cause"), [("--cluster", "No such file"), ("--state-dir", "an unknown user")])
def test_a_path_without_a_slash_after_the_tilde_is_refused(tmp_path: Path, option: str, cause: str) -> None:
    code, _, error = watchkeeper(tmp_path, option, "~.config/shop.toml", "status")
    assert code == 2
    assert "~.config/shop.toml" in error
    assert cause in error


@pytest.mark.virtual_time
@pytest.mark.thorough
def test_a_new_host_is_planned_and_added(tmp_path: Path, site_file: Path) -> None:
    host = ("add-secondary", "db4=db4", "--domain", "rack-d")
    plan = json.loads(watchkeeper(tmp_path, "plan", *host, "--json")[1])
    assert 'domain = "rack-d"' in watchkeeper(tmp_path, "plan", *host)[1]
    assert watchkeeper(tmp_path, "run", *host, "--reason", "x", "--confirm", "db4", "--plan", plan["hash"])[0] == 0
    assert site_file.read_text() == f"{TEXT}\n{plan['new_node']['lines']}"


@pytest.mark.virtual_time
def test_an_unlisted_member_is_adopted_after_a_confirmation(tmp_path: Path, site_file: Path) -> None:
    site_file.write_text(TEXT.rpartition("[[nodes]]")[0])
    assert watchkeeper(tmp_path, "config", "adopt", "db2", "--yes")[0] == 2
    assert watchkeeper(tmp_path, "config", "adopt", "db3")[0] == 3
    assert "member-unlisted" in watchkeeper(tmp_path, "check", "--json")[1]
    assert watchkeeper(tmp_path, "config", "adopt", "db3", "--yes")[0] == 0
    assert "member-unlisted" not in watchkeeper(tmp_path, "check", "--json")[1]


@pytest.mark.virtual_time
def test_a_script_removes_a_node_from_the_file_only_with_the_option(tmp_path: Path, site_file: Path) -> None:
    site_file.write_text(text := f'{TEXT}\n[[nodes]]\nname = "app4"\naddress = "app4"\nroles = ["app"]\n')
    update = ("config", "update", "app4")
    assert watchkeeper(tmp_path, "config", "update", "app3", "--yes")[0] == 3
    code, _, errors = watchkeeper(tmp_path, "run", "remove-server", "app3", "--reason", "x", "--confirm", "app3")
    assert (code, "`watchkeeper config update app3`" in errors) == (0, True), errors
    code, output, _ = watchkeeper(tmp_path, *update)
    assert (code, '- name = "app4"' in output) == (3, True)
    assert watchkeeper(tmp_path, "--read-only", *update, "--yes")[0] == 3
    assert site_file.read_text() == text
    assert watchkeeper(tmp_path, *update, "--yes")[0] == 0
    assert site_file.read_text().rstrip() == TEXT.rstrip()


@needs_visudo
def test_rules_are_printed_for_a_group(tmp_path: Path) -> None:
    rules = [line for line in roles(tmp_path, "--group", "operators").output.splitlines() if "NOPASSWD" in line]
    assert {rule.split()[0] for rule in rules} == {"%operators"}
    assert roles(tmp_path / "other", "--group", "a b;").exit_code == 2


@pytest.mark.thorough
def test_a_host_is_added_at_the_plain_prompt(tmp_path: Path, site_file: Path) -> None:
    typed = (
        "plan add-server app4=app4\nadd-secondary db4=db4 --domain rack-d --reason growth --confirm db4\nmembers db4\n"
    )
    code, output, errors = watchkeeper(tmp_path, "--plain", typed=typed)
    assert code == 0, errors
    assert "SECONDARY" in output.splitlines()[-1]
    assert ('"db4"' in site_file.read_text(), '"app4"' in site_file.read_text()) == (True, False)


def test_the_socket_of_haproxy_is_given_to_the_group(tmp_path: Path) -> None:
    output = roles(tmp_path, "--use", "operator", "--group", "operators", shell="silent").output
    assert "stats socket /run/haproxy/admin.sock mode 660 level admin group operators\n" in output


@pytest.mark.virtual_time
@pytest.mark.thorough
def test_a_script_adds_a_balancer_only_with_an_option(tmp_path: Path, site_file: Path) -> None:
    code, lines, _ = watchkeeper(tmp_path, "config", "add-balancer", "lb3=lb3")
    assert (code, "+ [[balancers]]" in lines, site_file.read_text()) == (3, True, TEXT)
    assert watchkeeper(tmp_path, "config", "add-balancer", "lb2=lb2", "--yes")[0] == 3
    assert watchkeeper(tmp_path, "config", "add-balancer", "lb3=lb3", "--yes")[0] == 0
    assert site_file.read_text().count('name = "lb3"') == 2


@pytest.mark.virtual_time
def test_a_script_gets_only_the_steps_of_a_replacement(tmp_path: Path, site_file: Path) -> None:
    assert watchkeeper(tmp_path, "replace", "app3", "app4=app4")[0] == 2
    code, steps, _ = watchkeeper(tmp_path, "replace", "app3", "app4=app4", "--dry-run")
    assert (code, site_file.read_text()) == (0, TEXT)
    assert steps.index("Add the server app4") < steps.index("Remove the server app3") < steps.index("Step 1 of 4")
