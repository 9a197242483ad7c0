"""Lists of installed packages, each as `name version`: their form in the journal, and their differences."""

import base64
import zlib
from collections.abc import Iterable, Iterator

from console.base.values.immutable import Immutable
from console.base.values.text import clean

FORMAT_PREFIX = "zlib-1:"
MAX_LIST_BYTES = 2**21


class PackageChange(Immutable):
    """One package with other versions than before."""

    name: str
    old_version: str | None
    """The version before; None if the package is new."""
    new_version: str | None
    """The version afterwards; None if the package was removed."""

    @property
    def old_text(self) -> str:
        return self.old_version or "(none)"

    @property
    def new_text(self) -> str:
        return self.new_version or "(removed)"


def pack_packages(packages: Iterable[str]) -> str:
    """A compressed text, because the list of an ordinary server would not fit in one record."""
    return FORMAT_PREFIX + base64.b64encode(zlib.compress("\n".join(sorted(packages)).encode())).decode()


def unpack_packages(text: str) -> frozenset[str] | None:
    """Return the packages in a text of `pack_packages`; None if it has another format, or was cut."""
    if not text.startswith(FORMAT_PREFIX):
        return None
    decompressor = zlib.decompressobj()
    try:
        packed = base64.b64decode(text.removeprefix(FORMAT_PREFIX), validate=True)
        lines = decompressor.decompress(packed, MAX_LIST_BYTES).decode().splitlines()
    except ValueError, zlib.error:
        return None
    return frozenset(lines) if decompressor.eof else None


def list_package_changes(removed: Iterable[str], added: Iterable[str]) -> Iterator[PackageChange]:
    """Yield the change of each package, sorted by name, and safe to show."""
    old = _group_versions(removed)
    new = _group_versions(added)
    for name in sorted(old.keys() | new.keys()):
        yield PackageChange(name, old.get(name), new.get(name))


def _group_versions(packages: Iterable[str]) -> dict[str, str]:
    versions: dict[str, list[str]] = {}
    for package in sorted(packages):
        name, _, version = clean(package).partition(" ")
        versions.setdefault(name, []).append(version)
    return {name: ", ".join(own) for name, own in versions.items()}
