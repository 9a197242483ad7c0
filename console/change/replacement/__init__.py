"""Replaces a machine with the existing actions. Nothing is stored: the cluster itself shows which steps are done."""
