"""The changed lines of a file show its settings, and none of its secrets."""

import pytest

from console.cluster.evidence.file_difference import MAX_SHOWN_LINES, list_changed_lines


@pytest.mark.parametrize(
    "text",
    [
        '  "javascriptKey": "winter",',
        '{"port":1,"restAPIKey":"winter"}',
        '"databaseURI": "mongodb://parse:winter@db1/shop"',
        "APP_KEY=winter",
        "export DB_PASS='long winter'",
        "define('NONCE_SALT', 'winter');",
        "<password>winter</password>",
        "requirepass winter",
        "passphrase: |\n  a long winter",
        "api_keys:\n- a winter",
        '"apiKeys": ["one",\n  "two", "winter"]',
        '"masterKey":\n"a winter"',
        "password: a long\n  cold winter",
        'password = """\na winter\n"""',
        'PRIVATE_KEY="one\ntwo\na winter"',
        "<password>\n<![CDATA[winter]]>\n</password>",
        '<add value="winter" key="password"/>',
        "winter",
        "ann:$apr1$winter",
        "db1:5432:shop:ann:winter",
        "-----BEGIN PRIVATE KEY-----\nMIIE/winter+a\nwinter==\n-----END PRIVATE KEY-----",
    ],
)
def test_a_secret_is_masked_in_both_versions(text: str) -> None:
    lines = list_changed_lines(text.encode(), text.replace("winter", "summer").encode())
    assert {line[0] for line in lines} == {"-", "+"}
    assert not [line for line in lines if "winter" in line or "summer" in line]


@pytest.mark.parametrize(
    "line", ['  "port": 1337,', "memory_limit=512M", "proxy_pass http://app:80;", "[mail]", "echo `date`", "};"]
)
def test_a_setting_is_shown_with_its_number(line: str) -> None:
    assert list_changed_lines(b"a b\nc d\n", f"a b\n{line}\nc d\n".encode()) == (f"+   2  {line}",)


@pytest.mark.parametrize("secret", ['"key": "a",', 'key = """\na\n"""', "key:\n  a", "key=", "# the key isn't set"])
def test_a_setting_after_a_secret_is_shown(secret: str) -> None:
    assert list_changed_lines(secret.encode(), f"{secret}\nport = 80".encode())[0].endswith("port = 80")


def test_what_has_no_lines_to_show_says_why() -> None:
    assert "no UTF-8 text" in list_changed_lines(b"a", b"\xff")[0]
    assert "ends of its lines" in list_changed_lines(b"a = 1\n", b"a = 1\r\n")[0]
    lines = list_changed_lines(b"", b"a = \x1b[2J\n" * 5000)
    assert (len(lines), lines[-1], lines[0].isprintable()) == (MAX_SHOWN_LINES + 1, "(and 4960 more lines)", True)
