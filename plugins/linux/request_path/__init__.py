"""Follows the requests of an application server on its host, for `init` and for the check before a stop."""
