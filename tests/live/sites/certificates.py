"""Certificates of a site, signed by its own authority: servers with their host names, users with their subject."""

import datetime
import ipaddress
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import NameOID

DAY = datetime.timedelta(days=1)
YEAR = 365 * DAY
SIGNS_CERTIFICATES = x509.KeyUsage(
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=True,
    encipher_only=False,
    decipher_only=False,
)


class Authority:
    """Signs the certificates of a site; its own certificate is `ca_file`. The same key is the same authority."""

    def __init__(
        self,
        folder: Path,
        key: ec.EllipticCurvePrivateKey | None = None,
        *,
        is_simple: bool = False,
        parent: Authority | None = None,
    ) -> None:
        """A simple authority has no key usage, like one from `openssl req -x509`. With a parent, it is intermediate."""
        self._folder = folder
        self._key = key or ec.generate_private_key(ec.SECP256R1())
        self._name = _subject("Site tests", "intermediate" if parent else "authority")
        signer = parent or self
        own = signer._builder(self._name, self._key, YEAR)
        own = own.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        if not is_simple:
            own = own.add_extension(SIGNS_CERTIFICATES, critical=True)
        self.ca_file = folder / "ca.pem"
        self.ca_file.write_bytes(own.sign(signer._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))

    def server(
        self,
        name: str,
        *hosts: str,
        lifetime: datetime.timedelta = YEAR,
        age: datetime.timedelta = DAY,
        key: rsa.RSAPrivateKey | None = None,
    ) -> Path:
        """Key and certificate of a server with these host names or IP addresses."""
        names = x509.SubjectAlternativeName([_alternative_name(host) for host in hosts])
        return self._signed(name, _subject("Site members", name), names, lifetime, age, key)

    def user(self, name: str) -> tuple[Path, str]:
        """Key and certificate of a client, and its subject as MongoDB writes it."""
        subject = _subject("Site users", name)
        return self._signed(name, subject, None, YEAR), subject.rfc4514_string()

    def _signed(
        self,
        name: str,
        subject: x509.Name,
        names: x509.SubjectAlternativeName | None,
        lifetime: datetime.timedelta,
        age: datetime.timedelta = DAY,
        rsa_key: rsa.RSAPrivateKey | None = None,
    ) -> Path:
        key = rsa_key or ec.generate_private_key(ec.SECP256R1())
        builder = self._builder(subject, key, lifetime, age)
        if names:
            builder = builder.add_extension(names, critical=False)
        path = self._folder / f"{name}.pem"
        path.touch(mode=0o600)
        path.write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
            )
            + builder.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        )
        return path

    def _builder(
        self,
        subject: x509.Name,
        key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey,
        lifetime: datetime.timedelta,
        age: datetime.timedelta = DAY,
    ) -> x509.CertificateBuilder:
        now = datetime.datetime.now(datetime.UTC)
        return (
            x509.CertificateBuilder()
            .subject_name(subject)
            .issuer_name(self._name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - age)
            .not_valid_after(now + lifetime)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
        )


def _alternative_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _subject(organization: str, name: str) -> x509.Name:
    attributes = ((NameOID.ORGANIZATION_NAME, organization), (NameOID.COMMON_NAME, name))
    return x509.Name([x509.NameAttribute(oid, value) for oid, value in attributes])
