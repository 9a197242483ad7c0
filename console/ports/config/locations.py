"""Where cluster files and runbooks are found: in the operator's own directory, and in that of the site."""

import os
from contextlib import suppress
from pathlib import Path

SYSTEM_CONFIG_DIR = "/etc/watchkeeper"
BUNDLED_RUNBOOKS_DIR = Path(__file__).resolve().parents[2] / "runbooks"
RUNBOOK_SUFFIXES = (".toml", ".md")


def get_system_config_dir() -> Path:
    return Path(os.environ.get("WATCHKEEPER_SITE_DIR") or SYSTEM_CONFIG_DIR).absolute()


def find_files(config_dir: Path, folder: str, suffixes: tuple[str, ...]) -> dict[str, Path]:
    """Paths by name; the operator's own file has priority over that of the site."""
    paths: list[Path] = []
    for root in (get_system_config_dir(), config_dir):
        with suppress(OSError):  # missing, or only for another group
            paths += sorted((root / folder).iterdir())
    return dict(sorted({path.stem: path for path in paths if path.suffix in suffixes}.items()))


def find_clusters(config_dir: Path) -> dict[str, Path]:
    return find_files(config_dir, "clusters", (".toml",))


def find_runbooks(config_dir: Path) -> dict[str, Path]:
    """Paths by name; a bundled runbook has priority over one of the operator with the same name."""
    bundled = {path.stem: path for path in sorted(BUNDLED_RUNBOOKS_DIR.iterdir()) if path.suffix in RUNBOOK_SUFFIXES}
    return find_files(config_dir, "runbooks", RUNBOOK_SUFFIXES) | bundled
