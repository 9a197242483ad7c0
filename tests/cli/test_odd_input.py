"""Texts that are too long, have two meanings, or are not UTF-8."""

import os
from pathlib import Path

import pytest

from tests.cli.conftest import watchkeeper
from tests.memory import WORLDS_BY_NAME, cluster_file

LATIN_1 = os.fsdecode("Größe".encode("latin-1"))


@pytest.fixture
def cluster(tmp_path: Path) -> str:
    path = tmp_path / "shop.toml"
    path.write_text(cluster_file())
    return f"--cluster={path}"


def test_a_reason_in_latin_1_is_stored_with_replacement_characters(tmp_path: Path, cluster: str) -> None:
    code, _, error = watchkeeper(tmp_path, cluster, "run", "drain", "app2", "--yes", "--reason", LATIN_1)
    assert code == 0, error
    assert WORLDS_BY_NAME["default"].lease_store.holds["app2"].reason == "Gr\ufffd\ufffde"


def test_a_tag_in_latin_1_is_refused(tmp_path: Path, cluster: str) -> None:
    code, _, error = watchkeeper(tmp_path, cluster, "plan", "add-secondary", "db4", "--tags", f"site={LATIN_1}")
    assert code == 2
    assert "UTF-8" in error


@pytest.mark.parametrize(("words", "limit"), [(("help",), 500), (("plan", "drain", "app2", "--deadline"), 5000)])
def test_an_error_does_not_repeat_a_huge_word(tmp_path: Path, cluster: str, words: tuple[str, ...], limit: int) -> None:
    code, _, error = watchkeeper(tmp_path, cluster, *words, "q" * 100_000)
    assert code == 2
    assert len(error) < limit


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        (("plan", "resize", "app2", "--memory", "1.125GiB"), "type 1125GiB, or 1152MiB"),
        (("run", "resize", "app2", "--memory", "8,192 M"), "type 8192M, or 8589935bytes"),
        (("runbook", "run", "vertical-resize", "--dry-run", "--param", "memory=8.192M"), "type 8192M"),
    ],
)
def test_a_typed_size_with_two_meanings_is_refused_with_both(
    tmp_path: Path, cluster: str, words: tuple[str, ...], advice: str
) -> None:
    code, _, error = watchkeeper(tmp_path, cluster, *words)
    assert (code, advice in error) == (2, True), error


def test_a_runbook_keeps_such_a_size(tmp_path: Path, cluster: str) -> None:
    path = tmp_path / "grow.toml"
    path.write_text(
        """
        title = "Grow"
        purpose = "More memory"
        parameters = [{ name = "memory", type = "size", default = "4.125GiB" }]
        [[stages]]
        name = "grow"
        action = "resize"
        on = "app2"
        with = { memory = "4.125GiB" }
        """
    )
    code, output, error = watchkeeper(tmp_path, cluster, "runbook", "run", str(path), "--dry-run")
    assert code == 0, output + error
