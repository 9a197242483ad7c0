"""Operations and proofs for the cache and the storage of a member."""
