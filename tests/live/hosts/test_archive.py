"""The archive of `make dist` on Debian systems without Python, from a read-only directory whose path has a space."""

import hashlib
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.bench.terminal import Terminal
from tests.live.hosts import base
from tests.live.hosts.lab import missing
from tests.memory import cluster_file

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200)]

DIST = Path(__file__).parents[3] / "dist"
INSTALLED = "/opt/our tools/watchkeeper"


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if reason := missing():
        pytest.skip(reason)
    archives = list(DIST.glob("*.tar.gz"))
    assert len(archives) == 1, "run `make dist` first"
    folder = tmp_path_factory.mktemp("archive")
    subprocess.run(["tar", "-xf", archives[0], "-C", folder], check=True)
    return next(folder.iterdir())


def build_debian(suite: str) -> Path:
    """The smallest system of that release, built once."""
    root = base.folder() / f"minimal-{suite}"
    if not root.is_dir():
        unfinished = root.with_suffix(".part")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        own_mounts = ("unshare", "--mount", "--propagation", "private")
        subprocess.run([*own_mounts, "debootstrap", "--variant=minbase", suite, unfinished], check=True)
        unfinished.rename(root)
    return root


@pytest.mark.parametrize("suite", ["bullseye", "bookworm"])
def test_status_and_the_console_run_without_python_root_or_network(unpacked: Path, tmp_path: Path, suite: str) -> None:
    root = build_debian(suite)
    assert not list(root.glob("usr/bin/python*"))
    home = tmp_path / "home"
    home.mkdir()
    (home / "cluster.toml").write_text(cluster_file())
    (home / "watchkeeper").symlink_to(f"{INSTALLED}/bin/watchkeeper")
    subprocess.run(["chown", "-R", "nobody", home], check=True)
    container = [
        *("systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--private-network", "--volatile=overlay"),
        *(f"--directory={root}", f"--bind-ro={unpacked}:{INSTALLED}", f"--bind={home}:/home/operator"),
        *("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "HOME=/home/operator"),
    ]
    command = [*container, "/home/operator/watchkeeper", "--cluster", "/home/operator/cluster.toml"]

    status = subprocess.run([*command, "status"], capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert status.returncode == 0, status
    assert "PRIMARY" in status.stdout

    terminal = Terminal(command, LANG="C.UTF-8")
    try:
        terminal.until(b"PRIMARY")
    finally:
        terminal.close()


def test_the_libraries_of_all_plugins_and_of_serve_can_be_loaded(unpacked: Path) -> None:
    modules = "asyncssh, pymongo, httpx, keyring, cramjam, yaml, sqlite3, compression.zstd, console.web.server"
    subprocess.run([unpacked / "python/bin/python3", "-I", "-B", "-c", f"import {modules}"], check=True)


def test_each_file_has_its_checksum() -> None:
    listed = dict(line.split()[::-1] for line in (DIST / "SHA256SUMS").read_text().splitlines())
    files = [path for path in DIST.iterdir() if path.name != "SHA256SUMS"]
    assert listed == {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


def test_each_component_has_its_locked_version_and_its_licence(unpacked: Path) -> None:
    def normalise(name: str) -> str:
        return name.lower().replace("_", "-").replace(".", "-")

    pins = (line.partition(";")[0].split("==") for line in (DIST.parent / "constraints.txt").read_text().splitlines())
    locked = {normalise(name): version.strip() for name, version in pins}
    components = json.loads((unpacked / "sbom.json").read_text())["components"]
    wheels = {normalise(c["name"]): c["version"] for c in components if c.get("purl", "").startswith("pkg:pypi")}
    assert "textual" in wheels
    assert wheels.items() - locked.items() <= {("watchkeeper", unpacked.name.partition("-")[2])}
    licensed = {normalise(path.name) for path in (unpacked / "licences").iterdir()}
    assert {normalise(component["name"]) for component in components} - licensed == {"libsqlite"}  # public domain
