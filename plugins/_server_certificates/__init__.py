"""Reads the certificates that nginx or Apache offers on an application server, for the plugins of services."""
