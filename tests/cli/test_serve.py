"""`serve`: errors before it listens."""

import socket
from pathlib import Path

import pytest
from click.testing import CliRunner

from console.change.journal.record import identify_writer
from console.cli.root import root

CLUSTER = """
name = "nowhere"
[health]
plugin = "http"
[[nodes]]
name = "app1"
address = "127.0.0.1"
roles = ["app"]
"""


def served(folder: Path, *options: str) -> str:
    """The error message."""
    (folder / "nowhere.toml").write_text(CLUSTER)
    argv = ["serve", "--cluster", str(folder / "nowhere.toml"), "--state-dir", str(folder), *options]
    done = CliRunner().invoke(root, argv)
    assert done.exit_code == 2, done.output
    return done.output


def test_listening_beyond_loopback_needs_tls_or_a_proxy(tmp_path: Path) -> None:
    assert "needs --tls-cert and --tls-key, or --behind-proxy" in served(tmp_path, "--host", "0.0.0.0")
    assert "expected https://NAME" in served(tmp_path, "--host", "0.0.0.0", "--behind-proxy", "http://ops.example")


def test_a_certificate_needs_its_key(tmp_path: Path) -> None:
    assert "must be given together" in served(tmp_path, "--tls-cert", str(tmp_path / "cert.pem"))
    both = ["--tls-cert", str(tmp_path / "cert.pem"), "--tls-key", str(tmp_path / "key.pem")]
    assert "No such file" in served(tmp_path, *both)


def test_a_password_file_that_others_can_read_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "password"
    file.write_text("open sesame")
    file.chmod(0o644)
    assert "chmod 600" in served(tmp_path, "--password-file", str(file))
    assert "cannot be read" in served(tmp_path, "--password-file", str(tmp_path / "nowhere"))


def test_a_port_in_use_is_reported_with_the_fix(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert "Choose another --port" in served(tmp_path, "--port", str(taken.getsockname()[1]))


def test_the_journal_shows_a_login_from_the_browser(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "web.login" not in identify_writer()
    identify_writer.cache_clear()
    monkeypatch.setenv("WATCHKEEPER_WEB_LOGIN", "link from 127.0.0.1")
    assert identify_writer()["web.login"] == "link from 127.0.0.1"
    identify_writer.cache_clear()
