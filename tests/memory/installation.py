"""Lets cluster files name the plugin `memory`, which is not bundled.

The folder `installed` has the entry point that a package with this plugin would have.
"""

import os
import sys
from pathlib import Path
from types import ModuleType

INSTALLED_DIR = str(Path(__file__).with_name("installed"))


def install(plugin: ModuleType) -> None:
    """Make the plugin known to this process, and to the consoles that it starts."""
    sys.modules["plugins.memory"] = plugin  # spares each load the search among the installed packages
    if INSTALLED_DIR not in sys.path:
        sys.path.append(INSTALLED_DIR)
    inherited = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
    if INSTALLED_DIR not in inherited:
        os.environ["PYTHONPATH"] = os.pathsep.join([*inherited, INSTALLED_DIR])
