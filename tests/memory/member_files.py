"""The files of a simulated member."""

from dataclasses import dataclass
from datetime import UTC, datetime

from console import api

GIB = 2**30
DEFAULT_DATA_DIRECTORY = api.DataDirectoryInfo(
    directory=api.DataDirectory("/var/lib/mongodb", "first disk"),
    old_data_path="/var/lib/mongodb/.watchkeeper-old-data",
    old_data_bytes=2 * GIB,
    old_data_moved_epoch_s=1_795_400_000,
    old_data_files=(("collection-*.wt", 3 * GIB // 2), ("index-*.wt", GIB // 2)),
    free_bytes=80 * GIB,
    primary_data_bytes=2 * GIB,
)
DEFAULT_OPLOG = api.OplogInfo(size_bytes=2 * GIB, used_bytes=2 * GIB, config_path="/etc/mongod.conf")
DEFAULT_CACHE = api.CacheFacts(
    size_bytes=GIB, used_bytes=GIB, is_size_explicit=True, config_path="/etc/mongod.conf", configured_bytes=GIB
)
DEFAULT_DISK = api.DiskFacts(
    path=DEFAULT_DATA_DIRECTORY.directory.path,
    layers=(
        api.LayerSize(api.Layer(api.LayerKind.DISK, "/dev/vdb"), 100 * GIB),
        api.LayerSize(api.Layer(api.LayerKind.PARTITION, "/dev/vdb1", "/dev/vdb"), 100 * GIB),
        api.LayerSize(api.Layer(api.LayerKind.XFS, DEFAULT_DATA_DIRECTORY.directory.path, "/dev/vdb1"), 100 * GIB),
    ),
    usable_bytes=100 * GIB,
    used_bytes=10 * GIB,
)
RENEWED_CERTIFICATE = api.CertificateInfo(
    path="/etc/mongod.pem",
    in_use=api.Certificate(fingerprint="1a" * 32, issuer="CN=memory", expires_at=datetime(2040, 1, 1, tzinfo=UTC)),
    on_disk=api.Certificate(fingerprint="2b" * 32, issuer="CN=memory", expires_at=datetime(2041, 1, 1, tzinfo=UTC)),
)


@dataclass(slots=True)
class MemberFiles:
    """The files of one member. At first, it has a new certificate that it has not loaded yet."""

    version: str = "memory"
    data_directory: api.DataDirectoryInfo = DEFAULT_DATA_DIRECTORY
    is_data_directory_empty: bool = False
    """Whether its data directory is empty, so that its next start begins an initial sync."""
    oplog: api.OplogInfo = DEFAULT_OPLOG
    cache: api.CacheFacts | None = None
    """Its cache, or None if its size plugin sets the cache."""
    disk: api.DiskFacts = DEFAULT_DISK
    certificate: api.CertificateInfo = RENEWED_CERTIFICATE
