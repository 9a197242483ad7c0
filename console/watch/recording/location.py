"""Where the recording of a cluster is."""

import hashlib
import re
from pathlib import Path

from console.config.clusterfile import ClusterFile

RECORDINGS_DIR = "recordings"


def find_recording_path(file: ClusterFile, state_dir: Path) -> Path:
    """Return the path of a cluster's recording.

    The file is named after the cluster; a name that is no simple file name gets a hash.
    """
    name = file.table.name
    directory = file.table.recording.directory
    stem = re.sub(r"[^A-Za-z0-9_-]", "_", name)[:64]
    if stem != name:
        stem += f"-{hashlib.sha256(name.encode(errors='replace')).hexdigest()[:12]}"
    return (Path(directory) if directory else state_dir / RECORDINGS_DIR) / f"{stem}.sqlite3"
