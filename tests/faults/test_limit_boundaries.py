"""Input at the limits in docs/reference/limits.md is read within a memory limit; larger input is refused or cut."""

from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.secrets import resolve_secret
from console.base.toml.textfile import TextError, parse_toml
from console.base.values.text import parse_digits
from console.change.journal.body import encode_body
from console.change.runbook.format import Runbook
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.ports.plugins import find_bundled_dir
from console.ports.protocols import RawDocument
from console.tui.keymap import Keymap
from console.tui.themes import read_theme
from console.watch.inspection.raw import truncate_document
from plugins.ssh import known_hosts
from plugins.ssh.known_hosts import KnownKeys, add_revoked_keys
from plugins.ssh.library import asyncssh
from tests.faults.limited import cluster, make_keys
from tests.faults.limited import key as find_key_problem
from tests.faults.memory_limit import limit_memory  # noqa: F401 - a fixture for every test

RUNBOOK = min(BUNDLED_RUNBOOKS_DIR.glob("*.toml"))
THEME = min(find_bundled_dir("themes").glob("*.toml"))


def read_keys(path: Path) -> None:
    for mistake in Keymap.read(path.parent).errors:
        raise ValueError(mistake)


FILES: dict[str, tuple[int, str, Callable[[Path], object]]] = {
    "cluster.toml": (4096, 'name = "shop"\n', cluster),
    "runbook.toml": (32, RUNBOOK.read_text(), Runbook.read),
    "theme.toml": (1024, THEME.read_text(), read_theme),
    "keys.toml": (1024, "", read_keys),
    "password": (64, "", lambda path: resolve_secret({"file": str(path)})),
    "known_hosts": (16384, "", lambda path: known_hosts.read_known_keys([path], "lb1", 22, "")),
    "revoked_keys": (16384, "", lambda path: add_revoked_keys(KnownKeys(host_name="lb1"), [path]).revoked),
}


@pytest.mark.parametrize("name", FILES)
def test_a_file_is_read_up_to_its_limit(tmp_path: Path, name: str) -> None:
    limit_kib, text, read = FILES[name]
    path = tmp_path / name
    path.touch(0o600)
    path.write_bytes(text.encode().ljust(limit_kib * 1024, b"#"))
    read(path)
    path.write_bytes(text.encode().ljust(limit_kib * 1024 + 1, b"#"))
    with pytest.raises(Exception, match=f"larger than {limit_kib} KiB"):
        read(path)


def test_the_memory_limit_is_in_effect() -> None:
    with pytest.raises(MemoryError):
        bytes(2**30)


