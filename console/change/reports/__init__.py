"""What is reported about changes."""
