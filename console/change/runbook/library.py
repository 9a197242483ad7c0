"""Finds runbooks: bundled ones, and those of the operator."""

from pathlib import Path

from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.cluster.text import suggest_name

BUNDLED_DIR = Path(__file__).resolve().parents[2] / "runbooks"
FILE_SUFFIXES = (".toml", ".md")


def find_runbooks(config_dir: Path) -> dict[str, Path]:
    """Paths by name; a bundled runbook has priority over one of the operator with the same name."""
    folders = (config_dir / "runbooks", BUNDLED_DIR)
    return {
        path.stem: path
        for folder in folders
        if folder.is_dir()
        for path in sorted(folder.iterdir())
        if path.suffix in FILE_SUFFIXES
    }


def load_runbook(name: str, config_dir: Path) -> Runbook:
    """Read a runbook by name or path. Raises RunbookError with the nearest name."""
    paths = find_runbooks(config_dir)
    if name in paths:
        return Runbook.read(paths[name])
    if name.endswith(FILE_SUFFIXES) or "/" in name:
        return Runbook.read(Path(name))
    raise RunbookError(f"no runbook '{name}'; {suggest_name(name, paths)}there are: {', '.join(paths)}")
