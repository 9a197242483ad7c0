"""Operations and proofs for the servers in the pools of the load balancers."""
