"""Parses the configurations of nginx and Apache, from texts that its callers have read."""
