"""Maintenance of members: their data directories, oplogs, configuration files and certificates."""
