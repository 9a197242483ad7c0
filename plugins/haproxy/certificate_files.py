"""The certificates that a configuration of HAProxy names, and the files from which it loads them.

Nothing is read here, because the callers differ in what they may read on a host.
"""

import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise

from console.api import Immutable

from .sections import Line

CERTIFICATE_KEYWORDS = ("crt", "default-crt")
EXTRA_SUFFIXES = (".key", ".ocsp", ".issuer", ".sctl")
BUNDLE_SUFFIXES = (".dsa", ".ecdsa", ".rsa")


class NamedCertificate(Immutable):
    """One use of a certificate in the configuration, or in a `crt-list`."""

    path: str
    """A file, a folder, or the common name of a bundle; relative if no `crt-base` applies."""
    line: Line
    """The line of the configuration that uses it, such as `bind` or `server`."""
    named_extras: Mapping[str, str] = {}
    """The extra files that are given by name, as in a `crt-store`, by their suffix."""
    drops_extension: bool = False
    """Whether `ssl-load-extra-del-ext` is set: the key of site.crt is then site.key, and not site.crt.key."""
    name_filters: tuple[str, ...] = ()
    """The SNI filters of its line in a `crt-list`."""
    is_default: bool = False
    """Whether it is named by `default-crt`, or has the filter `*`."""

    def select_files(self, existing_files: Collection[str]) -> list[str]:
        """Return the existing files that HAProxy loads as certificates for this path, in its order."""
        if self.path in existing_files:
            return [self.path]
        in_folder = sorted(file for file in existing_files if posixpath.dirname(file) == self.path.rstrip("/"))
        visible = (file for file in in_folder if not posixpath.basename(file).startswith("."))
        bundle = [self.path + suffix for suffix in BUNDLE_SUFFIXES if self.path + suffix in existing_files]
        return [file for file in visible if not file.endswith(EXTRA_SUFFIXES)] or bundle

    def get_extra_path(self, file: str, suffix: str) -> str:
        """Where HAProxy looks for an extra file, such as the `.key` of a certificate file that contains none."""
        stem = file.removesuffix(".crt") if self.drops_extension else file
        return self.named_extras.get(suffix, stem + suffix)


def list_crt_lists(lines: Sequence[Line]) -> list[str]:
    """Return the paths of all `crt-list` files. `crt-base` does not apply to these, only to their entries."""
    return list(dict.fromkeys(word for line in lines for key, word in pairwise(line.words) if key == "crt-list"))


def list_certificates(lines: Sequence[Line], text_by_crt_list: Mapping[str, str]) -> list[NamedCertificate]:
    """Return the certificates in the order of the configuration, without those of lists whose text is not given."""
    drops_extension = any(line.words[0] == "ssl-load-extra-del-ext" for line in lines)
    global_bases: dict[str, str] = {}
    bases = global_bases
    store = ""
    stored: dict[str, tuple[str, Mapping[str, str]]] = {}
    certificates = []
    for line in lines:
        match line.words:
            case ["crt-store", *names]:
                store = "".join(names)
                bases = dict(global_bases)
            case ["global" | "defaults" | "frontend" | "backend" | "listen", *_]:
                bases = global_bases
            case ["crt-base" | "key-base" as setting, folder]:
                bases[setting] = folder
        defaults = [word for keyword, word in pairwise(line.words) if keyword == "default-crt"]
        for name, options, filters in _list_uses(line, text_by_crt_list):
            path = posixpath.join(bases.get("crt-base", ""), name)
            files = stored.get(name) or stored.get(f"@/{name}") or (path, _find_named_extras(options, bases))
            if line.words[0] == "load":
                stored[f"@{store}/{dict(pairwise(options)).get('alias', name)}"] = files
            is_default = name in defaults or "*" in filters
            certificates.append(NamedCertificate(files[0], line, files[1], drops_extension, tuple(filters), is_default))
    return certificates


def _list_uses(line: Line, text_by_crt_list: Mapping[str, str]) -> Iterator[tuple[str, list[str], list[str]]]:
    """The name, the options and the SNI filters of each certificate."""
    for keyword, word in pairwise(line.words):
        if keyword in CERTIFICATE_KEYWORDS:
            yield word, line.words, []
        elif keyword == "crt-list":
            yield from _parse_crt_list(text_by_crt_list.get(word, ""))


def _parse_crt_list(text: str) -> Iterator[tuple[str, list[str], list[str]]]:
    """Yield the name, options and SNI filters of each entry, such as `site.pem [alpn h2] example.com`."""
    for entry in text.splitlines():
        start, _, rest = entry.partition("#")[0].partition("[")
        options, _, end = rest.partition("]")
        if words := f"{start} {end}".split():
            yield words[0], options.split(), words[1:]


def _find_named_extras(options: Sequence[str], bases: Mapping[str, str]) -> dict[str, str]:
    return {
        f".{keyword}": posixpath.join(bases.get("key-base" if keyword == "key" else "crt-base", ""), word)
        for keyword, word in pairwise(options)
        if f".{keyword}" in EXTRA_SUFFIXES
    }
