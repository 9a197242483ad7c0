"""How this copy of Watchkeeper was installed, for messages that ask for one of its optional parts."""

import json
import shlex
import sys
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path
from typing import Any

PACKAGE_NAME = "watchkeeper"


def make_install_command(extra: str) -> str:
    """The shell command that adds an optional part, with the installer that was used before."""
    origin = _read_origin()
    folder = Path(sys.prefix)
    url = str(origin.get("url", ""))
    source = f" @ {'git+' if 'vcs_info' in origin else ''}{url}" if url else ""
    requirement = shlex.quote(f"{PACKAGE_NAME}[{extra}]{source}")
    if (folder / "pipx_metadata.json").exists():
        return f"pipx install --force {requirement}"
    if (folder / "uv-receipt.toml").exists():
        return f"uv tool install --force {requirement}"
    if (folder.parent / "sbom.json").exists() and folder.name == "python":
        return f"install Watchkeeper from its source with `pip install '.[{extra}]'`; this archive cannot be extended"
    if origin.get("dir_info", {}).get("editable"):
        requirement = "-e " + shlex.quote(f"{url.removeprefix('file://')}[{extra}]")
    pip = folder / "bin" / "pip"
    if pip.exists():
        return f"{shlex.quote(str(pip))} install {requirement}"
    return f"uv pip install --python {shlex.quote(str(folder))} {requirement}"  # uv makes environments without pip


def _read_origin() -> dict[str, Any]:
    """Return the installer's record of where Watchkeeper came from; it is empty for a package from an index."""
    try:
        return json.loads(distribution(PACKAGE_NAME).read_text("direct_url.json") or "{}")  # type: ignore[no-any-return]
    except PackageNotFoundError, ValueError:
        return {}
