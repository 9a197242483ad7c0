"""The shared documents of the cluster in memory, as a file."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec

from console.ports.protocols import SharedDocument
from tests.memory import world

SHARED_DOCUMENTS_FILE = "shared-documents.json"
DOCUMENT_AGE = timedelta(hours=1)
"""The consoles that wrote them have ended."""


def read_documents(path: Path) -> list[SharedDocument]:
    """Empty if there is no such file."""
    return msgspec.json.decode(path.read_bytes(), type=list[SharedDocument]) if path.exists() else []


def load_documents(path: Path) -> None:
    written_at = datetime.now(UTC) - DOCUMENT_AGE
    world("memory").lease_store.documents = {document.key: (document, written_at) for document in read_documents(path)}


def save_documents(path: Path) -> None:
    """The file is complete even if the process is killed."""
    documents = [document for document, _ in world("memory").lease_store.documents.values()]
    temporary = path.with_suffix(".new")
    temporary.write_bytes(msgspec.json.format(msgspec.json.encode(documents), indent=1) + b"\n")
    temporary.replace(path)
