"""The names of settings in a mongod.conf of the old format, `name = value`. They are those of the command line."""

PARAMETER_PREFIX = "setParameter."
TLS_SETTINGS = (
    *("mode", "certificateKeyFile", "CAFile", "CRLFile", "clusterFile", "clusterCAFile", "disabledProtocols"),
    *("allowConnectionsWithoutCertificates", "allowInvalidCertificates", "allowInvalidHostnames"),
)
OLD_NAME_BY_SETTING = {
    "net.bindIp": "bind_ip",
    "net.compression.compressors": "networkMessageCompressors",
    "net.maxIncomingConnections": "maxConns",
    "net.port": "port",
    **{f"net.tls.{name}": f"tls{name[0].upper()}{name[1:]}" for name in TLS_SETTINGS},
    "operationProfiling.slowOpSampleRate": "slowOpSampleRate",
    "operationProfiling.slowOpThresholdMs": "slowms",
    "replication.oplogSizeMB": "oplogSize",
    "replication.replSetName": "replSet",
    "security.authorization": "auth",
    "security.clusterAuthMode": "clusterAuthMode",
    "security.keyFile": "keyFile",
    "security.transitionToAuth": "transitionToAuth",
    "storage.oplogMinRetentionHours": "oplogMinRetentionHours",
    "storage.wiredTiger.collectionConfig.blockCompressor": "wiredTigerCollectionBlockCompressor",
    "storage.wiredTiger.engineConfig.cacheSizeGB": "wiredTigerCacheSizeGB",
    "storage.wiredTiger.engineConfig.journalCompressor": "wiredTigerJournalCompressor",
}


def format_old_value(name: str, value: str) -> str:
    if name == "security.authorization":
        return "true" if value == "enabled" else "false"
    return value
