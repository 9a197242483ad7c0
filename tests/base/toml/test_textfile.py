"""Files in the forms in which editors, word processors and web pages leave them."""

import asyncio
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.secrets import resolve_secret
from console.base.toml.textfile import TextError, decode_text, parse_toml
from console.change.runbook import Runbook
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.config.files import LocalFiles
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.tui.keymap import KEYMAP_FILE, Keymap
from console.tui.themes import read_theme
from plugins.haproxy.discovery import ConfigReader as HAProxyConfig
from plugins.nginx.discovery import ConfigReader as NginxConfig
from tests.memory import cluster_file

TEXT = 'name = "zürich"\n# a comment\nport = 8080\n'
SAVED = {
    "byte-order mark": TEXT.encode("utf-8-sig"),
    "Windows line ends": TEXT.replace("\n", "\r\n").encode(),
    "Notepad on Windows": TEXT.replace("\n", "\r\n").encode("utf-8-sig"),
    "old Mac line ends": TEXT.replace("\n", "\r").encode(),
    "no line end at the end": TEXT.rstrip().encode(),
}


@pytest.mark.parametrize("content", SAVED.values(), ids=SAVED)
def test_every_form_of_utf_8_is_read(content: bytes) -> None:
    assert decode_text(content).strip() == TEXT.strip()
    assert parse_toml(decode_text(content)) == {"name": "zürich", "port": 8080}


@pytest.mark.parametrize(
    ("content", "says"),
    [
        ('a = 1\nname = "zürich"'.encode("latin-1"), "line 2: not UTF-8; save the file as UTF-8"),
        (b"\xef\xbb\xbfa = 1\n\n# Z\xfcrich", "line 3: not UTF-8; save the file as UTF-8"),
        ("a = 1\nb = 2\n".encode("utf-16-le"), "line 1: not UTF-8; save the file as UTF-8"),
    ],
)
def test_another_encoding_is_refused_with_its_line(content: bytes, says: str) -> None:
    with pytest.raises(TextError, match=f"^{re.escape(says)}$"):
        decode_text(content)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("a = 1\nname = “shop”", 'line 2, column 8); replace the typographic quote “ by "'),
        ("name = \u2018shop\u2019", "replace the typographic quote \u2018 by '"),
        ("name = \u200b1", "replace the invisible character by nothing"),
    ],
)
def test_characters_of_a_word_processor_are_named(text: str, says: str) -> None:
    with pytest.raises(TextError, match=re.escape(says)):
        parse_toml(text)


def test_no_break_spaces_are_spaces() -> None:
    assert parse_toml('a\u00a0=\u202f1\n\u00a0b = "all\u00a0is well"') == {"a": 1, "b": "all is well"}
    assert parse_toml('a = "\\u00a0"') == {"a": "\u00a0"}


def haproxy(path: Path) -> object:
    return asyncio.run(HAProxyConfig.read(str(path), LocalFiles()))


def nginx(path: Path) -> object:
    return asyncio.run(NginxConfig.read(str(path), LocalFiles()))


