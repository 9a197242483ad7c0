"""Operations and proofs for the elections and the configuration of the replica set."""
