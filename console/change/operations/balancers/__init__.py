"""Operations and proofs for load balancers: their virtual addresses, their reloads and the state of their pools."""
