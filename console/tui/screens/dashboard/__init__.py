"""The dashboard: the whole cluster on one screen."""
