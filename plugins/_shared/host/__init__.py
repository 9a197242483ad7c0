"""Commands, files and processes on a host."""
