"""A real HAProxy tests the files of its next start; only an error that the service would get too refuses a stop."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from console.api import Completed, Refused
from plugins._shared.host.local import LocalShell
from plugins.haproxy import HAProxy
from plugins.haproxy.checker import DEFAULT_CHECKER
from plugins.haproxy.configuration_check import verify_configuration
from tests.live.haproxy import run_haproxy

PROGRAM = DEFAULT_CHECKER[0]
pytestmark = [
    pytest.mark.skipif(not Path(PROGRAM).exists(), reason=f"needs {PROGRAM}"),
    pytest.mark.virtual_time(real_waits=True),
]

FRONTEND = """defaults
    timeout connect 1s
    timeout client 1s
    timeout server 1s
frontend front
    bind FOLDER/front.sock
    default_backend app
"""
BACKEND = "backend app\n"


class UserShell(LocalShell):
    """It reports a user other than root, also where the tests run as root."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        return await super().run(["echo", "1000"] if argv[0] == "id" else argv, timeout_s=timeout_s)


def make_settings(folder: Path, text: str, **settings: object) -> HAProxy.Settings:
    (folder / "haproxy.cfg").write_text(text.replace("FOLDER", str(folder)))
    return HAProxy.Settings(socket="unix:///unused", config=f"{folder}/haproxy.cfg", **settings)


@pytest.mark.parametrize(
    ("line", "is_passed", "detail"),
    [
        ("", True, "accepted by"),
        ("    bogus keyword\n", False, "unknown keyword 'bogus'"),
        ("    errorfile 503 FOLDER/missing/503.http\n", False, "error opening file"),
        ('    server app1 "${APP_ADDRESS}"\n', None, "environment variables"),
    ],
)
async def test_the_file(tmp_path: Path, line: str, is_passed: bool | None, detail: str) -> None:
    result = await verify_configuration(UserShell(), make_settings(tmp_path, FRONTEND + BACKEND + line), None)
    assert (result.is_passed, detail in result.detail) == (is_passed, True), result


async def test_a_missing_checker_decides_nothing(tmp_path: Path) -> None:
    settings = make_settings(tmp_path, FRONTEND, checker=("env", "/missing/haproxy", "{config}"))
    assert (await verify_configuration(LocalShell(), settings, None)).is_passed is None
    with pytest.raises(Refused, match="set `config`"):
        await verify_configuration(LocalShell(), HAProxy.Settings(socket="unix:///unused"), None)


@pytest.mark.thorough
async def test_all_files_of_the_running_process_are_tested(tmp_path: Path) -> None:
    settings, backends = make_settings(tmp_path, FRONTEND), tmp_path / "backends.cfg"
    backends.write_text(BACKEND)
    with run_haproxy(Path(settings.config), "-f", backends, program=PROGRAM) as process:
        assert (await verify_configuration(LocalShell(), settings, process.pid)).is_passed is True
        backends.write_text(BACKEND + "    bogus keyword\n")
        assert (await verify_configuration(LocalShell(), settings, process.pid)).is_passed is False
