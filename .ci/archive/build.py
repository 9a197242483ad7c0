"""Builds the files of a release in dist/: the wheel, and an archive that needs no Python, root or internet.

`make dist` runs this with the tools that it needs. The Python comes from conda-forge, and conda-pack makes it
relocatable.
"""

import hashlib
import json
import os
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

PYTHON_VERSION = "3.15.1"
WHEEL_PLATFORM = "x86_64-manylinux_2_28"
"""The oldest glibc that the archive runs on is 2.28, that of Debian 10 and RHEL 8."""
UNUSED_PACKAGES = ("tk", "ld_impl_linux-64", "libgomp", "_openmp_mutex", "libpython", "pip")
SYSTEM_PACKAGES = ("libgcc", "ncurses")
"""The archive uses the system's own. Without ncurses, plain mode has no line editing."""
UNUSED_FILES = (
    "include/*",
    "share/man/*",
    "lib/*.a",
    "lib/python3*/config-*",
    "lib/python3*/ensurepip/*",
    "lib/python3*/idlelib/*",
    "lib/python3*/test/*",
    "lib/python3*/tkinter/*",
    "*.pyc",
)
USED_PROGRAMS = ("python3", f"python{PYTHON_VERSION.rpartition('.')[0]}", "watchkeeper")
BUILT_IN_PREFIX = "/opt/watchkeeper/python"
"""OpenSSL looks for its configuration below this path, so only root may be able to create it."""
COMPLETION_FILES = {
    "bash": "share/bash-completion/completions/watchkeeper",
    "zsh": "share/zsh/site-functions/_watchkeeper",
    "fish": "share/fish/vendor_completions.d/watchkeeper.fish",
}

CHECKOUT = Path(__file__).resolve().parents[2]
DIST = CHECKOUT / "dist"
TOOLS = Path(sys.executable).parent


def run(*argv: str | Path, **options: Any) -> str:
    """Run a program and return its output. Ends the build if it fails."""
    result = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False, **options)
    if result.returncode != 0:
        sys.exit(f"{result.stdout}The build failed: {Path(argv[0]).name} exited with {result.returncode}")
    return result.stdout


