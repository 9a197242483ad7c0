"""Finds the next step for a fault by planning the actions that may help. It runs none of them."""
