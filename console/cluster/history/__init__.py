"""Measurements of the last minutes."""