def build_wheel() -> Path:
    run(sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", DIST, CHECKOUT)
    return next(DIST.glob("*.whl"))


def create_environment(prefix: Path, wheel: Path) -> None:
    """Install Python, the wheel and its locked dependencies; files with other hashes are refused."""
    options = ("--yes", "--quiet", "--prefix", prefix)
    run("micromamba", "create", *options, "--channel", "conda-forge", f"python={PYTHON_VERSION}")
    run("micromamba", "remove", *options, "--force", "--no-prune-deps", *UNUSED_PACKAGES, *SYSTEM_PACKAGES)
    run(
        *(TOOLS / "uv", "pip", "install", "--quiet", "--system-certs", "--link-mode", "copy"),
        *("--python", prefix / "bin/python3", "--python-platform", WHEEL_PLATFORM, "--only-binary", ":all:"),
        *("--constraint", CHECKOUT / "requirements.lock", f"{wheel}[web]"),
    )
    for record in prefix.glob("lib/python3.??/site-packages/*.dist-info/direct_url.json"):
        record.unlink()  # it has the path of this checkout


def pack_environment(prefix: Path, target: Path) -> None:
    """Copy the environment to `target`, with bytecode: a read-only directory could not store it later."""
    exclusions = [argument for pattern in UNUSED_FILES for argument in ("--exclude", pattern)]
    run(
        *(TOOLS / "conda-pack", "--quiet", "--prefix", prefix, "--output", target, "--format", "no-archive"),
        *("--dest-prefix", BUILT_IN_PREFIX, *exclusions),
    )
    for folder in ("conda-meta", "etc"):
        shutil.rmtree(target / folder, ignore_errors=True)
    for path in (*target.glob("tmp*"), *target.glob("bin/*")):
        if path.name not in USED_PROGRAMS:
            path.unlink()
    run(
        *(target / "bin/python3", "-I", "-B", "-m", "compileall", "-q", "-f", "-j0", "-s", target.parent),
        *("--invalidation-mode", "unchecked-hash", target / "lib"),
    )


def read_conda_packages(prefix: Path) -> list[dict[str, Any]]:
    return [json.loads(path.read_text()) for path in sorted(prefix.glob("conda-meta/*.json"))]


def make_sbom(prefix: Path) -> str:
    """A CycloneDX document with the Python packages, Python itself and its libraries."""
    sbom = json.loads(
        run(
            *(TOOLS / "cyclonedx-py", "environment", "--output-reproducible"),
            *("--pyproject", CHECKOUT / "pyproject.toml", prefix / "bin/python3"),
        )
    )
    sbom["components"] += [
        {
            "type": "library",
            "bom-ref": f"conda:{package['name']}",
            "name": package["name"],
            "version": package["version"],
            "purl": f"pkg:conda/{package['name']}@{package['version']}?build={package['build']}&channel=conda-forge",
            "hashes": [{"alg": "SHA-256", "content": package["sha256"]}],
            "licenses": [{"license": {"name": package["license"]}}],
        }
        for package in read_conda_packages(prefix)
    ]
    return json.dumps(sbom, indent=2) + "\n"


def copy_licences(prefix: Path, target: Path) -> None:
    """One folder for each package, with the licence texts that it comes with."""
    for package in read_conda_packages(prefix):
        folder = Path(package["extracted_package_dir"]) / "info/licenses"
        if folder.is_dir():
            shutil.copytree(folder, target / package["name"])
    for folder in prefix.glob("lib/python3.??/site-packages/*.dist-info"):
        for path in folder.rglob("*"):
            is_licence = "licenses" in path.parts or path.name.upper().startswith(("LICEN", "COPYING", "NOTICE"))
            if is_licence and path.is_file():
                copy = target / folder.name.partition("-")[0] / path.relative_to(folder)
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(path, copy)


def write_help(home: Path) -> None:
    """Write the completion scripts and the manual page, with the program in the archive."""
    for shell, name in COMPLETION_FILES.items():
        (home / name).parent.mkdir(parents=True)
        (home / name).write_text(run(home / "bin/watchkeeper", "completion", shell))
    page = home / "share/man/man1/watchkeeper.1"
    page.parent.mkdir(parents=True)
    page.write_text(run(home / "python/bin/python3", "-I", "-B", Path(__file__).with_name("manual_page.py")))
    shutil.copy(page, DIST)


def make_readable(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """The entry as root's, and readable for all, whatever user and umask the build had."""
    entry.mode = 0o755 if entry.mode & 0o100 else 0o644
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    return entry


def build_archive(wheel: Path, scratch: Path) -> None:
    name = "-".join(wheel.name.split("-")[:2])
    home = scratch / name
    prefix = scratch / "environment-with-a-longer-path-than-the-built-in-prefix"
    create_environment(prefix, wheel)
    (home / "bin").mkdir(parents=True)
    pack_environment(prefix, home / "python")
    shutil.copy(Path(__file__).with_name("watchkeeper"), home / "bin")
    for document in ("README.md", "CHANGELOG.md", "LICENSE"):
        shutil.copy(CHECKOUT / document, home)
    shutil.copytree(CHECKOUT / "docs", home / "docs")
    copy_licences(prefix, home / "licences")
    (home / "sbom.json").write_text(make_sbom(prefix))
    shutil.copy(home / "sbom.json", DIST / f"{name}-sbom.json")
    write_help(home)
    with tarfile.open(DIST / f"{name}-linux-x86_64.tar.gz", "w:gz", compresslevel=6) as archive:
        archive.add(home, name, filter=make_readable)


def write_checksums() -> None:
    lines = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(DIST.iterdir())]
    (DIST / "SHA256SUMS").write_text("".join(lines))


def main() -> None:
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        sys.exit("The archive can only be built on Linux x86-64, because the build runs its Python.")
    if shutil.which("micromamba") is None:
        sys.exit("The archive gets its Python from conda-forge. Install micromamba, then run `make dist` again.")
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    shutil.rmtree(DIST, ignore_errors=True)
    wheel = build_wheel()
    with tempfile.TemporaryDirectory() as scratch:
        build_archive(wheel, Path(scratch))
    write_checksums()
    for path in sorted(DIST.iterdir()):
        print(f"{path.stat().st_size / 1e6:6.1f} MB  {path.relative_to(CHECKOUT)}")


if __name__ == "__main__":
    main()
