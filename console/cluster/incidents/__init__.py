"""Incidents: one for each cause, with its consequences and what clients lost."""
