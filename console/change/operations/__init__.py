"""The operations and proofs that plans consist of, with the checks that are repeated while a plan runs."""
