"""Commands and plain mode leave out a load balancer that they have never read only with the name of the cluster."""

from pathlib import Path

import pytest

from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file, world

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


@pytest.mark.parametrize("is_plain", [False, True])
@pytest.mark.parametrize(
    ("option", "code", "text"), [("--yes", 3, "`--confirm shop`"), ("--confirm=shop", 0, "without lb1")]
)
def test_it_needs_the_name_of_the_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_plain: bool, option: str, code: int, text: str
) -> None:
    monkeypatch.setattr("tests.cli.conftest.WORLDS_BY_NAME", {})  # the command keeps the prepared cluster
    world("shop").pause("lb1")
    path = tmp_path / "shop.toml"
    path.write_text(cluster_file("shop"))
    line = f"drain app2 --reason=test {option}"
    words = ["--plain"] if is_plain else ["run", *line.split()]
    result, out, err = watchkeeper(tmp_path, "--cluster", str(path), *words, typed=f"{line}\n")
    assert result == code, out + err
    assert text in out + err
    assert "health of lb1: unknown" in out + err