@pytest.mark.parametrize("name", [name for name in FILES if name.endswith(".toml")])
@pytest.mark.parametrize("part", [".a", ' . "a"', ".'#'"])
@pytest.mark.parametrize("form", ["a{} = 1", "[a{}]", "a = {{ a{} = 1 }}"])
def test_a_dotted_key_is_refused_in_every_toml_file(tmp_path: Path, name: str, part: str, form: str) -> None:
    """The parser would need more than the memory limit for the first of these keys."""
    (tmp_path / name).write_text(form.format(part * (32_000 // len(part))))
    with pytest.raises(Exception, match="line 1: tables and lists are nested more than 20 deep"):
        FILES[name][2](tmp_path / name)


@pytest.mark.thorough
@pytest.mark.parametrize("name", ["cluster.toml", "theme.toml", "keys.toml"])
@pytest.mark.parametrize(("count", "dots", "message"), [(500, 998, "than 20 deep"), (22_000, 18, "than 100,000")])
def test_a_megabyte_of_dotted_keys_is_refused(tmp_path: Path, name: str, count: int, dots: int, message: str) -> None:
    (tmp_path / name).write_text(make_keys(count, dots))
    with pytest.raises(Exception, match=message):
        FILES[name][2](tmp_path / name)


@pytest.mark.parametrize(
    "nest",
    [
        lambda depth: f"a{'.a' * depth} = 1",
        lambda depth: f"[{'.'.join('a' * depth)}]",
        lambda depth: f"a = {'[' * depth}{']' * depth}",
        lambda depth: f"a = {'{a = ' * depth}1{'}' * depth}",
    ],
    ids=["key", "header", "list", "table"],
)
def test_toml_has_up_to_20_levels_including_the_file(nest: Callable[[int], str]) -> None:
    assert "a" in parse_toml(nest(19))
    with pytest.raises(TextError, match="more than 20 deep"):
        parse_toml(nest(20))


@pytest.mark.thorough
@pytest.mark.parametrize(
    "text",
    [f"a = [{'{},' * 99_999}]\n", pytest.param(make_keys(6250, 16), marks=pytest.mark.slow)],
    ids=["brackets", "dots"],
)
def test_toml_has_up_to_100_000_brackets_and_dots(text: str) -> None:
    assert parse_toml(text)
    with pytest.raises(TextError, match="more than 100,000"):
        parse_toml(f"{text}[b]")


@pytest.mark.thorough
@pytest.mark.parametrize("start", ["1", "0x", "1."])
def test_a_number_that_fills_the_cluster_file_is_refused(start: str) -> None:
    with pytest.raises(TextError, match="more than 10,000 characters"):
        parse_toml(f"a = {start}".ljust(4 * 2**20, "1"))


def test_a_key_has_up_to_10_000_characters() -> None:
    assert parse_toml(f"{'k' * 10_000} = 1")
    with pytest.raises(TextError, match="more than 10,000 characters"):
        parse_toml(f"{'k' * 10_001} = 1")


def test_a_wrong_encoding_is_reported_in_the_longest_line(tmp_path: Path) -> None:
    (tmp_path / "shop.toml").write_bytes(b'name = "'.ljust(4 * 2**20 - 1, b"x") + b"\xe4")
    with pytest.raises(Exception, match="line 1: not UTF-8"):
        cluster(tmp_path / "shop.toml")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["known_hosts", "revoked_keys"])
def test_millions_of_short_lines_fit_the_memory_limit(tmp_path: Path, name: str) -> None:
    key = asyncssh.generate_private_key("ssh-ed25519").convert_to_public()
    host = b"lb1 " if name == "known_hosts" else b""
    (tmp_path / name).write_bytes(b"##\n" * 5_590_000 + host + key.export_public_key())
    result = FILES[name][2](tmp_path / name)
    assert list(result.keys if host else result) == [key]


async def test_an_ssh_key_is_used_up_to_its_limit(tmp_path: Path) -> None:
    path, content = tmp_path / "key", asyncssh.generate_private_key("ssh-ed25519").export_private_key()
    path.touch(0o600)
    path.write_bytes(content.ljust(64 * 1024))
    assert await find_key_problem(path) is None
    path.write_bytes(content.ljust(64 * 1024 + 1))
    assert "larger than 64 KiB" in await find_key_problem(path)


def test_a_journal_record_is_complete_up_to_its_limit() -> None:
    text = "x" * (64 * 1024 - len(encode_body({"detail": ""})))
    assert text.encode() in encode_body({"detail": text})
    assert f"({len(text) + 1} characters, sha256 ".encode() in encode_body({"detail": f"{text}x"})


@pytest.mark.parametrize("text", ["a\n" * 5000, "a" * 256 * 1024], ids=["lines", "characters"])
def test_raw_output_is_complete_up_to_its_limit(text: str) -> None:
    assert truncate_document(RawDocument(title="status", text=text)).text == text
    longer = truncate_document(RawDocument(title="status", text=f"{text}b"))
    assert (longer.text, longer.problem.startswith("cut after")) == (text.strip(), True)


def test_a_number_has_up_to_18_digits() -> None:
    assert (parse_digits("9" * 18), parse_digits(str(10**18))) == (10**18 - 1, None)
