"""Decides from the strongest evidence whether requests and writes succeed."""
