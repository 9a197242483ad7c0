"""HAProxy's configuration check: its errors, and when it is run."""

import asyncio
from unittest.mock import patch

import pytest

from console.api import Backend
from console.ports.protocols import Completed
from plugins._shared.host.textfile import TextFile
from plugins.haproxy import HAProxy
from plugins.haproxy.checker import extract_error
from plugins.haproxy.config_file import ConfigurationFile
from tests.contract.fake_vendors.host import ReplayHost, said

pytestmark = pytest.mark.virtual_time(real_waits=True)

PATH = "/etc/haproxy/haproxy.cfg"

NOTICES = (
    "[NOTICE]   (1408) : haproxy version is 2.8.25-5cf5d0683\n"
    "[WARNING]  (1408) : config : missing timeouts for backend 'shop'.\n"
)
ALERTS = (
    "[ALERT]    (1408) : config : [/etc/haproxy/haproxy.cfg:6] : 'server shop/a' : invalid port '99999'\n"
    "[ALERT]    (1408) : config : Fatal errors found in configuration.\n"
)


@pytest.mark.parametrize(
    ("stderr", "stdout", "says"),
    [
        (NOTICES + ALERTS, "", "[/etc/haproxy/haproxy.cfg:6] : 'server shop/a' : invalid port '99999'"),
        ("", NOTICES + ALERTS, "[/etc/haproxy/haproxy.cfg:6] : 'server shop/a' : invalid port '99999'"),
        (
            "[ALERT]    (7) : Cannot open configuration file/directory /x\n",
            "",
            "Cannot open configuration file/directory /x",
        ),
        (
            "[ALERT] 351/040210 (7) : parsing [/x:3] : unknown keyword 'foo'\n",
            "",
            "parsing [/x:3] : unknown keyword 'foo'",
        ),
        ("sudo: a password is required\n", "", "sudo: a password is required"),
    ],
)
def test_the_first_error_is_shown(stderr: str, stdout: str, says: str) -> None:
    assert extract_error(Completed(status=1, stdout=stdout, stderr=stderr)) == says


class Host(ReplayHost):
    """A host with haproxy.cfg, which this user may write."""

    def __init__(self) -> None:
        programs = {
            "stat": lambda _: said(str(len(self.text))),
            "cat": lambda _: said(self.text),
            "readlink": lambda _: said(PATH),
            "test": lambda _: said(),
            "haproxy": lambda _: said(status=self.status),
        }
        super().__init__(programs)
        self.text = "backend app\n server app1 10.0.0.1:80 check\n"
        self.status = 0

    @property
    def checks(self) -> int:
        return sum(argv[0] == "haproxy" for argv in self.ran)

    def file(self) -> ConfigurationFile:
        settings = HAProxy.Settings(socket="unix:///unused", config=PATH, checker=("haproxy", "-c", "-f", "{config}"))
        return ConfigurationFile("lb1", self, settings)


async def read_backend(file: ConfigurationFile) -> Backend:
    await file.read(60)
    return file.with_config_lines(Backend(name="app"))


async def test_an_unchanged_configuration_is_checked_once() -> None:
    host = Host()
    file = host.file()
    for _ in range(3):
        assert (await read_backend(file)).refuses_lines == ""
    assert host.checks == 1
    host.text += " server app2 10.0.0.2:80 check\n"
    backend = await read_backend(file)
    assert host.checks == 2
    assert len(backend.written) == 2


async def test_an_invalid_configuration_is_checked_until_it_is_valid() -> None:
    host = Host()
    host.status = 1
    file = host.file()
    for _ in range(2):
        assert "`haproxy -c` failed" in (await read_backend(file)).refuses_lines
    host.status = 0  # for example, a missing certificate has been restored
    for _ in range(2):
        assert (await read_backend(file)).refuses_lines == ""
    assert host.checks == 3


@pytest.mark.parametrize("waits_for_check", [False, True])
async def test_the_write_check_may_take_longer_than_one_answer(waits_for_check: bool) -> None:
    file = Host().file()
    with patch.object(TextFile, "find_write_problem", lambda _: asyncio.sleep(0.2, "")):
        await file.read(0.1, waits_for_check=waits_for_check)
    refusal = file.with_config_lines(Backend(name="app")).refuses_lines
    assert refusal == (
        "" if waits_for_check else "the check whether haproxy.cfg is writable did not finish within 0.1 s"
    )


async def test_a_written_file_stays_outdated_until_it_has_been_read() -> None:
    file = Host().file()
    file.outdated = True
    with patch.object(TextFile, "read", lambda _: asyncio.Event().wait()):
        await file.read(0.1)
    assert file.outdated
    assert (await read_backend(file)).refuses_lines == ""
    assert not file.outdated
