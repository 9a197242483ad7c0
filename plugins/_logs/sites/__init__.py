"""Finds out which sites write into an access log, and which of its lines are those of the application."""
