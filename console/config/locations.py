"""Where cluster files and runbooks are found, the operator's own and those of the site, and where state is kept."""

import os
from contextlib import suppress
from pathlib import Path

SYSTEM_CONFIG_DIR = "/etc/watchkeeper"
BUNDLED_RUNBOOKS_DIR = Path(__file__).resolve().parents[1] / "change" / "runbook" / "bundled"
RUNBOOK_SUFFIXES = (".toml", ".md")
LAB_CLUSTER_FILE = "labs/lab/cluster.toml"
"""The cluster file of the lab, relative to the state directory. It exists while the lab does."""
DEMO_MARKER_FILE = "labs/lab/demo"
"""A file that exists if the lab was started by a demo, and ends with that demo."""
DEMO_STATE_DIR = "labs/demo.state"
"""Journal and recording of the newest demo; the next one deletes them. No lab can have this name."""


def get_system_config_dir() -> Path:
    return Path(os.environ.get("WATCHKEEPER_SITE_DIR") or SYSTEM_CONFIG_DIR).absolute()


def find_files(config_dir: Path, folder: str, suffixes: tuple[str, ...]) -> dict[str, Path]:
    """Return the files of a folder by name. The operator's own file has priority over that of the site."""
    paths: list[Path] = []
    for root in (get_system_config_dir(), config_dir):
        with suppress(OSError):  # missing, or only for another group
            paths += sorted((root / folder).iterdir())
    return dict(sorted({path.stem: path for path in paths if path.suffix in suffixes}.items()))


def find_clusters(config_dir: Path) -> dict[str, Path]:
    return find_files(config_dir, "clusters", (".toml",))


def find_runbooks(config_dir: Path) -> dict[str, Path]:
    """Return the runbook files by name. A bundled runbook has priority over one of the operator with the same name."""
    bundled = {path.stem: path for path in sorted(BUNDLED_RUNBOOKS_DIR.iterdir()) if path.suffix in RUNBOOK_SUFFIXES}
    return find_files(config_dir, "runbooks", RUNBOOK_SUFFIXES) | bundled


def select_state_dir(state_dir: Path, cluster_file: Path) -> Path:
    """The directory for the journal and the recording of a cluster: the lab of a demo has its own."""
    is_lab = cluster_file.absolute() == state_dir / LAB_CLUSTER_FILE
    is_demo = is_lab and os.access(state_dir / DEMO_MARKER_FILE, os.F_OK)
    return state_dir / DEMO_STATE_DIR if is_demo else state_dir


def is_lab_cluster_file(path: Path) -> bool:
    """Whether a lab or a rehearsal has written this cluster file, whatever its name."""
    return path.with_name("lab.json").exists()
