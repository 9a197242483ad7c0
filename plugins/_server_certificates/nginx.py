"""The certificates of an nginx that is the service of an application server."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from console import api
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.web_servers.nginx_statements import ParseError
from plugins.nginx.certificates import list_certificate_permissions, read_offered_certificates

LINE_PATTERN = "^"
"""The lines that grep selects: all, because a directive can have several lines."""


class NginxCertificates:
    """The certificates in one configuration of nginx, whose texts have the main file first.

    Each method raises Refused.
    """

    def __init__(self, texts: Mapping[str, str]) -> None:
        self._texts = texts

    async def read(self, reader: CertificateReader, names: Sequence[str]) -> list[api.OfferedCertificate]:
        with refuse_invalid_syntax():
            return await read_offered_certificates(reader, self._texts, names)

    async def list_permissions(self, reader: CertificateReader) -> list[api.Permission]:
        with refuse_invalid_syntax():
            return await list_certificate_permissions(reader, self._texts)


@contextmanager
def refuse_invalid_syntax() -> Iterator[None]:
    try:
        yield
    except ParseError as error:
        raise api.Refused(str(error)) from None
