"""Code that several bundled plugins use. It imports no plugin."""
