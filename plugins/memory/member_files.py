"""The files of a simulated member."""

from dataclasses import dataclass
from datetime import UTC, datetime

from console import api

GIB = 2**30
DATA = api.DataFacts(
    directory=api.DataDirectory("/var/lib/mongodb", "first disk"),
    old_path="/var/lib/mongodb/.watchkeeper-old-data",
    old_bytes=2 * GIB,
    moved_at_s=1_795_400_000,
    free_bytes=80 * GIB,
    source_bytes=2 * GIB,
)
OPLOG = api.OplogFacts(size_bytes=2 * GIB, used_bytes=2 * GIB, config_path="/etc/mongod.conf")
CACHE = api.CacheFacts(size_bytes=GIB, used_bytes=GIB, is_fixed=True, config_path="/etc/mongod.conf", stored_bytes=GIB)
DISK = api.DiskFacts(
    path=DATA.directory.path,
    layers=(
        api.LayerSize(api.Layer(api.LayerKind.DISK, "/dev/vdb"), 100 * GIB),
        api.LayerSize(api.Layer(api.LayerKind.PARTITION, "/dev/vdb1", "/dev/vdb"), 100 * GIB),
        api.LayerSize(api.Layer(api.LayerKind.XFS, DATA.directory.path, "/dev/vdb1"), 100 * GIB),
    ),
    usable_bytes=100 * GIB,
    used_bytes=10 * GIB,
)
RENEWED_CERTIFICATE = api.CertificateFacts(
    path="/etc/mongod.pem",
    served=api.Certificate(fingerprint="1a" * 32, issuer="CN=memory", expires_at=datetime(2040, 1, 1, tzinfo=UTC)),
    stored=api.Certificate(fingerprint="2b" * 32, issuer="CN=memory", expires_at=datetime(2041, 1, 1, tzinfo=UTC)),
)


@dataclass(slots=True)
class MemberFiles:
    """At first, the member has a new certificate that it has not loaded yet."""

    version: str = "memory"
    data: api.DataFacts = DATA
    is_empty: bool = False
    """Its next start begins an initial sync."""
    oplog: api.OplogFacts = OPLOG
    cache: api.CacheFacts | None = None
    """None: its size plugin sets the cache."""
    disk: api.DiskFacts = DISK
    certificate: api.CertificateFacts = RENEWED_CERTIFICATE
