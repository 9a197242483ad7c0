"""The storage below a data directory, inside a Linux node."""
