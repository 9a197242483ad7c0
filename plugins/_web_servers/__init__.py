"""Finds the certificate files of the web server on an application server."""
