"""Operations and proofs for the maintenance of members: resync, oplog, compatibility version and certificates."""
