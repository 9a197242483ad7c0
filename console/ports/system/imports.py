"""Imports of libraries that print warnings or start programs which an operator can do nothing about."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def import_without_warnings() -> Iterator[None]:
    """Import an SSH library without its warnings about DSA keys, and without running gcc and ld to find C libraries."""
    import ctypes.util  # slow to import, and only needed with SSH

    original = ctypes.util.find_library
    ctypes.util.find_library = getattr(ctypes.util, "_findSoname_ldconfig", original)
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", message="DSA is deprecated", category=UserWarning)
            yield
    finally:
        ctypes.util.find_library = original
