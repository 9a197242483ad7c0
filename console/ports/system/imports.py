"""Imports of libraries that print warnings or start programs which an operator can do nothing about."""

import ctypes.util
import warnings
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def without_dsa_warnings() -> Iterator[None]:
    """Hide the deprecation of DSA keys, which an SSH library mentions once for each place that names them."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", message="DSA is deprecated", category=UserWarning)
        yield


@contextmanager
def without_compiler() -> Iterator[None]:
    """Find optional C libraries only in the linker's cache: ctypes would also run gcc and ld for each missing one."""
    everywhere = ctypes.util.find_library
    ctypes.util.find_library = getattr(ctypes.util, "_findSoname_ldconfig", everywhere)
    try:
        yield
    finally:
        ctypes.util.find_library = everywhere
