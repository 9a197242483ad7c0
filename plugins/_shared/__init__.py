"""Code that several bundled plugins use."""
