"""Imports asyncssh for all files of this plugin, and lists its algorithms."""

import warnings
from collections.abc import Iterable

from console.api import import_without_warnings

with import_without_warnings():
    import asyncssh
    from asyncssh.encryption import get_encryption_algs
    from asyncssh.kex import get_kex_algs
    from asyncssh.mac import get_mac_algs
    from asyncssh.public_key import get_certificate_algs, get_default_public_key_algs

__all__ = ["CIPHERS", "HOST_KEY_ALGORITHMS", "KEY_EXCHANGES", "MAC_ALGORITHMS", "asyncssh"]

# If the console ends during a login, asyncssh cancels a task that has not begun. Python warns of that, without need.
warnings.filterwarnings("ignore", message=r"coroutine '(_Client|SSH)[\w.]+' was never awaited", category=RuntimeWarning)


def _decode_names(algorithms: Iterable[bytes]) -> tuple[str, ...]:
    return tuple(algorithm.decode() for algorithm in algorithms)


CIPHERS = _decode_names(get_encryption_algs())
KEY_EXCHANGES = _decode_names(get_kex_algs())
MAC_ALGORITHMS = _decode_names(get_mac_algs())
HOST_KEY_ALGORITHMS = _decode_names([*get_certificate_algs(), *get_default_public_key_algs()])
