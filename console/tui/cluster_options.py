"""The options of the command line that select the cluster of this console; each command that it shows has them."""

from pathlib import Path

CLUSTER_OPTIONS: list[str] = []
LAB_CLUSTER_FILE = "labs/lab/cluster.toml"


def select_cluster(path: Path, config_dir: Path) -> None:
    """Set the options for a cluster file; the only one in the configuration directory needs none."""
    clusters = sorted((config_dir / "clusters").glob("*.toml"))
    name = path.stem if path in clusters else "lab" if path.match(LAB_CLUSTER_FILE) else str(path.absolute())
    CLUSTER_OPTIONS[:] = [] if clusters == [path] else ["--cluster", name]
