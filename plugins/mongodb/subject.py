"""The user name in a client certificate. Loads cryptography on first use, because few sites need it."""

from pathlib import Path

lazy from cryptography import x509
lazy from cryptography.x509.oid import NameOID


def read_subject(certificate_file: str) -> str:
    """The subject of a certificate as MongoDB writes it; empty without a certificate."""
    if not certificate_file:
        return ""

    names = {NameOID.EMAIL_ADDRESS: "emailAddress", NameOID.SERIAL_NUMBER: "serialNumber"}
    return x509.load_pem_x509_certificate(Path(certificate_file).read_bytes()).subject.rfc4514_string(names)