STAGE = '[[stages]]\nname = "all is well"\ncheck = "every app server serves"\n'
KINDS: dict[str, tuple[str, str, Callable[[Path], object]]] = {
    "cluster file": (
        "shop.toml",
        "# Zürich\n" + cluster_file("shop"),
        lambda path: ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),))).table,
    ),
    "keys": (KEYMAP_FILE, '# Zürich\n"dashboard.run" = "R"\n', lambda path: vars(Keymap.read(path.parent))),
    "theme": ("mine.toml", '# Zürich\nname = "mine"\nprimary = "#ff0000"\n', lambda path: repr(read_theme(path))),
    "runbook": (
        "look.toml",
        f'# Zürich\ntitle = "Look"\npurpose = "See."\n{STAGE}',
        lambda path: Runbook.read(path).table,
    ),
    "secret": ("password", "s3cret\n", lambda path: resolve_secret({"file": str(path)}).reveal()),
    "haproxy.cfg": (
        "haproxy.cfg",
        "# Zürich\nglobal\n    stats socket /run/lb.sock level admin\nbackend shop\n    server app1 10.0.1.11:8080\n",
        haproxy,
    ),
    "nginx.conf": ("nginx.conf", "# Zürich\nhttp {\n    upstream shop { server 10.0.1.11:8080; }\n}\n", nginx),
}
"""Every kind of file that people write: its name, its text, and what the console reads from it."""
FORMS: dict[str, Callable[[str], bytes]] = {
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "Windows line ends": lambda text: text.replace("\n", "\r\n").encode(),
    "Notepad": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "old Mac line ends": lambda text: text.replace("\n", "\r").encode(),
    "mixed line ends": lambda text: text.replace("\n", "\r\n", 1).encode(),
    "no line end at the end": lambda text: text.rstrip("\n").encode(),
    "empty lines at the end": lambda text: f"{text}\n\n".encode(),
    "spaces at the ends of lines": lambda text: text.replace("\n", "  \n").encode(),
}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("kind", KINDS)
def test_every_kind_of_file_is_read_in_every_form(tmp_path: Path, kind: str, form: str) -> None:
    name, text, read = KINDS[kind]
    path = tmp_path / name
    path.touch(0o600)
    path.write_text(text)
    expected = read(path)
    path.write_bytes(FORMS[form](text))
    assert read(path) == expected


@pytest.mark.parametrize("kind", ["haproxy.cfg", "nginx.conf"])
def test_the_file_of_a_vendor_may_have_any_bytes_in_a_comment(tmp_path: Path, kind: str) -> None:
    name, text, read = KINDS[kind]
    path = tmp_path / name
    path.write_text(text)
    expected = read(path)
    path.write_text(text, "latin-1")
    assert read(path) == expected


def test_a_syntax_error_names_its_place_and_not_the_value_which_may_be_secret() -> None:
    with pytest.raises(TextError, match=r"^not valid TOML: Invalid value \(at line 2, column 12\)$"):
        parse_toml("a = 1\npassword = hunter2")


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-32"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_file_in_another_encoding_is_refused_with_the_fix(tmp_path: Path, kind: str, encoding: str) -> None:
    name, text, read = KINDS[kind]
    path = tmp_path / name
    path.touch(0o600)
    path.write_text(text, encoding)
    try:
        found = str(read(path))  # mistakes in keys.toml are shown in the console
    except Exception as error:  # noqa: BLE001 - each kind has its own error
        found = str(error)
    assert "save the file as UTF-8" in found


def test_a_cluster_file_in_an_older_encoding_is_refused_with_its_line(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_bytes(cluster_file("zürich").encode("latin-1"))
    with pytest.raises(ClusterFileError, match=r"cluster\.toml: line 1: not UTF-8; save the file as UTF-8"):
        ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))


@pytest.mark.parametrize("part", [".a", ' . "a"', ".'#'", r'."\""', r".'\'", '.""'])
def test_a_key_with_too_many_parts_is_refused_with_its_line(part: str) -> None:
    before = 'text = """\n""""  # it\'s\n'
    assert "key" in parse_toml(f"{before}key{part * 19} = 1")
    with pytest.raises(TextError, match="line 3: tables and lists are nested more than 20 deep"):
        parse_toml(f"{before}key{part * 20} = 1")


@pytest.mark.parametrize("value", ['"%s"', "'%s'", '"""\n%s"""', "'''\n%s'''", r'"\"%s"', "1 # %s"])
def test_dots_in_strings_and_comments_are_not_limited(value: str) -> None:
    assert "key" in parse_toml("key = " + value % ("a." * 100_001))


@pytest.mark.thorough
def test_the_number_of_tables_and_lists_is_limited() -> None:
    assert len(parse_toml(f"key = [{'{},' * 99_999}]")["key"]) == 99_999
    with pytest.raises(TextError, match="more than 100,000 opening brackets and dots"):
        parse_toml(f"key = [{'{},' * 100_000}]")
