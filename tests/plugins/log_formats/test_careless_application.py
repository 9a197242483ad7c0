"""The logs of a PHP application that writes 25 made-up secrets, captured from PHP-FPM, nginx, HAProxy and mongod."""

import json
from pathlib import Path

import pytest

from tests.plugins.log_formats.reading import read

FOLDER = Path(__file__).with_name("careless_application")
SECRETS = json.loads((FOLDER / "secrets.json").read_text("utf-8"))
LOGS = {path.stem: path.read_text("utf-8") for path in FOLDER.glob("*.log")}


@pytest.fixture(scope="module")
def shown() -> str:
    entries = [entry for source, text in LOGS.items() for entry in read(text, source)]
    return "\n".join(f"{entry.message}\n{entry!r}" for entry in entries)


@pytest.mark.parametrize("name", SECRETS)
def test_no_part_of_a_secret_is_shown(shown: str, name: str) -> None:
    secret = SECRETS[name]
    assert secret in "".join(LOGS.values())
    assert secret[:6] not in shown
    assert secret[-6:] not in shown


@pytest.mark.parametrize(
    "error",
    [
        "LDAP sync failed: binddn=cn=vault,dc=example bindpw=*** (49) Invalid credentials",
        'LDAP bind failed for "cn=vault" with password "***": Invalid credentials',
        'The command "ldapsearch -x -D cn=vault -w ***" failed. Exit Code: 49',
        'The mailer DSN "smtp://***@mail:587" is invalid',
        'No link found for "GET https://vault.example.test/p/***"',
        "ldap_bind(): Unable to bind to server: Invalid credentials",
    ],
)
def test_the_error_stays_readable(shown: str, error: str) -> None:
    assert error in shown
