"""Finds runbooks: bundled ones, and those of the site and of the operator."""

from pathlib import Path

from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.cluster.text import format_name_suggestion
from console.ports.config.locations import find_files

BUNDLED_DIR = Path(__file__).resolve().parents[2] / "runbooks"
FILE_SUFFIXES = (".toml", ".md")


def find_runbooks(config_dir: Path) -> dict[str, Path]:
    """Paths by name; a bundled runbook has priority over one of the operator with the same name."""
    bundled = {path.stem: path for path in sorted(BUNDLED_DIR.iterdir()) if path.suffix in FILE_SUFFIXES}
    return find_files(config_dir, "runbooks", FILE_SUFFIXES) | bundled


def load_runbook(name: str, config_dir: Path) -> Runbook:
    """Read a runbook by name or path. Raises RunbookError with the nearest name."""
    paths = find_runbooks(config_dir)
    if name in paths:
        return Runbook.read(paths[name])
    if name.endswith(FILE_SUFFIXES) or "/" in name:
        return Runbook.read(Path(name))
    raise RunbookError(f"no runbook '{name}'; {format_name_suggestion(name, paths)}there are: {', '.join(paths)}")
