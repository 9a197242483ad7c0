"""A cluster file in the directory of the site is for all operators."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.init_inputs import begun
from tests.live.sites.certificates import Authority

HAPROXY = "backend web\n option httpchk GET /health?token=s3cret\n server app1 10.0.0.1:443 check ssl\n"


@pytest.fixture
def private_umask() -> Iterator[None]:
    """As the entry point of the command line sets it."""
    previous = os.umask(0o077)
    yield
    assert os.umask(previous) == 0o077


@pytest.mark.usefixtures("private_umask")
@pytest.mark.parametrize(("old_mode", "mode"), [(None, 0o664), (0o600, 0o664), (0o640, 0o640)])
def test_its_group_can_read_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, old_mode: int | None, mode: int
) -> None:
    monkeypatch.setenv("WATCHKEEPER_SITE_DIR", str(tmp_path / "site"))
    path = tmp_path / "site/clusters/prod.toml"
    if old_mode:
        path.parent.mkdir(parents=True)
        path.parent.chmod(0o775)
        path.touch()
        path.chmod(old_mode)
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    sources = (f"--haproxy={tmp_path}/haproxy.cfg", f"--ca-file={Authority(tmp_path).ca_file}")
    result = begun("--name=prod", "--environment=test", *sources, f"--out={path}", "--force", folder=tmp_path)
    assert result.exit_code == 0, result.output
    [token] = (tmp_path / "watchkeeper/secrets").iterdir()
    files = (path, path.with_name("prod-ca.pem"), path.parent, token)
    assert [file.stat().st_mode & 0o777 for file in files] == [mode, 0o664, 0o775, 0o600]
