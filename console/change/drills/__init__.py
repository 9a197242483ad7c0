"""Measures what a step-down or a drill costs clients, and compares it with earlier ones."""
