"""Libraries that are slow to import, and are therefore loaded on first use."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType


def load_keyring() -> ModuleType:
    import keyring.errors

    return keyring


def load_markdown_it() -> ModuleType:
    import markdown_it

    return markdown_it


def load_psutil() -> ModuleType:
    import psutil

    return psutil


def load_tomlkit() -> ModuleType:
    import tomlkit

    return tomlkit


@contextmanager
def import_without_warnings() -> Iterator[None]:
    """Import an SSH library without its warnings about DSA keys, and without running gcc and ld to find C libraries."""
    import ctypes.util

    original = ctypes.util.find_library
    ctypes.util.find_library = getattr(ctypes.util, "_findSoname_ldconfig", original)
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", message="DSA is deprecated", category=UserWarning)
            yield
    finally:
        ctypes.util.find_library = original


def load_log_masking() -> ModuleType:
    """Its patterns take time to compile, and are needed only after a fault."""
    from console.cluster.evidence import masking

    return masking
