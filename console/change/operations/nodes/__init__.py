"""Operations and proofs for the service and the size of a node."""
