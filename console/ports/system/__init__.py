"""This machine: files, name resolution, and the installation."""
