"""The view "what if": where each node is, and what its failure or its reboot would do."""
